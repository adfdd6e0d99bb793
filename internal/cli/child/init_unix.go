//go:build unix && !linux

package child

import "os/exec"

func startOwn(c *exec.Cmd) error { return c.Start() }

func waitOwn(c *exec.Cmd) { c.Wait() }

// Init does nothing, because this process is process 1 only in Linux containers.
func Init() {}
