package main

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"
)

// language says how to run the load of one library.
type language struct {
	name, interpreter, file string
	library                 string // a pattern for its source, below clients
	clients                 string // the directory of all libraries; "" for that of this checkout
}

var languages = []language{
	{name: "Python", interpreter: "python3", file: "testdata/library.py", library: "python/coordkv"},
	{name: "asyncio", interpreter: "python3", file: "testdata/library_aio.py", library: "python/coordkv/aio*"},
	{name: "Node.js", interpreter: "node", file: "testdata/library.mjs", library: "node/src"},
}

// in returns the language with the libraries of another checkout, if they include this one.
func (l language) in(clients string) (_ language, ok bool) {
	l.clients = clients
	found, err := fs.Glob(os.DirFS(clients), l.library)
	return l, err == nil && len(found) > 0
}

// script is a process of such a load. It ends when its input is closed.
type script struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Reader

	callers int // its threads or tasks
}

// start runs the load. The leader is its first endpoint.
func (l language) start(s *server, mode string, count int) (*script, error) {
	endpoints := "http://" + s.service().addr
	for _, m := range s.members {
		if m != s.system {
			endpoints += ",http://" + m.(*service).addr
		}
	}

	return startScript(l.command(endpoints, mode, count), count)
}

func (l language) command(endpoints, mode string, count int) *exec.Cmd {
	clients := cmp.Or(l.clients, "../clients")
	cmd := exec.Command(l.interpreter, l.file, mode, strconv.Itoa(count))
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "COORD_") })
	cmd.Env = append(cmd.Env, "COORD_ENDPOINTS="+endpoints, "CLIENTS="+clients, "PYTHONPATH="+clients+"/python")
	return cmd
}

func startScript(cmd *exec.Cmd, callers int) (*script, error) {
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return &script{cmd, in, bufio.NewReader(out), callers}, cmd.Start()
}

// line returns the next line of the output.
func (p *script) line() (string, error) {
	defer p.deadline().Stop()
	text, err := p.out.ReadString('\n')
	if err != nil {
		return "", fmt.Errorf("%s has ended, or printed nothing for a minute: %w", p.cmd, err)
	}
	return strings.TrimSpace(text), nil
}

// wait returns an error unless the process exits with code 0.
func (p *script) wait() error {
	defer p.deadline().Stop()
	return p.cmd.Wait()
}

// stop lets the process close its client and report its errors.
func (p *script) stop() error {
	p.in.Close()
	return p.wait()
}

func (p *script) deadline() *time.Timer {
	return time.AfterFunc(time.Minute, func() { p.cmd.Process.Kill() })
}

// resident returns the resident memory in bytes.
func (p *script) resident() float64 {
	return 1024 * counter(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid), "VmRSS")
}
