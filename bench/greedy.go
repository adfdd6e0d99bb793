package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"
)

const greedyID = "beside a greedy client"

// greedyConns limits the connections of each kind that the greedy client keeps open.
const greedyConns = 3000

// greedy measures one client alone, and while another one opens connections, polls, sessions and large bodies as fast as it can.
func (b *bench) greedy() error {
	s, err := b.start("coord", 1)
	if err != nil {
		return err
	}
	defer s.stop()
	t := newTable(b.markdown, greedyID, "p50 alone", "beside it", "p99 alone", "beside it", "errors")
	defer t.flush()
	for _, w := range []workload{{"", "set 1x1", opSet, 1, 1, "", 1, goal{}, keys}, {"", "read 1x1", opGet, 1, 1, "", 1, goal{}, keys}} {
		alone, _ := drive(s.system, w, b.took)
		ctx, stop := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		for _, request := range []string{
			"",
			"GET /v1/watch/quiet?wait=1m HTTP/1.1\r\nHost: localhost\r\n\r\n",
			"POST /v1/sessions HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}",
			"PUT /v1/nodes/large HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000\r\n\r\n" + strings.Repeat("x", 999_999),
		} {
			wg.Go(func() { grab(ctx, s.system.(*service).addr, request) })
		}
		beside, _ := drive(s.system, w, b.took)
		stop()
		wg.Wait()
		t.row(w.id, short(alone.quantile(.5)), short(beside.quantile(.5)), short(alone.quantile(.99)), short(beside.quantile(.99)),
			fmt.Sprint(beside.errors))
		time.Sleep(time.Second) // the member closes the connections
	}
	return nil
}

// grab sends a request on one new connection after the other, and reads no answers.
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
