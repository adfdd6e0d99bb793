package sim

import (
	"context"
	"errors"
	"io"

	adapter "github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/cluster/replica"
)

// This file has the jobs that a member runs beside its loop: sending and receiving checkpoints.

var errBroken = errors.New("the connection broke")

// Queued is false, because the simulator has one goroutine.
func (l *process) Queued() bool { return false }

// SendSnapshot sends the current checkpoint to another member, and returns the result.
func (l *process) SendSnapshot(_ context.Context, m replica.Message) error {
	to := l.w.memberOf(m.To)
	err := l.transfer(to, to.process, m)
	if !l.dead {
		l.w.note("%v has sent the snapshot of entry %d to %v: %v", l.m, m.Index, to, err)
	}
	return err
}

func (l *process) transfer(to *member, receiver *process, m replica.Message) error {
	s, err := l.disk.OpenSnapshot(m.Index)
	if err != nil {
		return err
	}
	defer s.Close()
	next := func(bytes int64) error { return l.cross(to, receiver, int(bytes)) }
	if err := next(0); err != nil {
		return err
	}
	in, err := receiver.disk.Receive(s.Header(m.Payload), s.Size, &arrival{w: l.w, from: s, next: next})
	if err != nil {
		return err
	}
	var verdict error
	done := false
	in.Decided = func(err error) { verdict, done = err, true }
	receiver.input(func() {
		if err := receiver.core.Receive(l.m.id, in); err != nil {
			in.Decided(errors.Join(err, receiver.disk.Discard(in)))
		}
	})
	for !done {
		if err := next(0); err != nil {
			return err
		}
	}
	return verdict
}

// arrival is a snapshot that arrives in three or four pieces.
type arrival struct {
	w     *world
	from  *adapter.Snapshot
	off   int64
	until int64 // number of bytes that have arrived
	next  func(bytes int64) error
}

func (a *arrival) ResumeAt(offset int64) error {
	if offset > 0 {
		a.w.count.TransferResumes++
	}
	a.off, a.until = offset, offset
	return nil
}

func (a *arrival) Read(p []byte) (int, error) {
	if a.off == a.from.Size {
		return 0, io.EOF
	}
	if a.off == a.until {
		piece := min(a.from.Size-a.off, a.from.Size/3+1)
		if err := a.next(piece); err != nil {
			return 0, err
		}
		a.until += piece
	}
	n, err := a.from.ReadAt(p[:min(int64(len(p)), a.until-a.off)], a.off)
	a.off += int64(n)
	return n, err
}

// cross waits until the next piece has arrived.
func (l *process) cross(to *member, receiver *process, bytes int) error {
	r := route{l.m, to}
	blocked := r.links().Blocks(bytes)
	wait := l.w.between(l.w.profile.DelayHigh, 10*l.w.profile.DelayHigh) + r.delay() + r.retransmissions(bytes)
	if blocked {
		wait, bytes = silence, 0
	}
	err := l.pause(wait)
	for err == nil && bytes > 0 && r.links().Narrow() {
		part, wait := r.links().TakeTurn(r.from.w.now, bytes)
		bytes, err = bytes-part, l.pause(wait)
	}
	if err != nil {
		return err
	}
	cut := l.w.net.cut
	if blocked || receiver == nil || receiver.dead || cut[l.m.index][to.index] || cut[to.index][l.m.index] || l.w.chance(l.w.profile.BreakTransfer) {
		l.w.count.TransferBreaks++
		return errBroken
	}
	return nil
}
