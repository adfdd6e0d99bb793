// Package lock has distributed locks: mutexes, read-write locks and semaphores.
//
//	m := lock.New(session, "nightly")
//	err := m.Do(ctx, func(ctx context.Context, token coord.Token) error {
//		return backup(ctx, token) // ctx ends if the lock is lost
//	})
//
// The same lock can be acquired from Go, with curl, and with the command coord lock. With [Scheme], it also
// excludes the clients of Curator or kazoo.
//
// # Guarantees
//
//   - An exclusive lock has one holder at a time. Clients get it in the order of their requests.
//   - Each grant of an exclusive lock has a higher token than all earlier ones. Once the lock is released or lost, the
//     service refuses writes that are coord.Fenced with its token, even if they were sent before.
//   - A lock is held until it is unlocked or broken, or its session ends.
//   - Waiters don't poll. A waiter is woken when the client ahead of it leaves.
//   - If the session of a waiter ends, Lock returns an error, and the lock is never granted to it later. A client that
//     stops waiting is removed from the wait queue.
//
// # Limitations
//
// A lock can't stop a process. The context ends when the lock is lost, but a process that was suspended, or waits for a
// slow disk, may still write to other systems after another client has acquired the lock. Let these systems refuse old
// tokens, for example with package fence. If they can't, a Delay gives the process time to stop.
//
// The tokens of semaphores and of readers don't increase with each holder, so they can't protect other systems.
//
// If a holder dies, the lock is free when its session expires, after 15 s by default. With a shorter session timeout
// the lock is free sooner, but is also lost after a shorter pause of the holder.
//
// Each lock that is held uses one goroutine.
package lock
