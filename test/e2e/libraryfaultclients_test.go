package e2e

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/counter"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// startLibrary starts one process with all roles. It is killed when ctx ends.
func (m *mixedRun) startLibrary(ctx context.Context, l language) {
	d := startDriver(m.t, l, m.variables())
	context.AfterFunc(ctx, func() { d.cmd.Process.Kill() })

	client := d.client(named{"session_ttl": shortestTTL})
	for _, verb := range []string{"lock", "elect", "work"} {
		m.running.Go(func() {
			for ctx.Err() == nil && !m.t.Failed() {
				call := client.begin(verb, m.name, aBlock)
				r := call.next()
				for ; r.Kind == "block"; r = call.next() {
					m.use(m.libraryGrant(ctx, clientRole{l.name, verb}, client, r))
					r.try("end")
				}
				m.succeeded(ctx, r)
			}
		})
	}

	producer := d.client(named{"endpoints": m.lossyRelays()})
	push := func() string {
		r := producer.try("push", m.name, "job")
		if !m.succeeded(ctx, r) {
			return ""
		}
		return r.Value.(string)
	}
	add := func() int64 {
		r := producer.try("request", "POST", "/v1/counters/shared", named{"query": dict{"add": 1}})
		m.succeeded(ctx, r)
		return r.number("value")
	}
	m.produce(ctx, l.name, push, add)
}

// succeeded fails the test at an error that the faults don't explain.
func (m *mixedRun) succeeded(ctx context.Context, r reply) bool {
	explained := r.text("class") == "GrantLostError" || r.text("class") == "OutcomeUnknownError" || r.text("code") == "stale_token"
	if r.Kind != "result" && !explained && ctx.Err() == nil {
		m.t.Errorf("%v; want a result, a lost grant or an unknown outcome", r)
	}
	return r.Kind == "result"
}

func (m *mixedRun) libraryGrant(ctx context.Context, role clientRole, client, grant reply) mixedGrant {
	g := mixedGrant{role: role, token: op.Zxid(grant.number("token")), item: grant.text("id")}
	g.valid = func() bool { return m.succeeded(ctx, grant.try("check")) }

	g.write = func() op.Zxid {
		r := client.try("create", m.dir+"/n-", "", named{"sequence": true, "fence": grant})
		m.succeeded(ctx, r)
		created, _, _ := strings.Cut(r.text("etag"), ".")
		zxid, _ := strconv.ParseUint(created, 10, 64)
		return op.Zxid(zxid)
	}

	g.pause = func(hold *check.Hold) {
		checked := grant.begin("pause")
		for ctx.Err() == nil && (!m.hasSuccessor(hold) || !grant.driver.paused()) {
			time.Sleep(50 * time.Millisecond) // polls other processes
		}

		before := time.Now()
		grant.driver.resume()
		if m.succeeded(ctx, checked.next()) {
			hold.Until = before
		}
	}
	return g
}

func (m *mixedRun) hasSuccessor(of *check.Hold) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(m.contract.Holds, func(h *check.Hold) bool { return h.Thing == of.Thing && h.Token > of.Token })
}

// startGo starts the same roles with the Go client. Other tests check its errors.
func (m *mixedRun) startGo(ctx context.Context) {
	client := orPanic(coord.New(coord.WithEndpoints(urlsOf(m.members...)...), coord.WithTLS(clientConfig(m.certs)), coord.WithToken(m.token)))
	m.t.Cleanup(func() { client.Close() })

	keeper := client.Keeper(nil, coord.TTL(shortestTTL*time.Second))
	for _, verb := range []string{"lock", "elect", "work"} {
		m.running.Go(func() {
			for ctx.Err() == nil {
				keeper.Run(ctx, func(ctx context.Context, s *coord.Session, _ func()) (err error) {
					for err == nil {
						err = m.holdInGo(ctx, s, verb)
					}
					return err
				})
			}
		})
	}

	push := func() string {
		id, _ := queue.New(client, m.name).Push(ctx, []byte("job"))
		return id
	}
	add := func() int64 {
		sum, _ := counter.New(client, m.name).Add(ctx, 1)
		return sum
	}
	m.produce(ctx, "go", push, add)
}

func (m *mixedRun) holdInGo(ctx context.Context, s *coord.Session, verb string) error {
	use := func(held context.Context, token coord.Token, item string) error {
		g := mixedGrant{role: clientRole{"go", verb}, token: token.Zxid, item: item}
		g.valid = func() bool { return held.Err() == nil && time.Now().Before(s.ValidUntil()) }
		g.write = func() op.Zxid {
			node, err := s.Create(ctx, m.dir+"/n-", nil, coord.Sequence(), coord.Fenced(token))
			if err != nil {
				return 0
			}
			return node.Stat.Czxid
		}
		m.use(g)
		return nil
	}

	switch verb {
	case "lock":
		return lock.New(s, m.name).Do(ctx, func(held context.Context, token coord.Token) error { return use(held, token, "") })
	case "elect":
		return election.New(s, m.name).Run(ctx, func(held context.Context, term *election.Term) error { return use(held, term.Token(), "") })
	}
	return queue.New(s, m.name).Do(ctx, func(held context.Context, item *queue.Item) error {
		return use(held, coord.Token{Zxid: item.Token}, item.ID)
	})
}
