//go:build !linux

package vfs

import "os"

func (osFS) Remove(name string) error { return os.Remove(name) }
