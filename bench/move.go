package main

import (
	"bufio"
	"errors"
	"fmt"
	"hash/adler32"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/protocol/jute"
)

// move measures a cut-over from ZooKeeper's files with a large tree: import, restore, and the start
// of one member. It then measures the way back.
func (b *bench) move(nodes int) error {
	if !slices.Contains(b.among(""), "coord") {
		return nil
	}
	dir, err := os.MkdirTemp(b.dir, "move")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	all, err := freePorts(1)
	if err = errors.Join(err, writeZooKeeperFiles(filepath.Join(dir, "version-2"), nodes)); err != nil {
		return err
	}
	binary := b.binaries["coord"]
	backup := filepath.Join(dir, "imported")
	start := time.Now()
	add := func(what, unit string, value float64) {
		b.report.add(number(float64(nodes))+" nodes from ZooKeeper: "+what, unit, "coord", value)
	}
	peak, cpu, err := runAll(binary,
		[]string{"zookeeper", "import", dir, backup},
		[]string{"restore", backup, "--name", memberName(0), "--data-dir", filepath.Join(dir, "data"), "--cluster", memberList(all, "")})
	if err != nil {
		return err
	}
	s := &server{}
	system, cmd, err := member("coord", binary, dir, all, 0)
	if err == nil {
		err = s.run(cmd, filepath.Join(dir, "log"))
	}
	if err != nil {
		return err
	}
	defer s.stop()
	reader := retrying{to: system}
	defer reader.close()
	if err := reader.do(opGet, nodes-1); err != nil {
		return err
	}
	add("import, restore and start", "s", time.Since(start).Seconds())
	add("CPU time of these", "s", (cpu + s.cpu()).Seconds())
	add("peak memory of import and restore", "MiB", float64(peak>>20))
	add("memory of the started member", "MiB", float64(s.resident()>>20))

	if !b.hasZooKeeper() {
		return nil
	}
	s.stop()
	return b.moveBack(dir, nodes, all[0].client)
}

// moveBack measures the steps of "move.sh back" from the stopped member in dir to one server of
// ZooKeeper, without the transfer between machines.
func (b *bench) moveBack(dir string, nodes, port int) error {
	own, backup := filepath.Join(dir, "back"), filepath.Join(dir, "last")
	cmd, err := configureZooKeeper(own, 0, port, "", heapFor(nodes))
	if err != nil {
		return err
	}

	start := time.Now()
	peak, cpu, err := runAll(b.binaries["coord"],
		[]string{"backup", "--data-dir", filepath.Join(dir, "data"), backup},
		[]string{"zookeeper", "export", backup, filepath.Join(own, "zoo.cfg")})
	if err != nil {
		return err
	}

	zk := &server{}
	if err := zk.run(cmd, filepath.Join(own, "log")); err != nil {
		return err
	}
	defer zk.stop()
	if err := zk.awaitZooKeeper(0, port); err != nil {
		return err
	}

	add := func(what, unit string, value float64) {
		b.report.add(number(float64(nodes))+backToZooKeeper+what, unit, "coord", value)
	}
	add(wayBack, "s", time.Since(start).Seconds())
	add("CPU time of backup and export", "s", cpu.Seconds())
	add("CPU time of ZooKeeper's start", "s", zk.cpu().Seconds())
	add("peak memory of backup and export", "MiB", float64(peak>>20))
	return nil
}

// runAll runs a program with each of the lists of arguments. It returns the highest resident
// memory, and the sum of the CPU times.
func runAll(binary string, lists ...[]string) (peak int, cpu time.Duration, err error) {
	for _, args := range lists {
		cmd := exec.Command(binary, args...)
		resident, err := runToEnd(cmd)
		if err != nil {
			return 0, 0, err
		}
		peak, cpu = max(peak, resident), cpu+cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()
	}
	return peak, cpu, nil
}

// runToEnd runs a command, and returns its peak resident memory. The figure of wait would include this program's memory.
func runToEnd(cmd *exec.Cmd) (peak int, err error) {
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	ended := make(chan error)
	go func() { ended <- cmd.Wait() }()
	for {
		select {
		case err := <-ended:
			if err != nil {
				err = fmt.Errorf("%s: %w\n%s", cmd, err, &out)
			}
			return peak, err
		case <-time.After(10 * time.Millisecond):
			peak = max(peak, peakResident(cmd))
		}
	}
}

// loggedWrites is the number of records after the snapshot: half of ZooKeeper's default snapCount.
const loggedWrites = 50_000

// writeZooKeeperFiles writes a snapshot with all keys in random order, and a log that changes some and ends with the digest.
// ZooKeeper itself would take much longer to write them than coord takes to read them.
func writeZooKeeperFiles(dir string, nodes int) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	zxid, now := int64(nodes+1), time.Now().UnixMilli()
	snapshotFile, err := os.Create(filepath.Join(dir, fmt.Sprintf("snapshot.%x", zxid)))
	logFile, logErr := os.Create(filepath.Join(dir, fmt.Sprintf("log.%x", zxid+1)))
	defer snapshotFile.Close()
	defer logFile.Close()
	if err := errors.Join(err, logErr); err != nil {
		return err
	}
	sum := adler32.New()
	snapshot, log := bufio.NewWriter(io.MultiWriter(snapshotFile, sum)), bufio.NewWriter(logFile)
	snapshot.Write(append([]byte("ZKSN\x00\x00\x00\x02"), make([]byte, 8+4+4)...)) // no sessions, and no ACLs
	log.Write(append([]byte("ZKLG\x00\x00\x00\x02"), make([]byte, 8)...))
	record := func(kind jute.Opcode, txn []byte) {
		zxid++
		b := append(jute.AppendInt(longs(jute.AppendInt(longs(nil, 1), 0), zxid, now), kind), txn...)
		log.Write(append(jute.AppendBuffer(longs(nil, int64(adler32.Checksum(b))), b), 'B'))
	}
	var digest int64
	node := func(path string, czxid int64, changes bool) {
		data := newValue()
		mzxid := czxid
		version := 0
		b := longs(jute.AppendBuffer(jute.AppendString(nil, path), data), -1, czxid, czxid, now, now)
		snapshot.Write(longs(append(b, make([]byte, 12)...), 0, czxid))
		if changes {
			data = newValue()
			mzxid = zxid + 1
			version = 1
			record(jute.OpSetData, jute.AppendInt(jute.AppendBuffer(jute.AppendString(nil, path), data), version))
		}
		b = jute.AppendInt(longs(append([]byte(path), data...), czxid, mzxid, czxid, now, now), version)
		digest += int64(crc32.ChecksumIEEE(append(b, make([]byte, 4+4+8)...)))
	}
	node("", 0, false)
	node("/zookeeper", 0, false)
	node("/bench", 1, false)
	for n, i := range rand.Perm(nodes) {
		node(key(i), int64(i+2), n < loggedWrites)
	}
	record(jute.OpCreateSession, longs(jute.AppendInt(jute.AppendInt(nil, 40_000), 2), digest))
	snapshot.Write(jute.AppendString(nil, "/"))
	snapshot.Flush()
	snapshot.Write(jute.AppendString(longs(nil, int64(sum.Sum32())), "/"))
	return errors.Join(snapshot.Flush(), log.Flush(), snapshotFile.Sync(), logFile.Sync())
}

func longs(b []byte, values ...int64) []byte {
	for _, v := range values {
		b = jute.AppendLong(b, v)
	}
	return b
}
