package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	movingSessions = 30
	movingTimeout  = 6 * time.Second
	movingInterval = 30 * time.Millisecond // between the writes of a session
	coordZxid      = 1 << 56               // no zxid of the ensemble is as high, and none of the standby as low
)

var sessionsEnded = fmt.Sprintf("sessions ended, of %d", movingSessions)

// cutOvers measures the move through a standby at two sizes.
func (b *bench) cutOvers() error {
	return errors.Join(b.cutOver(throughStandby, b.nodes/10, 3), b.cutOver(throughStandby, b.nodes, 3))
}

// hugeCutOvers has one server, because three don't fit into one machine. The kernel frees a heap
// before it closes the ports of its process, and does that faster with huge pages.
func (b *bench) hugeCutOvers() error {
	return errors.Join(
		b.cutOver(throughStandby, 10*b.nodes, 1),
		b.cutOver(withHugePages, 10*b.nodes, 1, "-XX:+UseTransparentHugePages"))
}

// heapFor returns the option for a heap that holds a tree of the move.
func heapFor(nodes int) string { return fmt.Sprintf("-Xmx%dm", max(3<<10, nodes/1200)) }

func (b *bench) hasZooKeeper() bool { return slices.Contains(b.among("zookeeper"), "zookeeper") }

// cutOver moves servers of ZooKeeper to members of coord, which take over their ports, while
// clients write.
func (b *bench) cutOver(title string, nodes, servers int, javaOptions ...string) error {
	if !b.hasZooKeeper() || !slices.Contains(b.among(""), "coord") {
		return nil
	}

	dir, err := os.MkdirTemp(b.dir, "standby")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	both, err := freePorts(2 * servers)
	if err != nil {
		return err
	}
	m := &moving{binary: b.binaries["coord"], dir: dir, zkPorts: both[:servers], coordPorts: both[servers:]}
	defer m.zk.stop()
	defer m.coord.stop()
	err = m.startZooKeeper(nodes, append(javaOptions, heapFor(nodes)))
	if err != nil {
		return err
	}
	ctx, stopClients := context.WithCancel(context.Background())
	var running sync.WaitGroup
	defer running.Wait()
	defer stopClients()
	clients := make([]mover, movingSessions)
	for i := range clients {
		clients[i] = mover{to: zookeeper{loopback(m.zkPorts[i%servers].client)}, node: i}
		running.Go(func() { clients[i].run(ctx) })
	}
	time.Sleep(2 * time.Second) // the import needs a write of this epoch
	start := time.Now()
	err = m.startStandby()
	if err != nil {
		return err
	}
	prepared := time.Since(start)
	time.Sleep(3 * time.Second)
	resident := m.zk.resident() / servers
	stopped := time.Now()
	for _, cmd := range m.zk.cmds {
		cmd.Process.Signal(syscall.SIGTERM)
		go cmd.Process.Wait()
	}
	err = m.command(0, "zookeeper", "open")
	if err != nil {
		return err
	}
	time.Sleep(movingTimeout + time.Second) // so that a session that is lost has ended
	stopClients()
	running.Wait()
	var closed time.Duration
	var ended float64
	for _, c := range clients {
		switch {
		case c.err != nil:
			return c.err
		case c.ended:
			ended++
		case c.moved.IsZero():
			return errors.New("a client has never written to coord")
		}
		closed = max(closed, c.moved.Sub(stopped))
	}
	add := func(what, unit string, value float64) {
		b.report.add(number(float64(nodes))+title+what, unit, "coord", value)
	}
	add("preparation, while ZooKeeper serves", "s", prepared.Seconds())
	add(portClosed, "s", closed.Seconds())
	add(stoppedMemory, "MiB", float64(resident>>20))
	add(sessionsEnded, "sessions", ended)
	return nil
}

// moving has both sides of a move. The followers count as processes of coord.
type moving struct {
	binary, dir         string
	zkPorts, coordPorts []ports
	zk, coord           server
}

func (m *moving) path(side string, i int, below ...string) string {
	return filepath.Join(append([]string{m.dir, fmt.Sprint(side, i)}, below...)...)
}

func (m *moving) startZooKeeper(nodes int, javaOptions []string) error {
	files := filepath.Join(m.dir, "files")
	err := writeZooKeeperFiles(files, nodes)
	for i, p := range m.zkPorts {
		cmd, startErr := configureZooKeeper(m.path("zk", i), i, p.client, ensembleOf(m.zkPorts, i), javaOptions...)
		err = errors.Join(err, startErr, os.CopyFS(m.path("zk", i, "data", "version-2"), os.DirFS(files)))
		if err != nil {
			return err
		}
		err = m.zk.run(cmd, m.path("zk", i, "log"))
	}

	for i, p := range m.zkPorts {
		if err == nil {
			err = m.zk.awaitZooKeeper(i, p.client)
		}
	}
	return err
}

// awaitZooKeeper waits until server i grants a session.
func (s *server) awaitZooKeeper(i, port int) error {
	z := zookeeper{loopback(port)}
	for start := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		c, err := z.dial(0)
		if err == nil {
			c.close()
			return nil
		}
		if time.Since(start) > 10*startTime || peakResident(s.cmds[i]) == 0 {
			return errors.Join(fmt.Errorf("ZooKeeper doesn't serve: %w", err), s.lastWords())
		}
	}
}

// startStandby returns when the standby is ready to open.
func (m *moving) startStandby() error {
	backup := filepath.Join(m.dir, "imported")
	_, err := runToEnd(exec.Command(m.binary, "zookeeper", "import", "--standby", m.path("zk", 0, "zoo.cfg"), backup))
	if err == nil {
		_, err = runToEnd(exec.Command(m.binary, "restore", backup,
			"--name", memberName(0), "--data-dir", m.path("coord", 0, "data"), "--cluster", memberList(m.coordPorts, "")))
	}
	for i := 0; i < len(m.coordPorts) && err == nil; i++ {
		_, cmd, _ := member("coord", m.binary, m.path("coord", i), m.coordPorts, i)
		cmd.Args = append(cmd.Args, "--zk-listen", loopback(m.zkPorts[i].client))
		err = m.coord.run(cmd, m.path("log", i))
	}
	for i := 0; i < len(m.coordPorts) && err == nil; i++ {
		for start := time.Now(); ; time.Sleep(200 * time.Millisecond) {
			err = m.command(i, "get", key(0))
			if err == nil { // the member has the data
				break
			}
			if time.Since(start) > startTime {
				return err
			}
		}
		follow := exec.Command(m.binary, "zookeeper", "follow", m.path("zk", i, "zoo.cfg"), "-e", m.socket(i))
		err = m.coord.run(follow, m.path("follow", i))
	}
	if err != nil {
		return err
	}
	return m.command(0, "zookeeper", "open", "--check", "--wait", "2m")
}

func (m *moving) socket(i int) string { return "unix:" + m.path("coord", i, "data", "admin.sock") }

// command runs a command of coord at a member.
func (m *moving) command(i int, args ...string) error {
	_, err := runToEnd(exec.Command(m.binary, append(args, "-e", m.socket(i))...))
	return err
}

// mover is a client that sets one node, and reconnects without the back-off of a real one.
type mover struct {
	to      zookeeper
	node    int
	session zkSession
	version uint32    // after the last acknowledged write
	moved   time.Time // of the first write that coord has acknowledged
	ended   bool
	err     error
}

func (c *mover) run(ctx context.Context) {
	for ; ctx.Err() == nil && !c.ended && c.err == nil; time.Sleep(10 * time.Millisecond) {
		conn, err := c.to.resume(c.node, movingTimeout, &c.session)
		c.ended = errors.Is(err, errExpired)
		for err == nil && ctx.Err() == nil {
			err = c.write(conn)
			time.Sleep(movingInterval)
		}
		if conn != nil {
			conn.close()
		}
	}
}

func (c *mover) write(conn *zkConn) error {
	conn.nc.SetDeadline(time.Now().Add(movingTimeout * 2 / 3))
	conn.send(opSet, c.node)
	stat, err := conn.call()
	if err != nil {
		return err
	}
	zxid, version := binary.BigEndian.Uint64(stat[8:]), binary.BigEndian.Uint32(stat[32:])
	if version <= c.version {
		c.err = fmt.Errorf("an acknowledged write is lost: %s has version %d after %d", key(c.node), version, c.version)
	}
	if zxid >= coordZxid && c.moved.IsZero() {
		c.moved = time.Now()
	}
	c.session.zxid, c.version = zxid, version
	return c.err
}
