package server

import (
	"log/slog"
	"net"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/storage"
)

// A start waits for the directory of a process that is ending, but not for ever.
func TestAwaitDirectory(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		lock, err := vfs.OS().Lock(filepath.Join(dir, "LOCK"))
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		awaitDirectory(t.Context(), dir, slog.New(slog.DiscardHandler))
		if waited := time.Since(began); waited != lockPatience {
			t.Errorf("awaitDirectory waited %v of virtual time for a running process, want %v", waited, lockPatience)
		}
		time.AfterFunc(time.Second, func() { lock.Close() })
		awaitDirectory(t.Context(), dir, slog.New(slog.DiscardHandler))
		if storage.InUse(dir) {
			t.Error("awaitDirectory returned before the other process had released the directory")
		}
	})
}

func TestListenPatiently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		_, err = listenPatiently(old.Addr().String())
		old.Close()
		if waited := time.Since(began); err == nil || waited < portPatience {
			t.Errorf("listenPatiently at a port in use = %v after %v of virtual time, want an error after %v", err, waited, portPatience)
		}
	})
}
