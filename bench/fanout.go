package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// audience are the watchers of one node.
type audience struct {
	missing atomic.Int64  // number of watchers without the latest change
	all     chan struct{} // signalled when all watchers have the change
	err     chan error
}

func newAudience(n int) *audience {
	return &audience{all: make(chan struct{}, 1), err: make(chan error, n)}
}

func (a *audience) told(n int) {
	if a.missing.Add(-int64(n)) == 0 {
		a.all <- struct{}{}
	}
}

func (a *audience) wait() error {
	select {
	case <-a.all:
		return nil
	case err := <-a.err:
		return err
	case <-time.After(30 * time.Second):
		return fmt.Errorf("%d watchers didn't get the change within 30 s", a.missing.Load())
	}
}

// play changes the node repeatedly, and measures the time from each request until the last watcher has the change. It
// calls between before each change.
func (a *audience) play(n int, in window, change, between func() error) result {
	return in.measure(1, func(_ int, until time.Time) (r result) {
		for r.ops == 0 || time.Now().Before(until) {
			if err := between(); err != nil {
				return result{errors: 1, example: err}
			}
			a.missing.Store(int64(n))
			start := time.Now()
			if err := change(); err != nil {
				return result{errors: 1, example: err}
			}
			if err := a.wait(); err != nil {
				return result{errors: 1, example: err}
			}
			r.ops++
			r.waits = append(r.waits, time.Since(start))
			r.measured += time.Since(start)
		}
		return r
	})
}

func nothing() error { return nil }

const (
	fanNode    = "/bench/k0"
	fanTimeout = 10 * time.Minute // of ZooKeeper's sessions, which send nothing while the others connect
)

func (s *service) fan(conns, watches int, in window) result {
	a := newAudience(conns)
	var wg sync.WaitGroup
	defer wg.Wait()
	for i := range conns {
		c, err := s.connect(i, time.Minute) // longer than a warm-up, because watchers send nothing
		if err == nil {
			err = c.watchAll(watches, func(int) string { return fanNode })
		}
		if err != nil {
			return result{errors: 1, example: err}
		}
		defer c.close()
		wg.Go(func() {
			for {
				kind, _, rest, err := c.peek()
				if err == nil && watches > 1 { // only etcd takes part too, and its client decodes events
					_, err = c.next()
				}
				if err != nil {
					a.err <- err
					return
				}
				c.unread = rest
				if kind == frame.KindEvents {
					a.told(1) // the next change waits for this one
				}
			}
		})
	}
	writer, err := s.connect(0, 10*time.Second)
	if err != nil {
		return result{errors: 1, example: err}
	}
	defer writer.close()
	return a.play(conns*watches, in, func() error {
		writer.write(&op.Set{Path: fanNode, Data: newValue(), If: op.Always})
		_, err := writer.call()
		return err
	}, nothing)
}

// watchAll starts n watches, and returns when all of them are active.
func (c *coordConn) watchAll(n int, path func(i int) string) error {
	for i := range n {
		c.id++
		c.put(&frame.Watch{ID: c.id, Path: path(i), Start: frame.FromNow, Options: op.ReadOptions{Level: op.Sequential}})
	}
	if err := c.flush(); err != nil {
		return err
	}
	for n > 0 {
		f, err := c.next()
		if err != nil {
			return err
		}
		switch x := f.(type) {
		case *frame.Watching:
			n--
		case *frame.Failed:
			return x.Err
		}
	}
	return nil
}

// fan uses one watch for each connection, because ZooKeeper has only one for each session and node. A watch ends with
// its event. The time to start it again isn't measured.
func (z *zookeeper) fan(conns, _ int, in window) result {
	a := newAudience(conns)
	all := make([]*zkConn, conns)
	for i := range all {
		var err error
		if all[i], err = z.connectPatiently(i, fanTimeout); err != nil {
			return result{errors: 1, example: err}
		}
		defer all[i].close()
	}
	writer, err := z.connectPatiently(0, fanTimeout)
	if err != nil {
		return result{errors: 1, example: err}
	}
	defer writer.close()
	var wg sync.WaitGroup
	defer wg.Wait()
	arm := func() error {
		wg.Wait()
		for _, c := range all {
			c.request(zkGetData, func(b []byte) []byte { return append(zkBytes(b, []byte(fanNode)), 1) })
			if _, err := c.call(); err != nil {
				return err
			}
			wg.Go(func() {
				if err := c.event(); err != nil {
					a.err <- err
					return
				}
				a.told(1)
			})
		}
		return nil
	}
	return a.play(conns, in, func() error {
		writer.request(zkSetData, func(b []byte) []byte {
			return binary.BigEndian.AppendUint32(zkBytes(zkBytes(b, []byte(fanNode)), newValue()), 0xffffffff)
		})
		_, err := writer.call()
		return err
	}, arm)
}

func (e *etcd) fan(conns, watches int, in window) result {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	a := newAudience(conns * watches)
	for range conns {
		c, err := e.client()
		if err != nil {
			return result{errors: 1, example: err}
		}
		defer c.Close()
		for range watches {
			events := c.Watch(ctx, fanNode, clientv3.WithCreatedNotify())
			<-events
			wg.Go(func() {
				for r := range events {
					if len(r.Events) > 0 {
						a.told(len(r.Events))
					}
				}
			})
		}
	}
	writer, err := e.client()
	if err != nil {
		return result{errors: 1, example: err}
	}
	defer writer.Close()
	return a.play(conns*watches, in, func() error {
		_, err := writer.Put(ctx, fanNode, string(newValue()))
		return err
	}, nothing)
}
