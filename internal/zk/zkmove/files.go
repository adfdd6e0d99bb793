package zkmove

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
)

// epochFile has the epoch of the last leader that a server has followed. A server without an ensemble has no such file.
const epochFile = "currentEpoch"

func (d Dirs) read(j *job) error {
	if !j.Running {
		if why := d.running(); why != "" {
			return &Error{d.Snapshots, -1, "ZooKeeper is running, so later writes would be missing: " + why, stopServer}
		}
	}
	j.sessionMax = d.sessionMax()
	d.reportLogins(&j.report)
	d.reportObservers(&j.report)
	if j.Successor != nil {
		j.reportMisfits(d.Misfits(j.Successor)...)
	}
	epoch, _ := readNumber(filepath.Join(d.Snapshots, epochFile))
	snapshots, oddSnapshots, err := list(d.Snapshots, "snapshot")
	logs, oddLogs, logErr := list(d.Logs, "log")
	switch {
	case err != nil:
		return err
	case len(snapshots) == 0 && (len(logs) == 0 || j.SnapshotOnly || uint32(logs[0].zxid) != 1 || uint64(logs[0].zxid>>32) > max(epoch, 1)):
		// ZooKeeper 3.4 has no snapshot before its first 50,000 writes or so, and then the logs begin with the first zxid of an epoch.
		return &Error{d.Snapshots, -1, "there is no snapshot", nameSource}
	case logErr != nil:
		return logErr
	case len(logs) == 0 && !j.SnapshotOnly:
		return &Error{d.Logs, -1, "there is no log, and a snapshot alone lacks the latest writes",
			"name ZooKeeper's dataLogDir with --log-dir, or accept the loss with --snapshot-only; if ZooKeeper has never had a client, connect one first"}
	}
	for _, name := range slices.Concat(oddSnapshots, oddLogs) {
		switch {
		case !isFence(name):
			j.report.add(Warning, "these files are left out, because ZooKeeper doesn't name its files so", name)
		case !j.IgnoreFence:
			return &Error{name, -1, "a move to coord has fenced this server, so coord may have later writes",
				"keep the fence, and start coord with its volumes mounted; if its data is lost for good, accept that with --ignore-fence"}
		}
	}
	j.changed = func() string { return d.changed(slices.Concat(snapshots, logs)) }
	from, err := j.loadNewest(snapshots)
	switch {
	case err != nil:
		return err
	case j.SnapshotOnly:
		j.report.add(Warning, "the logs are left out: later writes are missing, and those during the snapshot may be there in part")
		if from.highest > j.zxid {
			j.zxid, j.digest = from.highest, nil
		}
	default:
		if err := j.replayAll(d, from); err != nil {
			return err
		}
	}
	if last := uint64(j.zxid >> 32); epoch > last {
		j.report.addf(Warning, "the server was in epoch %d, but its last write is of epoch %d; if ZooKeeper has served clients since that election, a log is missing", epoch, last)
	}
	return j.prove()
}

// changed returns a file that was added, changed or removed since the snapshots and logs were these, or "".
func (d Dirs) changed(before []file) string {
	snapshots, _, _ := list(d.Snapshots, "snapshot")
	logs, _, _ := list(d.Logs, "log")
	count := map[file]int{}
	all := slices.Concat(before, snapshots, logs)
	for _, f := range all {
		count[f]++
	}
	if i := slices.IndexFunc(all, func(f file) bool { return count[f] == 1 }); i >= 0 {
		return all[i].path
	}
	return ""
}

// start is the snapshot with which an import starts.
type start struct {
	file
	highest int64  // zxid of which it has a part
	damaged file   // the newest snapshot, if that is another one
	damage  *Error // of that one
}

// loadNewest loads the newest snapshot that isn't damaged.
func (j *job) loadNewest(snapshots []file) (from start, err error) {
	if len(snapshots) == 0 {
		j.tree = newTree()
		j.addBuiltIn()
		return from, nil
	}
	for _, from.file = range slices.Backward(snapshots) {
		err = withFile(from.path, func(r io.Reader) (err error) {
			j.tree, from.highest, err = j.readSnapshot(from.path, r, from.zxid)
			return err
		})
		e, ok := errors.AsType[*Error](err)
		if !ok || e.Next != useAnother || j.SnapshotOnly { // no damage, or nothing could replace the file
			j.lastRecord = Error{File: from.path, Offset: -1}
			return from, err
		}
		j.tree = nil
		if from.damage == nil {
			from.damaged, from.damage = from.file, e
		}
		j.report.addf(Warning, "%s; an older snapshot and the logs replace it", e)
	}
	return from, from.damage
}

func withFile(name string, use func(io.Reader) error) error {
	f, err := os.Open(name)
	if err != nil {
		return unreadable(name, err)
	}
	defer f.Close()
	return use(f)
}

// replayAll replays the logs that follow a snapshot, and checks that they reach as far as the snapshots.
func (j *job) replayAll(d Dirs, from start) error {
	logs, _, err := list(d.Logs, "log") // again: a running server may have begun a log while it wrote the snapshot
	for len(logs) > 1 && logs[1].zxid <= from.zxid+1 {
		logs = logs[1:]
		j.logged = logs[0].zxid - 1
	}
	for i := 0; i < len(logs) && err == nil; i++ {
		err = withFile(logs[i].path, func(r io.Reader) error { return j.replay(logs[i].path, r, from.zxid) })
		if _, damage := errors.AsType[*Error](err); damage && j.Running && i == len(logs)-1 && j.changed() != "" {
			j.report.addf(Warning, "%v; the check ends there, and ZooKeeper may have been writing at this place", err)
			err = nil
		}
	}
	switch _, damage := errors.AsType[*Error](err); {
	case from.damage != nil && (damage || (err == nil && j.zxid < from.damaged.zxid)):
		from.damage.Why += "; an older snapshot and the logs can't replace it"
		if damage {
			from.damage.Why += " (" + err.Error() + ")"
		}
		return from.damage
	case err != nil:
		return err
	case j.logged < from.highest:
		next := "name ZooKeeper's dataLogDir with --log-dir, put the missing log back, or " + useAnother
		if from.highest == from.zxid {
			next += "; if the leader has sent this snapshot and no write has followed, give --snapshot-only"
		}
		return &Error{from.path, -1, fmt.Sprintf("it has changes up to zxid %s, but the logs in %s end at %s", hex(from.highest), d.Logs, hex(j.logged)), next}
	case j.zxid == from.zxid:
		j.report.addf(Warning, "the logs in %s have no write after the snapshot; if ZooKeeper has served clients since, a log is missing", d.Logs)
	}
	return nil
}

// prove compares the tree with ZooKeeper's digest. Without one, no record may contradict the tree.
func (j *job) prove() error {
	const cause = ": a log is missing, or the server's data had diverged"
	fault := j.lastRecord
	switch unfit := j.unfit.earliest(); {
	case j.digest != nil && j.hasDigest(*j.digest):
		j.report.DigestMatches = true
		return nil
	case j.digest != nil:
		fault.Why = "the tree doesn't have the digest that ZooKeeper has recorded" + cause
	case unfit != "":
		fault = Error{File: filepath.Dir(fault.File), Offset: -1, Why: unfit + cause}
	default:
		j.report.add(Warning, "the files have no digest of their last state, so the result isn't proved; ZooKeeper records one since 3.6")
		return nil
	}
	if j.IgnoreDigest {
		j.report.add(Warning, fault.Why)
		return nil
	}
	fault.Next = useAnother + ", or accept this tree with --ignore-digest"
	return &fault
}

func hex(n int64) string { return fmt.Sprintf("0x%x", uint64(n)) }
