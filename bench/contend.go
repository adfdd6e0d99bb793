package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// lockClient is one of several clients that acquire the same lock.
type lockClient interface {
	// acquire waits until it has the lock, and returns its position in the order of arrival. Later clients have higher
	// ones.
	acquire() (position uint64, err error)
	release() error
	close()
}

// handover lets n clients acquire and release the lock repeatedly. It is an error if two hold the lock at the same time,
// or if they don't get it in the order of arrival.
func handover(dial func(i int) (lockClient, error), n int, in window) result {
	all := make([]lockClient, n)
	for i := range all {
		var err error
		if all[i], err = dial(i); err != nil {
			return result{errors: 1, example: err}
		}
		defer all[i].close()
	}
	var holder atomic.Bool
	var last atomic.Uint64
	turn := func(c lockClient) error {
		position, err := c.acquire()
		switch {
		case err != nil:
			return err
		case holder.Swap(true):
			return fmt.Errorf("two clients held the lock at the same time")
		case last.Swap(position) > position:
			return fmt.Errorf("a client didn't get the lock in the order of arrival")
		}
		holder.Store(false)
		return c.release()
	}
	return in.measure(n, func(i int, until time.Time) (r result) {
		defer time.AfterFunc(time.Until(until)+30*time.Second, all[i].close).Stop()
		defer all[i].release() // otherwise the others would wait for it
		for asked := time.Now(); asked.Before(until); asked = time.Now() {
			if err := turn(all[i]); err != nil {
				r.errors, r.example = 1, err
				break
			}
			r.ops++
			r.waits = append(r.waits, time.Since(asked))
		}
		return r
	})
}

// lockDir returns a new directory for each run.
func lockDir() string { return fmt.Sprintf("/bench/contest-%d", time.Now().UnixNano()) }

// coordLockClient creates its node and reads its position in one request, and then waits for the node before it.
type coordLockClient struct {
	*coordConn
	dir  string
	mine *op.Result // the node
}

func (s *service) handover(n int, in window) result {
	dir := lockDir()
	return handover(func(i int) (lockClient, error) {
		c, err := s.connect(i, 10*time.Second)
		return &coordLockClient{coordConn: c, dir: dir}, err
	}, n, in)
}

func (c *coordLockClient) acquire() (uint64, error) {
	c.write(&op.Txn{Then: []op.Op{
		&op.Create{Path: c.dir + "/x-lock-", Kind: op.Ephemeral, Sequence: true, Parents: true}, &op.Rank{Of: 1},
	}})
	res, err := c.call()
	if err != nil {
		return 0, err
	}
	c.mine = &res.Results[0]
	rank, seen := res.Results[1].Rank, res.Zxid
	for rank.Position > 0 {
		c.id++
		c.put(&frame.Await{
			ID: c.id, Path: c.dir + "/" + rank.Predecessor, Types: watch.TypesOf(op.Deleted), Since: seen,
			Op: &op.Rank{Path: c.mine.Path},
		})
		if res, err = c.call(); err != nil {
			return 0, err
		}
		rank, seen = res.Rank, c.reply.Info.Zxid
	}
	return uint64(rank.Token), nil
}

func (c *coordLockClient) release() error {
	if c.mine == nil {
		return nil
	}
	c.write(&op.Delete{Path: c.mine.Path, If: op.Cond{Version: op.AnyVersion, Mzxid: c.mine.Stat.Mzxid}})
	c.mine = nil
	_, err := c.call()
	return err
}

// zkLockClient works like Curator: it creates a node, lists the directory, watches the node before its own, and lists
// the directory again when that was deleted.
type zkLockClient struct {
	*zkConn
	dir, mine string
}

func (z *zookeeper) handover(n int, in window) result {
	dir := lockDir()
	return handover(func(i int) (lockClient, error) {
		c, err := z.connect(i, 10*time.Second)
		if err == nil && i == 0 {
			c.create(dir, nil, 0)
			_, err = c.call()
		}
		return &zkLockClient{zkConn: c, dir: dir}, err
	}, n, in)
}

func (c *zkLockClient) acquire() (uint64, error) {
	c.create(c.dir+"/x-lock-", nil, 3)
	b, err := c.call()
	if err != nil {
		return 0, err
	}
	c.mine = string(b[4 : 4+binary.BigEndian.Uint32(b)])
	position, err := strconv.ParseUint(c.mine[len(c.mine)-10:], 10, 64)
	if err != nil {
		return 0, err
	}
	for {
		before, err := c.before()
		if err != nil || before == "" {
			return position, err
		}
		c.request(zkExists, func(b []byte) []byte { return append(zkBytes(b, []byte(c.dir+"/"+before)), 1) })
		if _, err := c.call(); err != nil {
			if strings.Contains(err.Error(), "-101") {
				continue
			}
			return 0, err
		}
		if err := c.event(); err != nil {
			return 0, err
		}
	}
}

// before returns the name of the node before this one, or "".
func (c *zkLockClient) before() (string, error) {
	c.request(zkGetChildren, func(b []byte) []byte { return append(zkBytes(b, []byte(c.dir)), 0) })
	b, err := c.call()
	if err != nil {
		return "", err
	}
	names := make([]string, binary.BigEndian.Uint32(b))
	b = b[4:]
	for i := range names {
		n := binary.BigEndian.Uint32(b)
		names[i], b = string(b[4:4+n]), b[4+n:]
	}
	slices.Sort(names)
	i := slices.Index(names, c.mine[len(c.dir)+1:])
	switch {
	case i < 0:
		return "", fmt.Errorf("the node of a waiting client was deleted")
	case i == 0:
		return "", nil
	}
	return names[i-1], nil
}

func (c *zkLockClient) release() error {
	if c.mine == "" {
		return nil
	}
	path := c.mine
	c.mine = ""
	c.request(zkDelete, func(b []byte) []byte { return binary.BigEndian.AppendUint32(zkBytes(b, []byte(path)), 0xffffffff) })
	_, err := c.call()
	return err
}

// etcdLockClient is the Mutex of etcd's client.
type etcdLockClient struct {
	client  *clientv3.Client
	session *concurrency.Session
	mutex   *concurrency.Mutex
}

func (e *etcd) handover(n int, in window) result {
	dir := lockDir()
	return handover(func(int) (lockClient, error) {
		c, err := e.client()
		if err != nil {
			return nil, err
		}
		s, err := concurrency.NewSession(c, concurrency.WithTTL(10))
		if err != nil {
			c.Close()
			return nil, err
		}
		return &etcdLockClient{c, s, concurrency.NewMutex(s, dir)}, nil
	}, n, in)
}

// acquire returns no position, because etcd's client doesn't provide it.
func (c *etcdLockClient) acquire() (uint64, error) { return 0, c.mutex.Lock(context.Background()) }

func (c *etcdLockClient) release() error {
	if c.mutex.Key() == "" || c.mutex.Key() == "\x00" {
		return nil
	}
	return c.mutex.Unlock(context.Background())
}

func (c *etcdLockClient) close() {
	c.session.Close()
	c.client.Close()
}
