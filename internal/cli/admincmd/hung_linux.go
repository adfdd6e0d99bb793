package admincmd

import (
	"context"
	"errors"
	"net"
	"os"
	"syscall"
	"time"
)

// endProcessAt ends the process that listens at a Unix socket: with SIGTERM, and with SIGQUIT if it still runs after grace.
//
// SIGKILL wouldn't work: the member is the first process of its container, which gets only the signals that it handles from the
// others there. Go's runtime handles SIGQUIT even in a deadlock, and writes the stacks to the log before it exits.
func endProcessAt(ctx context.Context, socket string, grace time.Duration) error {
	pid, err := listeningProcess(socket)
	if err != nil {
		return err
	}
	p, err := os.FindProcess(pid)
	if err != nil {
		return err
	}
	defer p.Release()
	if err := errors.Join(p.Signal(syscall.SIGTERM), p.Signal(syscall.SIGCONT)); err != nil { // it may have been suspended
		return ignoreEnded(err)
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(grace): // if the member exits, its container ends, and this command with it
		return ignoreEnded(p.Signal(syscall.SIGQUIT))
	}
}

func ignoreEnded(err error) error {
	if errors.Is(err, os.ErrProcessDone) {
		return nil
	}
	return err
}

// listeningProcess needs no response: the kernel accepts the connection, and names the process.
func listeningProcess(socket string) (pid int, err error) {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: socket})
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	f, err := conn.File()
	if err != nil {
		return 0, err
	}
	defer f.Close()
	peer, err := syscall.GetsockoptUcred(int(f.Fd()), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
	if err != nil {
		return 0, err
	}
	if peer.Pid == 0 {
		return 0, errors.New("its process is in another container")
	}
	return int(peer.Pid), nil
}
