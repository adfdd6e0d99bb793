package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"
)

const greedyID = "beside a greedy client"

// greedyConns limits the connections of each kind that the greedy client keeps open.
const greedyConns = 3000

// greedy measures one client alone, while another one opens connections, polls, sessions and large bodies as fast as it can,
// and while that one holds them.
func (b *bench) greedy() (err error) {
	for _, name := range b.among("") {
		err = errors.Join(err, b.besideGreedy(name))
	}
	return err
}

func (b *bench) besideGreedy(name string) error {
	s, err := b.start(name, 1)
	if err != nil {
		return err
	}
	defer b.stop(s)
	if err := b.warm(s, oneWriter); err != nil {
		return err
	}
	self, _ := os.Executable()
	other := exec.Command("nice", "-n19", self, "-child", "greedy", "-listen", s.system.(*service).addr) // in place of another machine
	opened, _ := other.StdoutPipe()
	long := 4 * b.took // as long as a member takes to admit the greedy client's connections
	add := func(when string, r result) {
		if err = errors.Join(err, r.err()); r.ops > 0 {
			b.report.add("p99 of set 1x1, "+when, "ms", name, millis(r.quantile(.99)))
		}
	}
	add("alone", s.drive(oneWriter, long))
	add("while a greedy client connects", s.connect(oneWriter, func(load func(time.Duration) result) result {
		if err := other.Start(); err != nil {
			return result{errors: 1, example: err}
		}
		return load(long)
	}))
	if other.Process == nil {
		return err
	}
	defer other.Wait()
	defer other.Process.Kill()
	opened.Read(make([]byte, 1))
	add("while it holds all it got", s.drive(oneWriter, long))
	return err
}

// beGreedy prints a line when it has opened everything.
func beGreedy(addr string) error {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	var wg sync.WaitGroup
	for _, request := range []string{
		"",
		"GET /v1/watch/quiet?wait=1m HTTP/1.1\r\nHost: localhost\r\n\r\n",
		"POST /v1/sessions HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}",
		"PUT /v1/nodes/large HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000\r\n\r\n" + strings.Repeat("x", 999_999),
	} {
		wg.Go(func() { grab(ctx, addr, request) })
	}
	wg.Wait()
	fmt.Println()
	<-ctx.Done()
	return nil
}

// grab sends a request on one new connection after the other, and reads no responses.
func grab(ctx context.Context, addr, request string) {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 2, 1)}}
	for range greedyConns {
		c, err := d.DialContext(ctx, "tcp", addr)
		if err != nil {
			return
		}
		context.AfterFunc(ctx, func() { c.Close() })
		io.WriteString(c, request)
	}
}
