package lab

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coord-kv/coord/internal/lab/check"
	"github.com/coord-kv/coord/internal/lab/cluster"
)

// Lab serves the page and its API, to this machine only. All its URLs are relative: to serve it below a path that ends in a
// slash, use http.StripPrefix. It starts no member and opens no port before the first run.
type Lab struct {
	// Pace is the time between two steps of a scenario. It may be changed before the first request.
	Pace time.Duration

	routes  http.Handler
	current atomic.Pointer[run]

	mu        sync.Mutex // held during each change
	closed    bool
	ports     []net.Listener // of the members; they stay the same for all runs, and don't change once there is a run
	accepting sync.WaitGroup
}

// New returns a lab.
func New() *Lab {
	l := &Lab{Pace: 1500 * time.Millisecond}
	l.routes = l.newRoutes()
	return l
}

// Close stops the lab's cluster.
func (l *Lab) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	for _, ln := range l.ports {
		ln.Close()
	}
	if r := l.current.Swap(nil); r != nil {
		r.close()
	}
	l.accepting.Wait()
}

// listen opens a port on loopback for each member, for curl and other clients.
func (l *Lab) listen() error {
	for _, name := range cluster.Names[len(l.ports):] {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		l.ports = append(l.ports, ln)
		l.accepting.Go(func() {
			for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
				if r := l.current.Load(); r != nil {
					r.cluster.Serve(name, conn)
				} else {
					conn.Close()
				}
			}
		})
	}
	return nil
}

// invalid is an error in a request.
type invalid struct{ error }

// find returns the element with this ID, in any case.
func find[T any](what, id string, list []T, idOf func(T) string) (none T, _ error) {
	var ids []string
	for _, x := range list {
		if strings.EqualFold(idOf(x), strings.TrimSpace(id)) {
			return x, nil
		}
		ids = append(ids, idOf(x))
	}
	return none, invalid{fmt.Errorf("there is no %s %q; use one of %s", what, id, strings.Join(ids, ", "))}
}

func findName(what, name string, names []string) (string, error) {
	return find(what, name, names, func(s string) string { return s })
}

func model(id string) (guarantee, error) {
	return find("level", id, models, func(g guarantee) string { return g.ID })
}

// Start asks for a new run, which replaces the current run.
type Start struct {
	Scenario string `json:"scenario"`
	Variant  string `json:"variant"` // default: the first
	Seed     uint32 `json:"seed"`
	Manual   bool   `json:"manual"` // only prepare the cluster
}

func (l *Lab) start(_ *http.Request, in Start) error {
	s, err := find("scenario", in.Scenario, scenarios, func(s *scenario) string { return s.ID })
	if err != nil {
		return err
	}
	v, err := find("variant", cmp.Or(in.Variant, s.Variants[0].ID), s.Variants, func(v variant) string { return v.ID })
	if err != nil {
		return err
	}
	if err := l.listen(); err != nil {
		return err
	}
	r, err := newRun(s, v, uint64(in.Seed))
	if err != nil {
		return err
	}
	if in.Manual {
		r.play(byHand, 0)
	} else {
		r.play(s.steps, l.Pace)
	}
	if old := l.current.Swap(r); old != nil {
		old.close()
	}
	return nil
}

var errNoRun = errors.New("the lab has no cluster yet; open its page, or run `coord lab reset`")

// takeOver stops the script of the current run, whose texts would no longer be true.
func (l *Lab) takeOver() (*run, error) {
	r := l.current.Load()
	if r == nil {
		return nil, errNoRun
	}
	r.stop()
	return r, nil
}

func (l *Lab) setMember(req *http.Request, f cluster.Faults) error {
	member, err := findName("member", req.PathValue("name"), cluster.Names)
	if err = cmp.Or(err, f.Check()); err != nil {
		return invalid{err}
	}
	r, err := l.takeOver()
	if err != nil {
		return err
	}
	return r.cluster.Set(member, f)
}

// action is an operation of a client.
type action struct {
	Op                       check.Kind
	Member, Value, Level, To string
}

func (l *Lab) act(req *http.Request, a action) error {
	who, err := findName("client", req.PathValue("name"), clientNames)
	target, noTarget := findName("member", a.Member, cluster.Names)
	level, noLevel := model(cmp.Or(a.Level, "linearizable"))
	switch {
	case a.Op == check.Tell:
		target, noTarget = findName("client", a.To, clientNames)
	case a.Op != check.Read && a.Op != check.Write:
		err = fmt.Errorf("op %q: use read, write or tell", a.Op)
	case len(a.Value) > maxValue:
		err = fmt.Errorf("the value has %d bytes (limit %d)", len(a.Value), maxValue)
	}
	if err = cmp.Or(err, noTarget, noLevel); err != nil {
		return invalid{err}
	}
	r, err := l.takeOver()
	switch {
	case err != nil:
	case a.Op == check.Tell:
		err = r.tell(who, target)
	case a.Op == check.Read:
		_, err = r.read(who, target, level)
	default:
		_, err = r.do(who, check.Write, a.Value, r.onNode(target, "PUT", a.Value))
	}
	return err
}
