package files

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/base/memnet"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/replica"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// patience is the limit for everything that must happen.
const patience = 30 * time.Second

// cluster has members that write a checkpoint every 64 values, and keep little of the log and the history in memory.
type cluster struct {
	t        *testing.T
	machines []*machine
	acked    []string // paths of the acknowledged writes
	attempts int
	adjust   func(*member.Config) // may be nil

	mu        sync.Mutex
	listeners map[string]*memnet.Listener // by name
	log       strings.Builder
}

// machine has a disk, and runs a member on it.
type machine struct {
	*member.Member // nil while none runs
	*disk
	c     *cluster
	name  string
	stop  context.CancelFunc
	ended chan error

	mayExit bool // because of its disk
}

// newCluster starts members in directories below root. It must be called in a bubble.
func newCluster(t *testing.T, root string, size int, v volume) *cluster {
	c := &cluster{t: t, listeners: map[string]*memnet.Listener{}}
	for i := range size {
		name := fmt.Sprint("n", i+1)
		c.machines = append(c.machines, &machine{c: c, name: name, disk: &disk{dir: filepath.Join(root, name), volume: v, unreadable: map[string]bool{}}})
	}
	t.Cleanup(func() {
		c.stopAll()
		if t.Failed() {
			t.Log(c.log.String())
		}
	})
	c.startAll()
	c.settle(c.machines...)
	return c
}

// Write adds a line to the log.
func (c *cluster) Write(line []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.log.Write(line)
}

func (c *cluster) logged(text string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return strings.Count(c.log.String(), text)
}

func (c *cluster) dial(_ context.Context, addr string) (net.Conn, error) {
	c.mu.Lock()
	ln := c.listeners[addr]
	c.mu.Unlock()
	if ln == nil {
		return nil, memnet.ErrRefused
	}
	return ln.Dial()
}

func (m *machine) start() {
	c := m.c
	cfg := member.Config{
		Name: m.name, Dir: m.dir, Dial: c.dial, Logger: slog.New(slog.NewTextHandler(c, nil)).With("member", m.name),
		Replica: replica.Config{Tick: 100 * time.Millisecond, CheckpointBytes: 48 << 10, MinFreeSpace: spaceMark},
		Disk:    storage.Options{FS: m.disk.fs(), SegmentBytes: 16 << 10},
		History: watch.Limits{ChunkBytes: 4 << 10, MemoryBytes: 32 << 10}, JournalBytes: 1 << 20,

		VerifyInterval: 10 * time.Second,
	}
	if m.capacity > 0 {
		cfg.Replica.CheckpointBytes, cfg.Replica.MinFreeSpace = 0, m.capacity/4
		cfg.Disk.SegmentBytes, cfg.History.MemoryBytes = 1<<20, 1<<20
	}
	for _, each := range c.machines {
		cfg.Members = append(cfg.Members, peer.Member{Name: each.name, Addr: each.name + ":1"})
	}
	if len(c.machines) > 1 {
		ln := memnet.Listen(&net.TCPAddr{})
		cfg.Listener = ln
		c.mu.Lock()
		c.listeners[m.name+":1"] = ln
		c.mu.Unlock()
	}
	if c.adjust != nil {
		c.adjust(&cfg)
	}
	running, err := member.Open(cfg)
	if err != nil {
		c.t.Fatalf("%s can't start: %v", m.name, err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	m.Member, m.stop = running, stop
	m.ended = ended
	go func() { ended <- running.Run(ctx) }()
}

// halt stops a member as SIGTERM does, and returns the result of one that can't write.
func (m *machine) halt() (unwritable error) {
	if m.Member == nil {
		return nil
	}
	m.stop()
	m.Member = nil
	select {
	case err := <-m.ended:
		if errors.Is(err, storage.ErrDisk) || errors.As(err, new(*storage.MovedError)) {
			return err
		}
		if err != nil {
			m.c.t.Errorf("the stop of %s has failed: %v", m.name, err)
		}
	case <-time.After(patience):
		m.c.t.Errorf("the stop of %s hangs", m.name)
	}
	return nil
}

func (c *cluster) running() []*machine {
	return slices.DeleteFunc(slices.Clone(c.machines), func(m *machine) bool { return m.Member == nil })
}

func (c *cluster) startAll() {
	for _, m := range c.machines {
		m.start()
	}
}

func (c *cluster) stopAll() {
	for _, m := range c.running() {
		m.stop()
	}
	for _, m := range c.running() {
		m.halt()
	}
}

// killAll ends the members, and leaves their files as they are now.
func (c *cluster) killAll() {
	synctest.Wait()
	for _, m := range c.machines {
		c.must(save(m.dir).restore(m.dir + "-killed"))
	}
	c.stopAll()
	for _, m := range c.machines {
		c.must(errors.Join(os.RemoveAll(m.dir), os.Rename(m.dir+"-killed", m.dir)))
	}
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// until waits until try returns nil. Only a member with mayExit may end meanwhile.
func (c *cluster) until(what string, try func() error) {
	c.t.Helper()
	for limit := time.Now().Add(patience); ; time.Sleep(250 * time.Millisecond) {
		for _, m := range c.running() {
			if len(m.ended) > 0 {
				m.stop()
				m.Member = nil
				if err := <-m.ended; !m.mayExit || !errors.Is(err, storage.ErrDisk) || errors.As(err, new(*member.LossError)) {
					c.t.Fatalf("%s has ended: %v", m.name, err)
				}
			}
		}
		switch err := try(); {
		case err == nil:
			return
		case time.Now().After(limit):
			c.t.Fatalf("waited %v in vain until %s: %v", patience, what, err)
		}
	}
}

// settle waits until members serve, and have every acknowledged write.
func (c *cluster) settle(machines ...*machine) {
	c.t.Helper()
	for _, m := range machines {
		c.until(m.name+" has all writes", func() error { return m.hasAll(op.Linearizable) })
	}
}

func (m *machine) hasAll(level op.Level) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	v, _, err := m.View(ctx, op.ReadOptions{Level: level})
	if err != nil {
		return err
	}
	for _, path := range m.c.acked {
		if r := v.Read(&op.Get{Path: path}, nil); r.Err != nil {
			return fmt.Errorf("%s is lost: %w", path, r.Err)
		}
	}
	return nil
}

func (c *cluster) leader() (leader *machine) {
	c.until("there is a leader", func() error {
		for _, m := range c.running() {
			if s := m.Status(); s.Leader == s.Member {
				leader = m
				return nil
			}
		}
		return errors.New("there is none")
	})
	return leader
}

// do sends a request to the next running member.
func (c *cluster) do(o op.Op) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	c.attempts++
	running := c.running()
	if len(running) == 0 {
		return errors.New("no member runs")
	}
	if r := running[c.attempts%len(running)].Do(ctx, &op.Request{Op: o}); r.Err != nil {
		return r.Err
	}
	return nil
}

// tryWrite creates a node of 1 KiB.
func (c *cluster) tryWrite() error {
	path := fmt.Sprint("/v", c.attempts)
	err := c.do(&op.Create{Path: path, Data: []byte(strings.Repeat("x", 1<<10))})
	if err == nil {
		c.acked = append(c.acked, path)
	}
	return err
}

func (c *cluster) write(values int) {
	c.t.Helper()
	for range values {
		c.until("a write succeeds", c.tryWrite)
		time.Sleep(time.Millisecond) // the jobs of the members finish
	}
}

// has returns the cause of a condition of the member, or "".
func (m *machine) has(k *condition.Kind) string {
	for _, c := range m.Status().Conditions {
		if c.Kind == k.ID {
			return c.Cause
		}
	}
	return ""
}

// readHistory reads a stream up to the member's current state. The stream may end with history_gone, but must have no gap.
func (m *machine) readHistory(s *watch.Stream) error {
	defer s.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	missing := slices.Clone(m.c.acked)
	for len(missing) > 0 {
		events, _, err := s.Next(ctx)
		if isGone(err) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("a watch at %s lacks %s: %w", m.name, missing[0], err)
		}
		for _, e := range events {
			if len(missing) > 0 && e.Path == missing[0] {
				missing = missing[1:]
			}
		}
	}
	return nil
}

func isGone(err error) bool {
	e, ok := errors.AsType[*op.Error](err)
	return ok && e.Code == op.HistoryGone
}

// watchAll reads the whole history, and calls meanwhile when the watch has begun.
func (m *machine) watchAll(meanwhile func()) {
	s, err := m.Watch(watch.Filter{Path: "/", Scope: watch.Subtree}, 0)
	meanwhile()
	if !isGone(err) {
		m.c.must(err)
		m.c.must(m.readHistory(s))
	}
}
