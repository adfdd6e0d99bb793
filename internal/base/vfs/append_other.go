//go:build !linux

package vfs

// Appending returns f. Only Linux has a faster way to append.
func Appending(f File, end int64) File { return f }
