package member

import (
	"io"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/cluster/backup"
)

// WriteBackup writes a backup of a state that View has just returned.
func (m *Member) WriteBackup(w io.Writer, v *fsm.View) error {
	_, err := backup.Write(w, v, m.Status().Cluster, time.Now())
	return err
}
