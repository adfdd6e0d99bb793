package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// smallTree measures the peak memory of a member with few nodes. Garbage grows with the rate, so
// every system first gets the same one, and then as much as it takes.
func (b *bench) smallTree() (err error) {
	for _, name := range b.among("etcd") {
		if failed := errors.Join(b.smallTreeOf(name), b.busySmallTreeOf(name)); failed != nil {
			err = errors.Join(err, fmt.Errorf("small tree of %s: %w", name, failed))
		}
	}
	return err
}

func (b *bench) smallTreeOf(name string) error {
	s, err := b.start(name, 1)
	if err != nil {
		return err
	}
	defer b.stop(s)
	clients := s.system.(dialer)
	if e, ok := s.system.(*etcd); ok {
		clients = etcdWriters{e}
	}
	w := workload{op: opSet, conns: 64, nodes: keys}
	r, _ := openLoop(clients, w, lightLoad, 50*b.took, func() bool { return false })
	if r.errors == 0 {
		b.addOfTree(keys, s, "peak memory at "+number(lightLoad)+" sets a second", "MiB", float64(peakResident(s.cmds[0])>>20))
	}
	return r.err()
}

// busySmallTreeOf leaves coord's journal on, as it is by default.
func (b *bench) busySmallTreeOf(name string) error {
	variant := name
	if name == "coord" || name == "coord-old" {
		variant = withJournal
	}
	s := &server{}
	defer b.stop(s)
	if err := s.start(variant, cmp.Or(b.binaries[name], b.binaries["coord"]), b.dir, 1); err != nil {
		return err
	}

	r := s.drive(workload{op: opSet, conns: 64, window: 16, nodes: keys}, 25*b.took)
	if r.errors == 0 {
		b.report.add(number(keys)+" nodes: peak memory under pipelined sets", "MiB", name, float64(peakResident(s.cmds[0])>>20))
	}
	return r.err()
}

// etcdWriters uses etcd's own client, because its HTTP gateway would add to the server's memory.
type etcdWriters struct{ *etcd }

func (e etcdWriters) dial(int) (conn, error) {
	c, err := e.client()
	return &etcdWriter{client: c}, err
}

// etcdWriter sends each set when its response is asked for.
type etcdWriter struct {
	client *clientv3.Client
	nodes  []int
}

func (c *etcdWriter) send(_ operation, i int) error {
	c.nodes = append(c.nodes, i)
	return nil
}

func (c *etcdWriter) receive() error {
	_, err := c.client.Put(context.Background(), key(c.nodes[0]), string(newValue()))
	c.nodes = c.nodes[1:]
	return err
}

func (c *etcdWriter) flush() error  { return nil }
func (c *etcdWriter) waiting() bool { return false }
func (c *etcdWriter) lock() error   { return errors.ErrUnsupported }
func (c *etcdWriter) close()        { c.client.Close() }
