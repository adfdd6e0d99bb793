package coord

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/protocol/errcode"
)

const livePath = "/livez"

var errNoOtherMember = errors.New("no other member has responded")

// sendHedged is send for a client's only endpoint, and a request that two members may get. If the
// response is late, it sends the request again, on a connection on which another member has
// responded. The first attempt goes on, because its member may only be slow.
func (c *config) sendHedged(ctx context.Context, e endpoint.Endpoint, r *Request) (*Answer, error) {
	first := c.poolFor(ctx, e)
	attempts := 2
	if !c.pools.state(first).proven { // its member is unknown, so the second attempt may get the same
		attempts++
	}
	delay := redialDelay
	if !c.reached.Load() { // the first request also waits for DNS and a handshake
		delay *= 2
	}

	silence, heard := context.WithCancel(ctx)
	defer heard()
	var twice atomic.Bool
	trace := &httptrace.ClientTrace{GotFirstResponseByte: heard}
	late := make(chan *pool, attempts) // of the newest attempt, once its response is late
	late <- first

	try := func(ctx context.Context, i int) (*Answer, error) {
		ctx = httptrace.WithClientTrace(ctx, trace)
		if i == 0 {
			defer heard()
			return c.send(ctx, e, r)
		}

		var next *pool
		select {
		case p := <-late:
			next = c.betterPool(silence, p)
		case <-silence.Done():
		}
		if next == nil {
			return nil, errNoOtherMember
		}

		twice.Store(true)
		time.AfterFunc(redialDelay, func() { late <- next })
		return c.send(context.WithValue(ctx, poolKey{}, next), e, r)
	}

	var result attempt[*Answer]
	for a := range race(ctx, attempts, delay, try, func(*Answer) {}) {
		result = a
		// A limit on concurrent requests may refuse the copy because of the first attempt.
		refused := fromMember(a.err) && errcode.Of(codeOf(a.err)).Retry != errcode.Later
		if a.err == nil || a.i == 0 || refused {
			break
		}
	}

	if twice.Load() {
		return result.got, markSentTwice(r, result.err)
	}
	return result.got, result.err
}

// betterPool replaces a silent pool by one that leads to another member or address. It returns nil
// if it finds none. Concurrent requests share one search.
func (c *config) betterPool(ctx context.Context, silent *pool) *pool {
	select {
	case c.pools.probing <- struct{}{}:
		defer func() { <-c.pools.probing }()
	case <-ctx.Done():
		return nil
	}

	// A member that is slow or cut off answers probes too.
	before := c.pools.state(silent)
	differs := func(p *pool) bool {
		now := c.pools.state(p)
		return now.proven && (now.member == "" || now.member != before.member || now.addr != before.addr)
	}
	if p := c.poolFor(ctx, silent.at); p != silent && differs(p) {
		return p
	}

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var probes sync.WaitGroup
	var found atomic.Pointer[pool]
	for previous := silent; ctx.Err() == nil && c.pools.probes.take(0); {
		c.finder.avoid(c.pools.state(previous).addr)
		p := c.newPool(silent.at)
		previous = p
		probes.Go(func() {
			if p.probe(ctx, &c.pools) && differs(p) && found.CompareAndSwap(nil, p) {
				stop()
				return
			}
			c.pools.drop(p)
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
	resp, err := p.getLive(ctx)
	if err != nil {
		return false
	}
	defer resp.Body.Close()

	all.responded(p, resp)
	_, err = io.Copy(io.Discard, io.LimitReader(resp.Body, maxMessage))
	return err == nil && resp.StatusCode < 500
}

// getLive requests livePath, without a token or password.
func (p *pool) getLive(ctx context.Context) (*http.Response, error) {
	req, err := http.NewRequestWithContext(context.WithValue(ctx, poolKey{}, p), http.MethodGet, p.at.URL()+livePath, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("User-Agent", clientName)
	return p.client.Do(req)
}
