//go:build !linux

package vfs

func (osFile) Uncache() {}

// UncacheMapping does nothing on this system.
func UncacheMapping(_, _ uintptr, _ int64) {}
