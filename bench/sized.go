package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// sizedCoord is coord with its default options. Its second member is a learner.
type sizedCoord struct {
	created bool // the cluster exists, so the list of members may name the learner
}

func (x *sizedCoord) command(l *large, args ...string) *exec.Cmd {
	return exec.Command(cmp.Or(l.b.binaries[l.name()], l.b.binaries["coord"]), args...)
}

func (x *sizedCoord) start(l *large, i int) error {
	members := l.ports[:1]
	if x.created {
		members = l.ports
	}
	x.created = true
	own := l.ports[i]
	return l.runAs(i, l.dirs[i], x.command(l, "serve", "--name", memberName(i), "--data-dir", filepath.Join(l.dirs[i], "data"),
		"--zk-listen", loopback(own.client), "--listen", loopback(own.second), "--peer-listen", loopback(own.peer),
		"--cluster", memberList(members, ""), "--log-level", "warn", "--journal-size", "0")) // as in member
}

func (x *sizedCoord) restartSmall(l *large, works func() error) error {
	if err := l.restartVoter(); err != nil {
		return err
	}
	return works()
}

func (x *sizedCoord) administer(l *large, args ...string) error {
	args = append(args, "--endpoints", "unix:admin.sock")
	cmd := x.command(l, args...)
	cmd.Dir = filepath.Join(l.dirs[0], "data") // the whole path may be too long for a socket
	_, err := runToEnd(cmd)
	return err
}

func (x *sizedCoord) backup(l *large, dir string) error {
	return x.administer(l, "backup", filepath.Join(dir, "backup"))
}

func (x *sizedCoord) admit(l *large) error {
	return x.administer(l, "members", "add", memberName(1), "--learner")
}

// sizedZooKeeper has a heap with ample room, except while its memory is measured. Its second member is an observer.
type sizedZooKeeper struct {
	heap int // in bytes
}

const ensembleOfOne = `standaloneEnabled=false
# Ten minutes to copy the tree, and two for a full collection.
initLimit=300
syncLimit=60
`

func (z *sizedZooKeeper) start(l *large, i int) error {
	config := ensembleOfOne
	for n, role := range []string{"participant", "observer"} {
		config += fmt.Sprintf("server.%d=%s:%d:%s\n", n+1, loopback(l.ports[n].peer), l.ports[n].second, role)
	}
	cmd, err := configureZooKeeper(l.dirs[i], i, l.ports[i].client, config, fmt.Sprintf("-Xmx%dm", z.heap>>20), "-XX:+PrintClassHistogram")
	if err != nil {
		return err
	}
	return l.runAs(i, l.dirs[i], cmd)
}

// restartSmall begins with a heap that is a tenth larger than the live objects, and adds a tenth until ZooKeeper works.
func (z *sizedZooKeeper) restartSmall(l *large, works func() error) error {
	live, err := z.liveHeap(l)
	if err != nil {
		return err
	}
	ample := z.heap
	defer func() { z.heap = ample }()
	for z.heap = live + live/10; z.heap <= ample; z.heap += live / 10 {
		err = l.restartVoter()
		if err == nil {
			err = works()
		}
		if err == nil {
			l.add("smallest heap that works", "MiB", float64(z.heap>>20))
			return nil
		}
		fmt.Fprintf(os.Stderr, "zookeeper: a heap of %d MiB isn't enough: %v\n", z.heap>>20, err)
	}
	return fmt.Errorf("no heap up to %d MiB works: %w", ample>>20, err)
}

// liveHeap returns the size of the live objects, which Java prints for SIGQUIT. The log is useless afterwards.
func (z *sizedZooKeeper) liveHeap(l *large) (bytes int, err error) {
	if err := errors.Join(l.checkLogs(false), l.cmds[0].Process.Signal(syscall.SIGQUIT)); err != nil {
		return 0, err
	}
	err = l.awaitAnswer(0, func() error {
		time.Sleep(100 * time.Millisecond)
		log, err := os.ReadFile(l.logs[0])
		if err == nil {
			bytes, err = strconv.Atoi(find(log, `\nTotal +\d+ +(\d+)\n`))
		}
		return err
	})
	return bytes, err
}

// backup copies the newest snapshot and the logs that it needs, because ZooKeeper 3.8 has no command for a backup.
func (z *sizedZooKeeper) backup(l *large, dir string) error {
	data := filepath.Join(l.dirs[0], "data", "version-2")
	entries, err := os.ReadDir(data)
	if err != nil {
		return err
	}
	zxids := map[string][]uint64{} // of the files, by kind
	for _, e := range entries {
		kind, number, _ := strings.Cut(e.Name(), ".")
		if zxid, err := strconv.ParseUint(number, 16, 64); err == nil {
			zxids[kind] = append(zxids[kind], zxid)
		}
	}
	var snapshot, firstLog uint64
	for _, zxid := range zxids["snapshot"] {
		snapshot = max(snapshot, zxid)
	}
	for _, zxid := range zxids["log"] {
		if zxid <= snapshot {
			firstLog = max(firstLog, zxid)
		}
	}
	err = copyFile(data, dir, fmt.Sprintf("snapshot.%x", snapshot))
	for _, zxid := range zxids["log"] {
		if zxid >= firstLog {
			err = errors.Join(err, copyFile(data, dir, fmt.Sprintf("log.%x", zxid)))
		}
	}
	return err
}

// admit has nothing to do: the configuration names the observer from the beginning.
func (z *sizedZooKeeper) admit(*large) error { return nil }

func copyFile(from, to, name string) error {
	in, err := os.Open(filepath.Join(from, name))
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.Create(filepath.Join(to, name))
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Sync(), out.Close())
}
