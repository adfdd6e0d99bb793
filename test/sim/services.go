package sim

import (
	"fmt"
	"time"

	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// Some clients register instances of a service and change their status, and two others watch the service.
const service = "web"

// provide registers instances, in one session after the other.
func (c *client) provide() {
	c.inSessions(func(s *conn) { s.rounds(4, 500*time.Millisecond, s.register) })
}

// register registers one of three ids, for which other clients compete. It changes the status for a while. Then it
// deregisters the instance, or lets it end with the session.
func (s *conn) register() {
	r := discovery.New(s)
	x := discovery.Instance{Service: service, ID: fmt.Sprint(s.client.id % 3), Address: "10.0.0.1", Port: 80}
	_, err := r.Register(s.ctx, x, s.w.chance(50))
	s.expects(err, op.NodeExists, op.SessionExpired)
	if err != nil {
		return
	}
	s.w.count.Registered++
	for range s.w.rng.IntN(4) {
		s.sleep(s.w.between(0, 500*time.Millisecond))
		status := pick(s.w, []discovery.Status{discovery.Passing, discovery.Warning, discovery.Critical})
		_, err := r.SetStatus(s.ctx, service, x.ID, status, "", true)
		s.expects(err, op.NoNode, op.NotHolder, op.SessionExpired)
	}
	if s.w.chance(50) {
		s.expects(r.Deregister(s.ctx, service, x.ID, true), op.NoNode, op.NotHolder, op.SessionExpired)
	}
}

// discover watches the service, in one session after the other.
func (c *client) discover(q discovery.Query) {
	watcher := c.id
	c.inSessions(func(s *conn) {
		s.watchService(watcher, q)
		watcher += 1000
	})
}

func (s *conn) watchService(watcher int, q discovery.Query) {
	w := discovery.New(s).Watch(service, q)
	defer w.Close()
	var last *check.Listing
	for {
		list, at, err := w.Next(s.ctx)
		if last != nil && err != nil {
			last.Open = false
		}
		if err != nil {
			s.expects(err, op.SessionExpired)
			return
		}
		last = &check.Listing{
			Watcher: watcher, Group: op.Join(discovery.Dir, service), Passing: q.Passing, Zxid: at, Open: true,
		}
		for _, x := range list {
			last.Members = append(last.Members, x.ID+" "+x.Session.String())
		}
		s.w.history.Small.Listings = append(s.w.history.Small.Listings, last)
		s.w.count.Resolved++
	}
}
