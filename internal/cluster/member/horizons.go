package member

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/cluster/replica/core"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/history"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// horizons has the questions between members about how far back their journals reach. They only improve an error message, so a
// question that is lost or late isn't repeated.
type horizons struct {
	questions[reach]
	answering atomic.Int32
}

// reach is the response of one member.
type reach struct {
	member  uint64
	keeps   bool // it has a journal
	horizon history.Moment
}

const (
	horizonWait  = 500 * time.Millisecond
	maxAskedPath = 1024
)

// FurtherJournal returns the member whose journal of a node or subtree reaches back furthest, or "" if none is known to reach further
// than this member's.
func (m *Member) FurtherJournal(ctx context.Context, path string, recursive bool) (name string, horizon history.Moment) {
	ctx, cancel := context.WithTimeout(ctx, horizonWait)
	defer cancel()
	var err error
	own := history.Horizon{Zxid: math.MaxInt64} // any journal reaches further than none
	if m.Journal() != nil {
		own, err = m.disk.Journal.Horizon(ctx, path, recursive)
	}
	question, answers := m.survey.horizons.begin(m.boot)
	defer m.survey.horizons.end(question)
	if err != nil || answers == nil || len(path) > maxAskedPath {
		return "", horizon
	}
	asked, payload := 0, wire.Bool(wire.String(wire.Uint(nil, question), path), recursive)
	for _, x := range m.Status().Members {
		if !x.Self && x.Up && m.network.Send(x.ID, peer.Urgent, core.FrameHorizonRequest, payload) {
			asked++
		}
	}
	horizon = own.Moment
	for range asked {
		select {
		case a := <-answers:
			if a.keeps && a.horizon.Zxid < horizon.Zxid {
				name, horizon = m.nameOf(a.member), a.horizon
			}
		case <-ctx.Done():
			return name, horizon
		}
	}
	return name, horizon
}

// sendHorizon answers a question. It doesn't block the stream: the journal may be waiting for the disk.
func (m *Member) sendHorizon(to uint64, payload []byte) {
	r := wire.NewReader(payload)
	question, path := r.Uint(), r.String()
	recursive := r.Bool()
	if r.Done() != nil || op.CheckPath(path) != nil {
		m.conditions.Raise(condition.InvalidMessage, "", "couldn't decode its question about the journal", "peer", to)
		return
	}
	answering := &m.survey.horizons.answering
	if answering.Add(1) > maxQuestions {
		answering.Add(-1)
		return
	}
	go func() {
		defer answering.Add(-1)
		ctx, cancel := context.WithTimeout(context.Background(), horizonWait)
		defer cancel()
		var h history.Horizon
		keeps := m.Journal() != nil
		if keeps {
			var err error
			h, err = m.disk.Journal.Horizon(ctx, path, recursive)
			keeps = err == nil // a journal that doesn't respond would help nobody
		}
		response := wire.Int(wire.Uint(wire.Bool(wire.Uint(nil, question), keeps), uint64(h.Zxid)), int64(h.Time))
		m.network.Send(to, peer.Urgent, core.FrameHorizon, response)
	}()
}

func (m *Member) receiveHorizon(from uint64, payload []byte) {
	r := wire.NewReader(payload)
	question := r.Uint()
	a := reach{from, r.Bool(), history.Moment{Zxid: op.Zxid(r.Uint()), Time: op.Time(r.Int())}}
	if err := r.Done(); err != nil {
		m.conditions.Raise(condition.InvalidMessage, "", "couldn't decode the horizon of its journal: "+err.Error(), "peer", from)
		return
	}
	m.survey.horizons.deliver(question, a)
}
