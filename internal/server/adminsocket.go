package server

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"

	"github.com/coord-kv/coord/internal/cluster/storage"
)

// maxSocketPath is the length of a Unix socket's path that all systems support.
const maxSocketPath = 103

// listenAdmin opens the administration socket of a data directory. The caller must hold the directory's lock, because a
// socket that is there already is taken to be left by a killed process. Closing the listener removes the socket.
func listenAdmin(dir string) (net.Listener, error) {
	path := filepath.Join(dir, storage.AdminSocket)
	if len(path) > maxSocketPath {
		return nil, fmt.Errorf("%s is longer than the %d bytes of a socket's path: use a shorter data-dir", path, maxSocketPath)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	ln, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	// Until this call, the directory protects the socket: only those who can read all data can enter it.
	if err := os.Chmod(path, 0o600); err != nil {
		ln.Close()
		return nil, err
	}
	return ln, nil
}
