//go:build unix

package servecmd

// canServe reports whether this system can run a member in production.
func canServe() error { return nil }
