package member

import (
	"context"
	"io"
	"strings"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/backup"
	"github.com/coord-kv/coord/internal/cluster/storage"
)

// WriteBackup writes a backup of a state that View has just returned.
func (m *Member) WriteBackup(w io.Writer, v *fsm.View) error {
	_, err := backup.Write(w, v, m.Status().Cluster, time.Now())
	return err
}

// awaitOldCluster delays the first start after a restore while a listed member runs in another cluster. Otherwise both
// clusters could serve clients, and grant the same lock.
func (m *Member) awaitOldCluster(ctx context.Context) error {
	if m.recovered.Checkpoint == nil || m.store.LastIndex() != storage.RestoredIndex {
		return nil
	}
	defer m.oldCluster.Store(nil)
	for {
		names := strings.Join(m.network.InOtherCluster(ctx, *m.intro.Load(), m.cfg.Members), ", ")
		if names == "" {
			return ctx.Err()
		}
		if before := m.oldCluster.Swap(&names); before == nil || *before != names {
			m.log.Warn("the restored member waits for members of another cluster: stop them, and empty their directories", "members", names)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(200 * time.Millisecond):
		}
	}
}
