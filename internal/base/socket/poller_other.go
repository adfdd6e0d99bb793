//go:build !linux

package socket

import "syscall"

// Poller exists only on Linux. Elsewhere, an idle connection keeps its reader.
type Poller struct{}

// NewPoller returns nil.
func NewPoller() *Poller { return nil }

// Close does nothing.
func (*Poller) Close() {}

// Watch returns false.
func (*Poller) Watch(syscall.RawConn, Watcher) bool { return false }

// Forget does nothing.
func (*Poller) Forget(syscall.RawConn, Watcher) {}
