//go:build linux

package main

import (
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/coord-kv/coord/internal/cluster/storage"
)

// collector reads the committed log from the disks of all machines, before the members delete it.
type collector struct {
	r      *round
	unread atomic.Int64 // estimated bytes that clients have written since the last collection

	mu     sync.Mutex
	disks  map[*machine]*position // nil while a disk must not be used
	buffer []byte                 // so large that it begins at a page, as direct I/O needs it
}

type position struct {
	storage.LogScanner
	file string // the last one that was scanned
}

// A member keeps 32 MiB or 20,000 entries of its log. Clients stay far below that between two collections.
const (
	maxUnread  = 8 << 20
	writeBytes = 1 << 10 // what a write counts beside its data
)

// pace is called before each write. It blocks the writers while a collection is due.
func (c *collector) pace(bytes int) {
	if c.unread.Add(int64(writeBytes+bytes)) > maxUnread {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.unread.Load() > maxUnread {
			c.collectLocked()
		}
	}
}

func (c *collector) collect() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.collectLocked()
}

// without calls f while the disks of some machines aren't read. Afterwards, they may have other content.
func (c *collector) without(f func(), machines ...*machine) {
	before := map[*machine]*position{}
	c.mu.Lock()
	c.collectLocked()
	for _, m := range machines {
		before[m], c.disks[m] = c.disks[m], nil
	}
	c.mu.Unlock()
	defer func() { // also after a violation, or the end of the log would be missing, and look like lost writes
		c.mu.Lock()
		defer c.mu.Unlock()
		for m, at := range before {
			if _, err := os.Stat(at.file); err != nil {
				at = new(position)
			}
			c.disks[m] = at
		}
	}()
	f()
}

func (c *collector) collectLocked() {
	for m, at := range c.disks {
		if at == nil {
			continue
		}
		files, _ := filepath.Glob(m.dataDir() + "/wal-*.log")
		for _, name := range files {
			if name < at.file {
				continue
			}
			if entries, err := at.Scan(name, c.read(name)); err == nil { // otherwise the file was just deleted
				at.file = name
				c.r.Log.Add(m.Machine, entries)
			}
		}
	}
	c.unread.Store(0)
}

// read bypasses the page cache like the member's writes, or it could leave outdated pages there for the member to read.
func (c *collector) read(name string) []byte {
	f, err := os.OpenFile(name, os.O_RDONLY|syscall.O_DIRECT, 0)
	if err != nil {
		if f, err = os.Open(name); err != nil {
			return nil
		}
	}
	defer f.Close()
	n, _ := io.ReadFull(f, c.buffer)
	return c.buffer[:n]
}
