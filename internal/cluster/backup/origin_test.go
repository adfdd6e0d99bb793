package backup

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/op"
)

type restoredSource struct{ source }

func (restoredSource) View(context.Context, op.ReadOptions) (*fsm.View, op.ReadInfo, error) {
	m := sample()
	m.Rebase(1 << 32)
	return m.View(), op.ReadInfo{}, nil
}

func TestBackupsOfAnEarlierCluster(t *testing.T) {
	for what, c := range map[string]struct {
		source Source
		member string        // that wrote the other backup
		at     time.Duration // after the first backup of this cluster
		warns  bool
	}{
		"created empty":   {source{}, "db-1", -time.Hour, true},
		"restored":        {restoredSource{}, "db-1", -time.Hour, false},
		"another member":  {source{}, "db", -time.Hour, false},
		"a later cluster": {source{}, "db-1", time.Minute, false},
	} {
		log, status := slog.New(slog.DiscardHandler), c.source.Status()
		s := &Schedule{Source: c.source, Dir: t.TempDir(), Every: time.Hour, Keep: 7, Log: log, Conditions: condition.NewList(log)}
		other := filepath.Join(s.Dir, fileName(op.Status{Name: c.member, Cluster: 8}, noon.Add(c.at)))
		must(Save(other, writeSample))
		for _, now := range []time.Time{noon, noon.Add(time.Hour)} {
			must(0, s.step(t.Context(), status, now))
			got := s.Conditions.Current()
			if (len(got) > 0) != c.warns || (c.warns && !strings.Contains(got[0].Cause, other)) {
				t.Errorf("%s: the conditions are %+v", what, got)
			}
		}
		must(0, os.Remove(other))
		must(0, s.step(t.Context(), status, noon.Add(time.Hour)))
		if got := s.Conditions.Current(); len(got) > 0 {
			t.Errorf("%s, after the file is gone: the conditions are %+v", what, got)
		}
	}
}
