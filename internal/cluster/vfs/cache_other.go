//go:build !linux

package vfs

func (osFile) Uncache() {}

// ReleaseMapping does nothing on this system.
func ReleaseMapping(uintptr, int64) {}

// UncacheMapping does nothing on this system.
func UncacheMapping(_, _ uintptr, _ int64) {}
