//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/coord-kv/coord/test/testenv"
)

// The program starts itself twice more. These variables tell it what for.
const (
	envPrograms = "TORTURE_PROGRAMS" // for the run in the sandbox: the directory with the binaries
	envDisk     = "TORTURE_DISK"     // for a disk: where to mount it
)

func currentProgram() string { return filepath.Join(os.Getenv(envPrograms), "coord") }
func oldProgram() string     { return filepath.Join(os.Getenv(envPrograms), "coord-old") }

// buildAndIsolate builds the binaries, and then runs this program as the first process of new namespaces for processes, mounts
// and the network. However that process ends, the kernel ends all others, and removes the mounts, loop devices and interfaces.
func buildAndIsolate(asked []fault) (int, error) {
	if os.Geteuid() != 0 {
		return 0, skip("the torture test needs root, for namespaces and mounts")
	}
	for _, name := range []string{"ip", "nsenter"} {
		if _, err := exec.LookPath(name); err != nil {
			return 0, skip("the torture test needs the program " + name)
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	dir, err := os.MkdirTemp("", "coord-torture")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	os.Setenv(envPrograms, dir)
	if err := build(ctx, slices.ContainsFunc(asked, func(f fault) bool { return f.needs == oldRelease })); err != nil {
		return 0, err
	}

	runtime.LockOSThread() // Pdeathsig is sent when this thread ends
	cmd := exec.CommandContext(ctx, "/proc/self/exe", os.Args[1:]...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), envPrograms + "=" + dir} // no proxies, and no options for coord
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNET, Unshareflags: syscall.CLONE_NEWNS, // which makes all mounts private
		Setpgid: true, Pdeathsig: syscall.SIGKILL,
	}
	if err := cmd.Start(); err != nil && ctx.Err() == nil {
		return 0, skip("couldn't create namespaces: " + err.Error())
	}
	if err := cmd.Wait(); ctx.Err() != nil {
		return 0, errors.New("interrupted; the report has the rounds that were complete")
	} else if !cmd.ProcessState.Exited() {
		return 0, err
	}
	if crash, _ := os.ReadFile(crashFile()); len(crash) > 0 {
		fmt.Println("FAILED: a client or the test itself has panicked; see above")
		return exitViolation, nil
	}
	return cmd.ProcessState.ExitCode(), nil
}

// crashFile gets what the run prints if it panics. Nothing can recover a panic in a goroutine of the Go client.
func crashFile() string { return filepath.Join(os.Getenv(envPrograms), "crash") }

// build builds this checkout, and the last release if it is wanted and the checkout has it.
func build(ctx context.Context, old bool) error {
	list, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "github.com/coord-kv/coord").Output()
	if err != nil {
		return fmt.Errorf("couldn't find coord's source; run this in test/torture, with go in PATH: %w", err)
	}
	root := strings.TrimSpace(string(list))
	if *program == "" {
		fmt.Println("building coord")
		err = command(exec.CommandContext(ctx, "go", "build", "-C", root, "-buildvcs=false", "-o", currentProgram(), "./cmd/coord"))
	} else if *program, err = exec.LookPath(*program); err == nil {
		*program, _ = filepath.Abs(*program)
		err = os.Symlink(*program, currentProgram())
	}
	if err != nil || !old {
		return err
	}
	fmt.Println("building release", testenv.LastRelease)
	if err := testenv.BuildRelease(ctx, root, testenv.LastRelease, oldProgram()); !errors.Is(err, testenv.ErrNoCommit) {
		return err
	}
	return nil
}

func command(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(cmd.Args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}

func sh(line string) error { return command(exec.Command("sh", "-ec", line)) }

// scratch is a file system in memory that only the sandbox sees. ip keeps its namespaces there too.
const scratch = "/run"

// The clients run in the sandbox's own network namespace, which has the switch. There is no route to anywhere else.
const clientsIP = "10.77.0.100"

// layOutNetwork connects a namespace for each member, and one for a spare machine.
func layOutNetwork() error {
	if err := syscall.Mount("torture", scratch, "tmpfs", 0, "mode=700"); err != nil {
		return skip("couldn't mount a file system: " + err.Error())
	}
	script := "ip link set lo up; ip link add switch type bridge; ip addr add " + clientsIP + "/24 dev switch; ip link set switch up"
	for n := 1; n <= *voters+1; n++ {
		m := newMachine(n)
		script += fmt.Sprintf(`
			ip netns add %[1]s; ip link add %[1]s type veth peer name eth0 netns %[1]s; ip link set %[1]s master switch up
			nsenter %[2]s sh -ec 'ip link set lo up; ip addr add %[3]s/24 dev eth0; ip link set eth0 address %[4]s up'`,
			m.Name, m.namespace(), m.IP, station(byte(n)))
	}
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		return skip("couldn't create the network: " + string(bytes.TrimSpace(out)))
	}
	return nil
}
