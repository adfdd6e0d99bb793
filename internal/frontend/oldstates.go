package frontend

import (
	"log/slog"
	"math"
	"sync"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/op"
)

// OldStates limits what slow clients keep of earlier states. An export, a backup or a large response is sent from the state in
// which it began. That costs nothing while the state is current, however many clients read it. But each node that is replaced
// meanwhile stays in memory.
//
// A reader counts for all bytes that were replaced since it began. That is too much if the same nodes change again and again, so
// readers are ended only while the measured memory is short too.
type OldStates struct {
	Limit int64 // bytes for all readers together

	backend Backend // may be nil
	log     *slog.Logger

	mu      sync.Mutex
	readers map[*reader]struct{}
}

type reader struct {
	client Client
	began  int64 // bytes that had been replaced
	most   int64
	end    func()
	ended  bool
}

// WholeState is the argument of Hold for a reader that has a View.
const WholeState = math.MaxInt64

// Hold records that a client keeps at most that many bytes of the current state, until release is called. If the member needs the
// memory, it calls end, perhaps several times, but never after release. end must not block, and must not call release.
func (f *Frontend) Hold(c Client, most int64, end func()) (release func()) {
	o := &f.OldStates
	r := &reader{client: c, began: o.replaced(), most: most, end: end}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.readers[r] = struct{}{}
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		delete(o.readers, r)
	}
}

// replaced returns how many bytes the member's state has replaced, or -1 if the member has none to serve.
func (o *OldStates) replaced() int64 {
	v, _, _, _ := o.backend.ViewNow(op.ReadOptions{Level: op.Eventual})
	if v == nil {
		return -1
	}
	replaced := v.ReplacedSize()
	return replaced
}

// shed ends the readers that count for the most, if all together exceed the limit. The others get another chance at the next
// measurement. Ending only one each time would be too slow for thousands.
func (o *OldStates) shed() {
	replaced := o.replaced()
	since := func(r *reader) int64 {
		if replaced < r.began { // a snapshot replaces the whole state
			return WholeState
		}
		return replaced - r.began
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	var sum, oldest, largest int64
	for r := range o.readers {
		bytes := min(since(r), r.most)
		sum += min(bytes, o.Limit+1) // so that it can't overflow
		oldest = max(oldest, since(r))
		largest = max(largest, bytes)
	}
	if min(sum, oldest) <= o.Limit { // readers share what they keep
		return
	}
	var ended []*reader
	for r := range o.readers {
		if min(since(r), r.most) <= largest/2 {
			continue
		}
		r.end()
		if !r.ended {
			ended = append(ended, r)
		}
		r.ended = true
	}
	if len(ended) > 0 {
		o.log.Warn("ended slow exports, backups or reads, because memory is short and the data has changed much since they began; "+
			"repeat them over a faster link, or add memory", "count", len(ended), "client", ended[0].client.Value(), "limit", phrase.Mebibytes(o.Limit))
	}
}
