package workload

import (
	"context"
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// Protocol is a way to use the cluster.
type Protocol string

// The protocols.
const (
	HTTP      Protocol = "HTTP"
	Go        Protocol = "Go"
	WebSocket Protocol = "WebSocket"
	ZooKeeper Protocol = "ZooKeeper"
)

func (p Protocol) newClient(r *Round) client {
	switch p {
	case HTTP:
		return newHTTPClient(r)
	case Go:
		return newGoClient(r)
	case WebSocket:
		return &wsClient{r: r, dial: r.NewDialer(), token: r.someToken()}
	}
	return newZooKeeperClient(r)
}

// someToken returns the token of the account for every other client.
func (r *Round) someToken() string { return []string{"", r.token}[r.Rand.IntN(2)] }

// expect fails the run if a client has got an error that neither its requests nor the faults explain.
func (r *Round) expect(p Protocol, e *op.Error) {
	switch e.Code {
	case op.NoNode, op.NodeExists, op.BadVersion, op.StaleToken, op.LockHeld, op.NotHolder, op.NoLock:
	case op.SessionExpired, op.NoSession, op.Superseded:
	case op.NoLeader, op.NoQuorum, op.Starting, op.Draining, op.Overloaded, op.Timeout, op.OutcomeUnknown:
	default:
		if e.Code != op.NoSpace || !r.Filled.Load() {
			r.Violate("a client of %s has got an unexpected error: %v", p, e)
		}
	}
}

// CallTime is how long a client waits for a response. It is longer than the members' request-timeout.
const CallTime = 3 * time.Second

// drift is the part of its timeout on which a client doesn't rely, like the Go client: members count in whole milliseconds.
const drift = shortTTL / 100

// client uses the cluster through one protocol. It has the addresses of all machines.
type client interface {
	// do makes a read, or a write if ro is nil. The result is nil if there was no response. If the protocol's front end
	// puts a write into the log in another form, do changes o to that.
	do(o op.Op, ro *op.ReadOptions) (*op.Result, op.ReadInfo)
	// open opens a session for the later calls. It returns 0 if that fails.
	open(ttl time.Duration) op.SessionID
	// keepAlive returns the time before which the session can't expire, or the zero time.
	keepAlive() time.Time
	// lock waits for the lock. at is a state in which the client held it, or a later one. If that fails, unlock is nil, and the
	// session must be closed.
	lock() (token, at op.Zxid, unlock func() bool)
	// close closes the connection, and the session unless it is abandoned.
	close(abandon bool)
}

// consumer is a client that can receive from the queue.
type consumer interface {
	// receive returns no id, but ok, if the queue is empty.
	receive() (id string, claim op.Zxid, ack func() bool, ok bool)
}

// watcher is a client whose watches can resume.
type watcher interface {
	// changes returns the next events of a subtree. from is the position of the last batch.
	changes(path string, from op.Zxid) (check.WatchBatch, bool)
}

// waiter is a client that can give up waiting for a lock, and keep its session.
type waiter interface {
	// wait waits for takenLock, until ctx ends or the member sends the client away.
	wait(ctx context.Context)
}
