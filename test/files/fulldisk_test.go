package files

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

const capacity = 32 << 20

// fill writes large values until a write fails, or there are that many.
func (c *cluster) fill(values int) {
	value := make([]byte, 200<<10)
	for i := range values {
		rand.NewChaCha8([32]byte{byte(i)}).Read(value)
		if c.do(&op.Create{Path: fmt.Sprint("/junk/", i), Data: value, Parents: true}) != nil {
			return
		}
		time.Sleep(100 * time.Millisecond) // a tick, on which the members look at their disks
	}
}

// After a large deletion, writes resume, and no file has the deleted data any more, although nobody writes.
func TestRoomAfterDeletion(t *testing.T) {
	testenv.NeedLinux(t, "it deletes open files")
	for name, fill := range map[string]func(*cluster){
		"the disk has room": func(c *cluster) { c.fill(45) },
		"the data has filled the disk": func(c *cluster) {
			c.fill(200)
			if c.tryWrite() == nil {
				c.t.Fatal("the disk isn't full")
			}
		},
		"another program has taken the last byte": func(c *cluster) {
			c.fill(45)
			for _, m := range c.machines {
				m.change(func() { m.foreign = m.free() })
			}
		},
		"another program has taken the last inode": func(c *cluster) {
			c.fill(45)
			for _, m := range c.machines {
				m.change(func() { _, m.inodes = m.usage() })
			}
		},
	} {
		for _, size := range []int{1, 3} {
			t.Run(fmt.Sprint(name, "/", size), func(t *testing.T) {
				if size > 1 {
					testenv.Long(t)
				}
				root := scratch(t)
				synctest.Test(t, func(t *testing.T) {
					c := newCluster(t, root, size, volume{capacity: capacity})
					c.write(1)
					fill(c)
					c.until("the deletion succeeds", func() error { return c.do(&op.Delete{Path: "/junk", If: op.Always, Recursive: true}) })
					c.until("the members have room", c.haveRoom)
					c.write(1)
					c.killAll()
					c.startAll()
					c.settle(c.machines...)
				})
			})
		}
	}
}

func (c *cluster) haveRoom() error {
	for _, m := range c.machines {
		if s := m.Status(); s.CheckpointIndex == 0 || s.CheckpointBytes > 1<<20 {
			return fmt.Errorf("%s has a checkpoint of %d bytes at entry %d", m.name, s.CheckpointBytes, s.CheckpointIndex)
		}
		if cause := m.has(condition.LowSpace); cause != "" {
			return errors.New(cause)
		}
	}
	return nil
}

// The log and the event history of values that were overwritten give way. There is nothing that the operator could delete.
func TestRoomAfterOverwriting(t *testing.T) {
	testenv.NeedLinux(t, "it deletes open files")
	testenv.Long(t)
	root := scratch(t)
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, root, 1, volume{capacity: capacity})
		for i := range 1000 {
			path := "/" + strings.Repeat(fmt.Sprint(i%2), 30<<10) // events have paths, but no values
			c.until("a write succeeds", func() error { return c.do(&op.Create{Path: path, Replace: true}) })
			time.Sleep(30 * time.Millisecond)
		}
		c.write(1)
		if c.logged("deleted the older event history") == 0 {
			t.Error("the event history has never filled the disk")
		}
		c.machines[0].watchAll(func() {})
	})
}
