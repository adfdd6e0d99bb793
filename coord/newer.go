package coord

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// newerValues has the values for the events that come without data, by path. Members keep no old
// values, so they send none for a node that has changed again. If they sent the newer value with
// each such event instead, a slow watcher of a large node would never catch up.
//
// A value stays until the watch has reached it, so that no later event shows an older one.
type newerValues map[string]newerValue

// newerValue is a node's data in the state at a zxid.
type newerValue struct {
	at      Zxid
	exists  bool // and the caller may read it
	data    []byte
	mzxid   Zxid
	version int32
}

func lacksData(ev frame.Event) bool { return !ev.HasData && ev.Type != op.Deleted }

// collect finds the values for an item of s. It reads only the nodes whose last event has none.
func (v newerValues) collect(ctx context.Context, s *subscription, it item) error {
	if len(v) == 0 && !slices.ContainsFunc(it.events, lacksData) {
		return nil
	}
	var missing []string
	seen := map[string]bool{}
	for _, ev := range slices.Backward(it.events) {
		switch {
		case seen[ev.Path] || v[ev.Path].at >= ev.Zxid:
		case lacksData(ev):
			missing = append(missing, ev.Path)
		default:
			v[ev.Path] = newerValue{ev.Zxid, ev.HasData, ev.Data, ev.Zxid, ev.Version}
		}
		seen[ev.Path] = true
	}

	// One round trip for each node would be too slow for a watch that catches up.
	const parallel = 64
	for paths := range slices.Chunk(missing, parallel) {
		values, errs := make([]newerValue, len(paths)), make([]error, len(paths))
		var reads sync.WaitGroup
		for i, path := range paths {
			reads.Go(func() { values[i], errs[i] = tree{s.e}.readNewer(ctx, path, it.pos) })
		}
		reads.Wait()
		if err := cmp.Or(s.clusterChange(), cmp.Or(errs...)); err != nil {
			return err
		}
		for i, path := range paths {
			v[path] = values[i]
		}
	}
	return nil
}

func (t tree) readNewer(ctx context.Context, path string, atLeast Zxid) (newerValue, error) {
	var info ReadInfo
	n, err := t.Get(ctx, path, Eventual(), AtLeast(atLeast), Info(&info))
	if e, ok := errors.AsType[*Error](err); ok && e.Outcome == Decided && (e.Code == op.NoNode || e.Code == op.Denied) {
		return newerValue{at: e.Zxid}, nil
	}
	if err != nil {
		return newerValue{}, err
	}
	return newerValue{info.Zxid, true, n.Data, n.Stat.Mzxid, n.Stat.Version}, nil
}

// clusterChange returns the error of s if a read may have been answered by another cluster.
func (s *subscription) clusterChange() error {
	s.e.mu.Lock()
	defer s.e.mu.Unlock()
	if errors.Is(s.err, ErrClusterChanged) {
		return s.err
	}
	return nil
}

// fill gives an event the newest value that is known of its node.
func (v newerValues) fill(ev *Event) {
	if n := v[ev.Path]; n.exists && ev.Type != Deleted {
		ev.Data, ev.HasData = slices.Clone(n.data), true
		ev.Newer = n.mzxid > ev.Zxid || n.version != ev.Version
	}
}

// forget drops the values that the events after pos don't need.
func (v newerValues) forget(pos Zxid) {
	maps.DeleteFunc(v, func(_ string, n newerValue) bool { return n.at <= pos })
}
