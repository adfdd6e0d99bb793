package zkmove

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/op"
)

// Cluster is a standby cluster.
type Cluster interface {
	// Standby returns a description that may be out of date. It returns nil if the cluster has opened, or is no standby.
	Standby(context.Context) (*op.Standby, error)
	Replay(context.Context, *op.Replay) (*op.Standby, error)
}

// Follower delivers the log of one server to a standby cluster, and fences the server for the opening. fsm/standby.go has the rules.
// It keeps nothing that a new Follower couldn't find again.
type Follower struct {
	Voter   *Voter
	Cluster Cluster
	Running func() (bool, error) // whether the server runs
	Note    func(format string, args ...any)

	tail    tail
	standby *op.Standby // the latest description
	target  *op.Standby // an earlier one, for a server that is always behind the cluster
	report  op.Replay
	matched bool      // the log has had a record of the cluster
	gap     bool      // the log lacks the cluster's next record, and has later ones
	placed  op.Zxid   // the attempt whose fence is durable
	sent    time.Time // the last report
	failed  bool      // the last request
	passed  bool      // the last step has sent a report with all that it should have, and the cluster has taken it
	whole   time.Time // when the cluster last got all records of the log
}

const (
	pollInterval    = 50 * time.Millisecond
	openingInterval = 10 * time.Millisecond
	reportInterval  = time.Second
	maxLag          = 2 * time.Second // for which a backlog is no obstacle to the opening
	maxReportBytes  = 256 << 10
)

// Run follows until the cluster has opened, and then returns nil.
func (f *Follower) Run(ctx context.Context) error {
	var trouble string
	for {
		busy, err := f.Step(ctx, time.Now())
		wait := pollInterval
		switch {
		case err == nil && f.standby.State == op.StandbyOpen:
			return nil
		case ctx.Err() != nil:
		case errors.As(err, new(final)):
			return err
		case err != nil && err.Error() != trouble:
			trouble = err.Error()
			f.Note("%s; trying again", trouble)
		case err != nil:
		case trouble != "" && f.passed: // a cluster without room still answers the steps that only ask
			trouble = ""
			f.Note("following again")
		case busy:
			wait = 0
		case f.standby.State == op.StandbyOpening:
			wait = openingInterval
		}
		if wakeup.Sleep(ctx, wait) != nil {
			if f.report.Fenced {
				f.Note("ZooKeeper can't start on %s; run this command again, which removes the fence unless the cluster has opened", f.Voter.Logs)
			}
			return ctx.Err()
		}
	}
}

// final marks an error that another attempt can't cure.
type final struct{ error }

func (e final) Unwrap() error { return e.error }

// refusal marks the errors of the cluster that are final.
func refusal(err error) error {
	e, ok := errors.AsType[*op.Error](err)
	switch {
	case ok && e.Code == op.TooLarge:
		return final{&Error{"", -1, "a record is too large for the cluster: " + e.Error(), "raise data_bytes with coord limits, and run the command again"}}
	case ok && slices.Contains([]op.Code{op.BadRequest, op.Unauthenticated, op.Denied, op.Unsupported, op.NoNode}, e.Code):
		return final{err}
	}
	return err
}

// Step does what the latest description of the standby calls for, and gets the next one. It reports whether more is to do at once.
func (f *Follower) Step(ctx context.Context, now time.Time) (busy bool, err error) {
	f.passed = false
	if f.standby == nil {
		return true, f.begin(ctx)
	}
	s, r := f.standby, &f.report
	r.Fenced, err = liftFences(f.Voter.Logs, s)
	if err != nil {
		return false, err
	}
	if s.State == op.StandbyEnded {
		r.Changes = nil
		f.Cluster.Replay(ctx, r) // only so that the status shows no fence
		return false, final{&Error{"", -1, "the standby has ended: " + s.Problem, PrepareAgain}}
	}
	due := now.Sub(f.sent) >= reportInterval
	before := *r
	atEnd, err := f.examine(due)
	if err != nil {
		return false, err
	}
	if f.failed { // a small report gets through, and its response shows what other followers have delivered meanwhile
		r.Changes = nil
	}
	whole := atEnd && len(r.Changes) == len(f.tail.changes)
	// The number of records says little: they may be large, the network may be slow, and the tail reads only so far ahead.
	r.Lags = !atEnd || now.Sub(f.whole) > maxLag
	changed := r.Matches != before.Matches || r.Running != before.Running || r.Final != 0 || r.End != "" || r.Fenced != f.self().Fenced
	var next *op.Standby
	if !due && !changed && len(r.Changes) == 0 {
		next, err = f.Cluster.Standby(ctx)
	}
	if next == nil && err == nil {
		f.sent = now
		next, err = f.Cluster.Replay(ctx, r)
		f.passed = err == nil && !f.failed
	}
	f.failed = err != nil
	if err != nil {
		return false, refusal(err)
	}
	if whole {
		f.whole = now
	}
	if next.Floor != s.Floor {
		return false, final{&Error{"", -1, "the cluster was replaced by another one", "run the command again"}}
	}
	if next.AsOf < s.AsOf { // from a member that is behind, whose attempt to open may be cancelled by now
		return false, nil
	}
	if next.State == op.StandbyOpen && f.matched && f.placed != next.Attempt {
		err = placeFence(f.Voter.Logs, next.Attempt) // the cluster didn't need this server, which mustn't come back either
		if err != nil {
			return false, err
		}
	}
	f.standby = next
	backlog := len(r.Changes) > 0 && len(f.tail.changes) > len(r.Changes)
	return backlog || next.State != s.State, nil
}

// PrepareAgain is what to do after the end of a standby.
const PrepareAgain = "stop coord's members, empty their directories, and begin again with coord zookeeper import --standby"

// begin gets the first description, and checks that it fits this server.
func (f *Follower) begin(ctx context.Context) error {
	v := f.Voter
	host, _ := os.Hostname()
	f.report = op.Replay{Server: v.ID, Source: host + ":" + v.Logs}
	s, err := f.Cluster.Standby(ctx)
	if s == nil && err == nil {
		s, err = f.Cluster.Replay(ctx, &f.report)
	}
	if err != nil {
		return refusal(err)
	}
	var voters []uint64
	for _, server := range s.Servers {
		voters = append(voters, server.ID)
	}
	if !slices.Equal(voters, v.Voters) || s.Needed != v.Needed {
		return final{&Error{v.Config, -1, fmt.Sprintf("it has the voters %d, but the cluster was imported from an ensemble with %d", v.Voters, voters),
			"name the zoo.cfg with which this server runs, and check that all servers have the same list"}}
	}
	err = placeFence(v.Logs, 0)
	if err != nil {
		return final{fmt.Errorf("couldn't write a file beside ZooKeeper's logs: %w", err)}
	}
	f.standby, f.target = s, s
	f.tail = tail{dir: v.Logs, last: int64(s.Zxid) - 1, offsets: map[string]int64{}}
	return nil
}

// self returns what the cluster has about this server.
func (f *Follower) self() op.StandbyServer {
	return f.standby.Servers[slices.Index(f.Voter.Voters, f.Voter.ID)]
}

// examine brings the report up to date, and reports whether it has read the whole log. The order matters: the fence, the process, the
// log, the epoch. A server that is found stopped after it was fenced writes nothing more, and one that has truncated its log for a new
// leader has recorded the epoch before it serves.
func (f *Follower) examine(due bool) (atEnd bool, err error) {
	s, r := f.standby, &f.report
	r.Final = 0
	opening := s.State == op.StandbyOpening && f.self().Source == r.Source && f.self().Counts()
	if due || opening {
		r.Running, err = f.Running()
	}
	if err == nil && opening && !r.Running && f.placed != s.Attempt {
		err = placeFence(f.Voter.Logs, s.Attempt)
		if err != nil {
			return false, err
		}
		f.placed, r.Fenced = s.Attempt, true
		r.Running, err = f.Running()
	}
	if err != nil {
		return false, err
	}
	r.Fenced = r.Fenced || opening // as the cluster assumes
	stopped := opening && !r.Running
	atEnd, err = f.tail.read(stopped)
	if err != nil {
		return false, err
	}
	snapshots, _, err := list(f.Voter.Snapshots, "snapshot")
	if err != nil {
		return false, err
	}
	r.Zxid = op.Zxid(f.tail.highest)
	if len(snapshots) > 0 { // a server that has lost its log gets a snapshot from the leader
		r.Zxid = max(r.Zxid, op.Zxid(snapshots[len(snapshots)-1].zxid))
	}
	epoch, err := f.Voter.epoch()
	if err == nil {
		err = f.match()
	}
	if err != nil {
		return false, err
	}
	r.End = f.tail.end
	epoch = max(epoch, uint64(r.Zxid)>>32)
	if ours := uint64(s.Zxid) >> 32; epoch > ours {
		r.End = fmt.Sprintf("ZooKeeper has elected a leader: server %d is in epoch %d, and the standby in %d", r.Server, epoch, ours)
	}
	if r.End != "" && !f.matched {
		return false, final{&Error{f.Voter.Logs, -1, "it has no record of the cluster, and " + r.End, "check that this is the right ensemble; if so, " + PrepareAgain}}
	}
	// A server with a gap can deliver nothing, and so it doesn't count until another one has delivered what is missing.
	gap := r.End == "" && len(f.tail.changes) > 0 && f.tail.changes[0].Zxid > s.Zxid+1
	if gap && !f.gap {
		f.Note("the log lacks the records after zxid %s, as after a purge; unless another server has them, %s", hex(int64(s.Zxid)), PrepareAgain)
	}
	f.gap = gap
	r.Matches = f.matched && !gap
	r.Changes = f.next()
	if stopped && atEnd {
		r.Final = s.Attempt
	}
	return atEnd, nil
}

// match compares the records that are read with the cluster's last one, and drops those that the cluster has.
func (f *Follower) match() error {
	for _, s := range []*op.Standby{f.target, f.standby} {
		i := slices.IndexFunc(f.tail.changes, func(c op.Replayed) bool { return c.Zxid == s.Zxid && c.Verb == 0 })
		if i < 0 {
			continue
		}
		if f.tail.changes[i].Checksum != s.Checksum {
			return final{&Error{f.Voter.Logs, -1, "its record with zxid " + hex(int64(s.Zxid)) + " isn't the one that the cluster has",
				"name the zoo.cfg of a server of the ensemble that was imported"}}
		}
		if !f.matched {
			f.Note("following server %d from zxid %s", f.Voter.ID, hex(int64(s.Zxid)))
		}
		f.matched = true
	}
	if f.tail.last >= int64(f.target.Zxid) {
		f.target = f.standby
	}
	f.tail.changes = slices.DeleteFunc(f.tail.changes, func(c op.Replayed) bool {
		return cmp.Or(cmp.Compare(c.Zxid, f.standby.Zxid+1), cmp.Compare(c.Part, f.standby.Parts)) < 0
	})
	return nil
}

// next returns the changes for the next report. After a gap in this server's log, another follower must deliver what is missing.
func (f *Follower) next() []op.Replayed {
	all := f.tail.changes
	if !f.report.Matches || len(all) == 0 || all[0].Zxid != f.standby.Zxid+1 {
		return nil
	}
	size := 0
	for i := range all {
		size += changeBytes(&all[i])
		trailer := all[i].Verb == 0 && all[i].Part > 0 // too small for a round trip of its own
		if size > maxReportBytes && i > 0 && !trailer {
			return all[:i]
		}
	}
	return all
}
