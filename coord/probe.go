package coord

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
)

const livePath = "/livez"

var errNoOtherMember = errors.New("no other member has responded")

// sendHedged is send for a client's only endpoint, and a request that two members may get. If the
// response is late, it sends the request once more, on a connection on which another member has
// responded. The first attempt goes on, because its member may only be slow.
func (c *config) sendHedged(ctx context.Context, e endpoint.Endpoint, r *Request) (*Answer, error) {
	first := c.poolFor(ctx, e)
	member := c.pools.state(first).member
	delay := redialDelay
	if !c.reached.Load() { // the first request also waits for DNS and a handshake
		delay *= 2
	}

	silence, heard := context.WithCancel(ctx)
	defer heard()
	var twice atomic.Bool
	var reused atomic.Bool
	trace := &httptrace.ClientTrace{
		GotConn:              func(info httptrace.GotConnInfo) { reused.Store(info.Reused) },
		GotFirstResponseByte: heard,
	}

	try := func(ctx context.Context, i int) (*Answer, error) {
		if i == 0 {
			defer heard()
			return c.send(httptrace.WithClientTrace(ctx, trace), e, r)
		}
		next := c.betterPool(silence, first)
		if next == nil {
			return nil, errNoOtherMember
		}

		// The same member as before is only slow. But a new connection may have led the first attempt
		// to a dead one, so a few such requests are sent again.
		if c.pools.state(next).member == member && (reused.Load() || !c.pools.copies.take()) {
			return nil, errNoOtherMember
		}
		twice.Store(true)
		return c.send(context.WithValue(ctx, poolKey{}, next), e, r)
	}

	var result attempt[*Answer]
	for a := range race(ctx, 2, delay, try, func(*Answer) {}) {
		result = a
		if _, answered := a.err.(*Error); a.err == nil || a.i == 0 || answered {
			break
		}
	}

	// A refusal of one attempt says nothing about the effect of the other.
	if result.err != nil && twice.Load() && !r.harmless() {
		return nil, sentTwice{result.err}
	}
	return result.got, result.err
}

// sentTwice is the error of a write with another attempt that may have taken effect.
type sentTwice struct{ error }

// betterPool replaces a silent pool by one with a connection that works. It returns nil if it finds
// none. Concurrent requests share one search.
func (c *config) betterPool(ctx context.Context, silent *pool) *pool {
	select {
	case c.pools.probing <- struct{}{}:
		defer func() { <-c.pools.probing }()
	case <-ctx.Done():
		return nil
	}
	if p := c.poolFor(ctx, silent.at); p != silent && c.pools.state(p).proven {
		return p
	}

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var probes sync.WaitGroup
	var found atomic.Pointer[pool]
	for previous := silent; ctx.Err() == nil && c.pools.probes.take(); {
		c.finder.avoid(c.pools.state(previous).addr)
		p := c.newPool(silent.at)
		previous = p
		probes.Go(func() {
			if p.probe(ctx, &c.pools) && found.CompareAndSwap(nil, p) {
				stop()
				return
			}
			p.client.CloseIdleConnections()
		})
		_ = wakeup.Sleep(ctx, redialDelay) // the loop checks ctx
	}
	probes.Wait()

	p := found.Load()
	if p != nil {
		c.pools.adopt(p)
	}
	return p
}

// probe reports whether a request gets through. Any status below 500 counts, because a proxy may
// forward only a part of the API.
func (p *pool) probe(ctx context.Context, all *pools) bool {
	req, err := http.NewRequestWithContext(context.WithValue(ctx, poolKey{}, p), http.MethodGet, p.at.URL()+livePath, nil)
	if err != nil {
		return false
	}
	req.Header.Set("User-Agent", clientName)
	resp, err := p.client.Do(req)
	if err != nil {
		return false
	}
	defer resp.Body.Close()

	all.responded(p, resp)
	_, err = io.Copy(io.Discard, io.LimitReader(resp.Body, maxMessage))
	return err == nil && resp.StatusCode < 500
}
