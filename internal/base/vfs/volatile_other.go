//go:build !linux

package vfs

// Volatile returns "", because only Linux keeps ordinary directories in memory or in a container.
func Volatile(string) string { return "" }
