package lock_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/lock"
)

// dial returns a client, a session, and a function that closes both.
func dial(ctx context.Context) (*coord.Client, *coord.Session, func()) {
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	session, err := client.Session(ctx)
	if err != nil {
		log.Fatal(err)
	}
	return client, session, func() { client.Shutdown(ctx) }
}

// Only one client at a time does this work. If it has lost the lock in the meantime, its write is refused.
func Example() {
	ctx := context.Background()
	_, session, end := dial(ctx)
	defer end()

	nightly := lock.New(session, "nightly", lock.Owner("host-1"))
	err := nightly.Do(ctx, func(ctx context.Context, token coord.Token) error {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		_, err := session.Create(ctx, "/nightly-backup", []byte("all is well"), coord.OrSet(), coord.Fenced(token))
		return err // Do unlocks in any case
	})
	fmt.Println(err)
	// Output: <nil>
}

// TryLock doesn't wait, and its error names the holder. To wait for a limited time, use Lock with a timeout.
func ExampleMutex_TryLock() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	_, session, end := dial(ctx)
	defer end()

	held, err := lock.New(session, "report", lock.Owner("host-1")).Lock(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer held.Unlock(ctx)

	report := lock.New(session, "report", lock.Owner("host-2"))
	_, err = report.TryLock(ctx)
	if busy, ok := errors.AsType[*lock.HeldError](err); ok {
		if holder, ok := busy.Holder(); ok {
			fmt.Println(holder.Owner, "has it")
		}
	} else if err != nil {
		log.Print(err)
	}
	// Output: host-1 has it
}

// The context limits the wait, but not how long the lock is held.
func ExampleMutex_Lock() {
	ctx := context.Background()
	_, session, end := dial(ctx)
	defer end()

	soon, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	held, err := lock.New(session, "report").Lock(soon)
	if errors.Is(err, lock.ErrHeld) { // the error is also context.DeadlineExceeded
		fmt.Println("still busy after a minute")
		return
	} else if err != nil {
		log.Print(err)
		return
	}
	defer held.Unlock(ctx)

	fmt.Println("locked")
	// Output: locked
}

// Readers share the lock. A writer excludes them.
func ExampleRWMutex() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client, session, end := dial(ctx)
	defer end()
	other, err := client.Session(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer other.Close(ctx)

	one, err := lock.NewRW(session, "catalog").Reader().Lock(ctx)
	if err != nil {
		log.Fatal(err)
	}
	two, err := lock.NewRW(other, "catalog").Reader().Lock(ctx)
	if err != nil {
		log.Print(err)
		return
	}
	_, err = lock.NewRW(other, "catalog", lock.Owner("writer")).TryLock(ctx)
	fmt.Println(errors.Is(err, lock.ErrHeld), lock.UnlockAll(ctx, one, two))
	// Output: true <nil>
}

// At most three clients download at the same time.
func ExampleNewSemaphore() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	_, session, end := dial(ctx)
	defer end()

	downloads := lock.NewSemaphore(session, "downloads", 3)
	err := downloads.Do(ctx, func(ctx context.Context, token coord.Token) error {
		info, err := downloads.Inspect(ctx)
		if err == nil {
			fmt.Println(len(info.Holders), "of", info.Slots)
		}
		return err
	})
	fmt.Println(err)
	// Output:
	// 1 of 3
	// <nil>
}

// LockAll acquires all locks or none, in an order that can't deadlock.
func ExampleLockAll() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	_, session, end := dial(ctx)
	defer end()

	from, to := lock.New(session, "account-7"), lock.New(session, "account-3")
	held, err := lock.LockAll(ctx, from, to)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(len(held), "are held:", lock.UnlockAll(ctx, held...))
	// Output: 2 are held: <nil>
}

// Inspect shows the holder, the waiters and past holders. Break takes the lock away from a holder that hangs.
func ExampleInspect() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client, session, end := dial(ctx)
	defer end()

	held, err := lock.New(session, "deploy", lock.Owner("host-1")).Lock(ctx)
	if err != nil {
		log.Fatal(err)
	}
	if err := lock.Break(ctx, client, "deploy", held.Token().Zxid, "alice"); err != nil {
		log.Print(err)
		return
	}
	<-held.Context().Done()
	info, err := lock.Inspect(ctx, client, "deploy")
	if err != nil {
		log.Fatal(err)
	}
	last := info.History[0]
	fmt.Println(len(info.Holders), "hold it;", last.Owner, "had it until it was", last.Ended, "by", last.By)
	fmt.Println(errors.Is(held.Unlock(ctx), lock.ErrNotHeld))
	// Output:
	// 0 hold it; host-1 had it until it was broken by alice
	// true
}

const workerIDs, maxSkew = 1024, time.Second

func takeWorkerID(ctx context.Context, s *coord.Session) (int, *lock.Held, error) {
	for _, id := range rand.Perm(workerIDs) {
		held, err := lock.New(s, fmt.Sprint("worker-id-", id)).TryLock(ctx)
		if errors.Is(err, lock.ErrHeld) {
			continue
		} else if err != nil {
			return 0, nil, err
		}
		time.Sleep(maxSkew) // the last holder's clock may be ahead of ours
		return id, held, nil
	}
	return 0, nil, errors.New("all worker ids are taken")
}

// timestamp returns the time for the next Snowflake id.
func timestamp(s *coord.Session, held *lock.Held) (time.Time, error) {
	now := time.Now() // before the check
	if held.Context().Err() != nil || !now.Before(s.ValidUntil()) {
		return time.Time{}, lock.ErrNotHeld
	}
	return now, nil
}

// Each worker gets a small number of its own, and can use it only while it holds that number's
// lock.
func Example_workerIDs() {
	ctx := context.Background()
	_, session, end := dial(ctx)
	defer end()

	_, held, err := takeWorkerID(ctx, session)
	if err != nil {
		log.Print(err)
		return
	}
	_, err = timestamp(session, held)
	fmt.Println(err)

	if err := held.Unlock(ctx); err != nil {
		log.Print(err)
	}
	_, err = timestamp(session, held)
	fmt.Println(errors.Is(err, lock.ErrNotHeld))
	// Output:
	// <nil>
	// true
}
