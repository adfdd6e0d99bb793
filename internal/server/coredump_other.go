//go:build !linux

package server

func enforceCoreLimit() error { return nil }
