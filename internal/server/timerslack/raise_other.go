//go:build !linux

package timerslack

// Raise does nothing and returns false. Only Linux has this setting.
func Raise() bool { return false }
