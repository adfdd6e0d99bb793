package journal

import (
	"context"
	"sync"
)

// maxScans limits the memory of scans. With two, one client can't delay the others even by a long scan.
const maxScans = 2

// scanLimiter decides which scans run. Only one scan of each client runs or waits for a place, and the waiters of a channel are served in
// order. So the clients take turns, however many requests each has sent.
type scanLimiter struct {
	running chan struct{} // has a value for each scan

	mu      sync.Mutex
	clients map[any]*line
}

// line has the scans of one client.
type line struct {
	first chan struct{} // a lock
	scans int
}

// await waits until a scan of the client may run. The scan must call done at its end.
func (t *scanLimiter) await(ctx context.Context, client any) (done func(), err error) {
	l := t.join(client)
	if err := take(ctx, l.first); err != nil {
		t.leave(client, l)
		return nil, err
	}
	pass := func() {
		<-l.first
		t.leave(client, l)
	}
	if err := take(ctx, t.running); err != nil {
		pass()
		return nil, err
	}
	return func() {
		<-t.running
		pass()
	}, nil
}

func (t *scanLimiter) join(client any) *line {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.clients[client]
	if l == nil {
		l = &line{first: make(chan struct{}, 1)}
		t.clients[client] = l
	}
	l.scans++
	return l
}

func (t *scanLimiter) leave(client any, l *line) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l.scans--
	if l.scans == 0 {
		delete(t.clients, client)
	}
}
