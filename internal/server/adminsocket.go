package server

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"

	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/storage"
)

// maxSocketPath is the length of a Unix socket's path that all systems support.
const maxSocketPath = 103

// adminSocket is the listener of the administration socket. It outlasts the socket's file, which another program may delete.
//
// Close leaves the file alone, because a disk that hangs must not hold up the front ends. Call remove afterwards.
type adminSocket struct {
	path string
	pin  vfs.Pin // only for restore and remove, which one goroutine calls

	mu     sync.Mutex
	ln     *net.UnixListener
	closed bool
}

// listenAdmin opens the administration socket of a data directory. The caller must hold the directory's lock, because a
// socket that is there already is taken to be left by a killed process.
func listenAdmin(dir string) (*adminSocket, error) {
	a := &adminSocket{path: filepath.Join(dir, storage.AdminSocket)}
	if len(a.path) > maxSocketPath {
		return nil, fmt.Errorf("%s is longer than the %d bytes of a socket's path: use a shorter data-dir", a.path, maxSocketPath)
	}
	if err := a.create(); err != nil {
		return nil, err
	}
	return a, nil
}

func (a *adminSocket) create() error {
	if err := os.Remove(a.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	ln, err := net.ListenUnix("unix", &net.UnixAddr{Name: a.path, Net: "unix"})
	if err != nil {
		return err
	}
	// Until this call, the directory protects the socket: only those who can read all data can enter it.
	if err := os.Chmod(a.path, 0o600); err != nil {
		ln.Close()
		return err
	}
	ln.SetUnlinkOnClose(false)
	a.pin = vfs.NewPin(vfs.OS(), a.path)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ln != nil {
		a.ln.Close() // its connections stay open
	}
	a.ln = ln
	if a.closed {
		return ln.Close()
	}
	return nil
}

// restore creates the socket again if its file is gone. If the directory isn't the member's own at the moment, it only returns an
// error, and the path that the socket has now, if that is known.
func (a *adminSocket) restore(m checkedMember) (movedTo string, err error) {
	if !a.pin.Moved() {
		return "", nil
	}
	_ = m.RepairFiles() // creates a deleted directory again, and updates its conditions itself
	inPlace, dir := m.Whereabouts()
	if inPlace {
		return "", a.create()
	}
	if dir != "" {
		movedTo = filepath.Join(dir, storage.AdminSocket)
	}
	return movedTo, errors.New("the directory was moved or replaced")
}

// remove deletes the socket's file, unless the path leads to that of another member by now. a may be nil.
func (a *adminSocket) remove() {
	if a != nil && !a.pin.Moved() {
		_ = os.Remove(a.path) // the next start replaces it
	}
}

func (a *adminSocket) current() *net.UnixListener {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.ln
}

// Accept leaves the send buffer small. A larger one makes a backup a tenth faster, but Linux wakes the writer only when three quarters
// of it are free, so a slow reader would run into write-timeout.
func (a *adminSocket) Accept() (net.Conn, error) {
	for {
		ln := a.current()
		if conn, err := ln.Accept(); err == nil || a.current() == ln {
			return conn, err
		}
	}
}

func (a *adminSocket) Addr() net.Addr { return a.current().Addr() }

func (a *adminSocket) Close() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closed = true
	return a.ln.Close()
}
