package main

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

// etcd is used through its own client, which takes a large part of the time. A simpler client would be faster.
type etcd struct{ addr, gateway string }

func (e *etcd) name() string { return "etcd" }

func (e *etcd) client() (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{Endpoints: []string{e.addr}, DialTimeout: 5 * time.Second, Logger: zap.NewNop()})
}

func (e *etcd) prepare(n int) error {
	c, err := e.client()
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), startTime) // the client would wait forever for a dead server
	defer cancel()
	for i := range n {
		if _, err := c.Put(ctx, key(i), string(newValue())); err != nil {
			return err
		}
	}
	return nil
}

// run uses one client for each connection, and one goroutine for each request in progress.
func (e *etcd) run(w workload, in window) result {
	clients := make([]*clientv3.Client, w.conns)
	for i := range clients {
		c, err := e.client()
		if err != nil {
			return result{errors: 1, example: err}
		}
		defer c.Close()
		c.Get(context.Background(), key(0)) // connects
		clients[i] = c
	}
	return in.measure(w.conns*w.window, func(i int, until time.Time) result { return e.loop(clients[i/w.window], w, i, until) })
}

func (e *etcd) loop(c *clientv3.Client, w workload, self int, until time.Time) (r result) {
	do, stop, err := e.operation(c, w, self)
	if err != nil {
		return result{errors: 1, example: err}
	}
	defer stop()
	for start, i := time.Now(), self; start.Before(until); start, i = time.Now(), i+w.conns*w.window {
		node, ok := w.node(i)
		if !ok {
			break
		}
		if err := do(node); err != nil {
			r.errors, r.example = r.errors+1, err
			return r
		}
		r.ops++
		r.waits = append(r.waits, time.Since(start))
	}
	return r
}

func (e *etcd) operation(c *clientv3.Client, w workload, self int) (do func(i int) error, stop func(), err error) {
	ctx := context.Background()
	stop = func() {}
	switch w.op {
	case opCreate, opFill:
		do = func(i int) error {
			_, err := c.Put(ctx, newKey(w.op, i), string(newValue()))
			return err
		}
	case opSet:
		do = func(i int) error { _, err := c.Put(ctx, key(i), string(newValue())); return err }
	case opGet:
		do = func(i int) error { _, err := c.Get(ctx, key(i), clientv3.WithSerializable()); return err }
	case opGetFresh:
		do = func(i int) error { _, err := c.Get(ctx, key(i)); return err }
	case opLock:
		session, err := concurrency.NewSession(c, concurrency.WithTTL(10))
		if err != nil {
			return nil, nil, err
		}
		m := concurrency.NewMutex(session, fmt.Sprintf("/bench/lock%d", self))
		stop = func() { session.Close() }
		do = func(int) error {
			if err := m.Lock(ctx); err != nil {
				return err
			}
			return m.Unlock(ctx)
		}
	}
	return do, stop, nil
}

// dial connects to the gateway, for measurements in which the cost of a request doesn't matter.
func (e *etcd) dial(int) (conn, error) { return dialWeb(e) }
