package main

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"
)

// shape is the form of a large tree: its leaves fill directories of equal size.
type shape struct {
	title  string // the beginning of its rows
	leaves int
	perDir int
	bytes  int // of a leaf's value
}

// The averages of a ClickHouse site with 111 million nodes, from ClickHouse's pull request 106270: paths of 115 bytes, of
// which the name has 24, and 46 bytes of data.
const (
	shapeRoot = "/clickhouse"
	dirFormat = shapeRoot + "/%032x-%045d"
	leafName  = "/%016x_%07d"
	leafBytes = 46
)

// scatter spreads the names, so that they aren't created in their order.
func scatter(i int) uint64 { return uint64(i) * 0x9e3779b97f4a7c15 }

func (t shape) dir(d int) string { return fmt.Sprintf(dirFormat, scatter(d), d) }

func (t shape) leaf(i int) string {
	return t.dir(i/t.perDir) + fmt.Sprintf(leafName, scatter(i), i%10_000_000)
}

func (t shape) leafValue() []byte { return randomBytes(t.bytes) }

// treeClient reaches a tree through ZooKeeper's protocol, which ClickHouse speaks. Both systems therefore get the same requests.
type treeClient struct {
	zookeeper
	shape
	system string
}

func (t *treeClient) name() string { return t.system }

// dial asks for a timeout that outlasts a full collection of a large heap.
func (t *treeClient) dial(i int) (conn, error) {
	c, err := t.connectPatiently(i, 40*time.Second)
	return treeConn{c, t.shape}, err
}

// treeConn reads and sets leaves.
type treeConn struct {
	*zkConn
	shape
}

func (c treeConn) send(o operation, i int) error {
	if o == opGet {
		c.get(c.leaf(i))
	} else {
		c.set(c.leaf(i), c.leafValue())
	}
	return nil
}

// fill creates the tree. It uses transactions, as ClickHouse does, because single creates would take ZooKeeper much longer.
func (t *treeClient) fill() error {
	err := t.createAll(1, func(int) string { return shapeRoot })
	if err == nil {
		err = t.createAll((t.leaves+t.perDir-1)/t.perDir, t.dir)
	}
	if err == nil {
		err = t.createAll(t.leaves, t.leaf)
	}
	return err
}

func (t *treeClient) createAll(n int, path func(i int) string) error {
	const conns, batch = 16, 50
	errs := make([]error, conns)
	var wg sync.WaitGroup
	for self := range conns {
		wg.Go(func() {
			c, err := t.connect(self, 40*time.Second)
			if err == nil {
				defer c.close()
			}
			for first := self * batch; first < n && err == nil; first += conns * batch {
				var paths []string
				for i := first; i < min(first+batch, n); i++ {
					paths = append(paths, path(i))
				}
				err = c.createTogether(paths, t.leafValue)
			}
			errs[self] = err
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// list returns how long it takes to read the names of a directory.
func (t *treeClient) list() (time.Duration, error) {
	c, err := t.connect(0, 40*time.Second)
	if err != nil {
		return 0, err
	}
	defer c.close()
	dir := t.dir(rand.N(t.leaves / t.perDir))
	start := time.Now()
	c.request(zkGetChildren, func(b []byte) []byte { return append(zkBytes(b, []byte(dir)), 0) })
	b, err := c.call()
	if err != nil {
		return 0, err
	}
	if n := int(binary.BigEndian.Uint32(b)); n != t.perDir {
		return 0, fmt.Errorf("%s has %d children, want %d", dir, n, t.perDir)
	}
	return time.Since(start), nil
}
