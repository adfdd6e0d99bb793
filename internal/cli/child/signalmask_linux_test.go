package child

import (
	"os/exec"
	"syscall"
	"testing"
)

func TestSignalMaskWhileProcessIsReaped(t *testing.T) {
	for round := range 300 {
		shell := exec.Command("sh", "-c", "trap '' HUP; kill -STOP $$")
		if err := shell.Start(); err != nil {
			t.Fatal(err)
		}
		pid := shell.Process.Pid
		syscall.Wait4(pid, nil, syscall.WUNTRACED, nil)

		go func() {
			shell.Process.Kill()
			shell.Wait()
		}()
		for ignored, known := signalMask(pid, "SigIgn"); known; ignored, known = signalMask(pid, "SigIgn") {
			if !ignored.has(syscall.SIGHUP) {
				t.Fatalf("round %d: the ignored signals are %x, want SIGHUP among them", round, ignored)
			}
		}
	}
}
