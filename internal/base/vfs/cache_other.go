//go:build !linux

package vfs

func (osFile) Uncache() {}

func (osFile) StartWriteback() {}

// Prefetch does nothing on this system.
func Prefetch([]byte) {}

// ReleaseMapping does nothing on this system.
func ReleaseMapping(uintptr, int64) {}

// UncacheMapping does nothing on this system.
func UncacheMapping(_, _ uintptr, _ int64) {}
