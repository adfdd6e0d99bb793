package coord

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/protocol/support"
	"github.com/coord-kv/coord/op"
)

// With endpoints of two clusters, a lock would have a holder in each. So a client with a list
// compares their clusters before its first request. It keeps no ID, because a running client must
// follow a restore. docs/clients/failover.md has the rule, which the libraries follow too.

const (
	surveyTime   = time.Second            // how long a survey waits for a silent endpoint
	majorityTime = 100 * time.Millisecond // the same, once more than half of the list agrees
)

// comparison has the surveys of a Client, which all its calls and sessions share. There are at most
// two: the second one follows if no endpoint has responded to the first.
type comparison struct {
	mu     sync.Mutex
	latest *survey
}

// survey asks all endpoints for their clusters. It outlives the call that has started it, or a
// client whose calls are all shorter would never get a result.
type survey struct {
	cancel context.CancelFunc
	done   chan struct{}

	// Valid after done.
	conclusive bool
	mixed      string // names two endpoints of different clusters, if no majority decides
}

// surveyOptions describe the caller that starts a survey.
type surveyOptions struct {
	deadline time.Time // may be zero
	reached  bool      // it has got a response since the first survey, so another one is final
	overHTTP bool      // it can use the connection to the first endpoint
}

// compareClusters returns an error if the endpoints belong to different clusters, or ctx ends. It
// returns false if no endpoint has responded. The caller must then wait for a member with a request
// that has no effect, and call it again.
func (c *config) compareClusters(ctx context.Context, o surveyOptions) (compared bool, err error) {
	if c.comparison == nil {
		return true, nil
	}

	c.comparison.mu.Lock()
	s := c.comparison.latest
	if s == nil || (o.reached && !isOpen(s.done) && !s.conclusive) {
		s = c.startSurvey(o)
		c.comparison.latest = s
	}
	c.comparison.mu.Unlock()

	if isOpen(s.done) {
		select {
		case <-s.done:
		case <-ctx.Done():
			return false, interrupt("", false, context.Cause(ctx), nil)
		}
	}
	switch {
	case s.mixed != "":
		return false, &Error{Code: op.MixedClusters, Detail: s.mixed}
	case o.reached && !s.conclusive: // close has ended the survey
		return false, interrupt("", false, ErrClosed, nil)
	}
	return s.conclusive, nil
}

// close ends a survey in progress. c may be nil.
func (c *comparison) close() {
	if c == nil {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.latest != nil {
		c.latest.cancel()
		<-c.latest.done
	}
}

func (c *config) startSurvey(o surveyOptions) *survey {
	limit := surveyTime
	if !o.deadline.IsZero() { // the request needs time too
		limit = min(limit, max(time.Until(o.deadline)/2, majorityTime))
	}

	ctx, cancel := context.WithCancel(context.Background())
	s := &survey{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(s.done)
		defer cancel()
		ids := c.askForClusters(ctx, limit, o.overHTTP)
		s.conclusive = ctx.Err() == nil && (len(ids) > 0 || o.reached)
		if s.conclusive {
			s.mixed = c.applySurvey(ids)
		}
	}()
	return s
}

// clusterIDs has the IDs of the endpoints that have responded. It has "" for one that names none,
// as some proxies and members of release 0.11 do.
type clusterIDs map[endpoint.Endpoint]string

// majority returns the response of more than half of n endpoints, if there is one.
func (ids clusterIDs) majority(n int) (string, bool) {
	votes := map[string]int{}
	for _, id := range ids {
		votes[id]++
		if 2*votes[id] > n {
			return id, true
		}
	}
	return "", false
}

func (c *config) askForClusters(ctx context.Context, limit time.Duration, overHTTP bool) clusterIDs {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	list, ids := c.finder.configured, clusterIDs{}
	var mu sync.Mutex
	var hurry *time.Timer
	var all sync.WaitGroup
	for i, e := range list {
		all.Go(func() {
			id, responded := c.clusterAt(ctx, e, overHTTP && i == 0)
			if !responded {
				return
			}

			mu.Lock()
			defer mu.Unlock()
			ids[e] = id
			if _, agreed := ids.majority(len(list)); agreed && hurry == nil {
				hurry = time.AfterFunc(majorityTime, cancel)
			}
		})
	}
	all.Wait()
	if hurry != nil {
		hurry.Stop()
	}
	return ids
}

// clusterAt sends no token or password, because e may belong to another cluster. With keep, the
// connection stays for the next request.
func (c *config) clusterAt(ctx context.Context, e endpoint.Endpoint, keep bool) (id string, responded bool) {
	p := c.newPool(e)
	resp, err := p.getLive(ctx)
	if err != nil {
		c.pools.drop(p)
		return "", false
	}

	_, err = io.Copy(io.Discard, io.LimitReader(resp.Body, maxMessage))
	resp.Body.Close()
	if keep && err == nil {
		c.pools.adopt(p)
	} else {
		c.pools.drop(p)
	}
	// With 500 and above, a proxy says that its member hasn't responded.
	return resp.Header.Get(support.ClusterHeader), resp.StatusCode < 500
}

// applySurvey drops the endpoints that a majority contradicts. If IDs differ without a majority,
// it returns the text of the error.
func (c *config) applySurvey(ids clusterIDs) (mixed string) {
	list := c.finder.configured
	agreed, _ := ids.majority(len(list))
	reference := agreed
	var dropped, unheard []endpoint.Endpoint
	for _, e := range list {
		id, responded := ids[e]
		reference = cmp.Or(reference, id)
		switch {
		case !responded:
			unheard = append(unheard, e)
		case id == "" || id == reference:
		case agreed != "":
			dropped = append(dropped, e)
		default:
			other := list[slices.IndexFunc(list, func(e endpoint.Endpoint) bool { return ids[e] == reference })]
			return fmt.Sprintf("the endpoints belong to different clusters: %s to %s, and %s to %s", other, reference, e, id)
		}
	}

	c.finder.restrict(dropped, unheard)
	if len(dropped) > 0 {
		var urls []string
		for _, e := range dropped {
			urls = append(urls, e.String())
		}
		c.log.Error(support.DroppedEndpoints, "endpoints", strings.Join(urls, " "))
	}
	return ""
}

// compareOverHTTP is compareClusters before an HTTP request.
func (c *Client) compareOverHTTP(ctx context.Context) error {
	deadline, _ := ctx.Deadline()
	compared, err := c.cfg.compareClusters(ctx, surveyOptions{deadline: deadline, overHTTP: true})
	if compared || err != nil {
		return err
	}

	// Not livePath, which a proxy may drop.
	_, err = c.tryEndpoints(ctx, &Request{Method: http.MethodGet, Path: "/v1/whoami"}, hedgeDelay, c.cfg.send)
	if _, answered := err.(*Error); err != nil && (!answered || unavailable(err)) {
		return err
	}
	_, err = c.cfg.compareClusters(ctx, surveyOptions{deadline: deadline, reached: true})
	return err
}

// compareClusters is that of the config. An error ends the engine.
func (e *engine) compareClusters(reached bool) (compared bool) {
	e.mu.Lock()
	o := surveyOptions{deadline: e.joinBy, reached: reached}
	e.mu.Unlock()

	compared, err := e.cfg.compareClusters(e.life, o)
	if err != nil {
		e.fail(err)
	}
	return compared
}
