//go:build !linux

package vfs

func (Pin) inPlace() (size int64, ok bool) { return 0, false }
