package guards

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/test/testenv"
)

type kind string

const (
	fence   kind = "fence"
	grant   kind = "grant" // the token of the grant that the write ends
	etag    kind = "etag"
	version kind = "version"
	key     kind = "key"
	ttl     kind = "ttl"
)

// guard has its value in the form of the command line.
type guard struct {
	kind  kind
	value string
}

// write is a row of the table.
type write struct {
	name  string
	kinds []kind
	scene
	send   func(*writer, guard) error
	locked bool // see underLock

	// except has the cells that don't apply, such as "key empty". Each needs a reason.
	except []string
}

func TestGuards(t *testing.T) {
	testenv.HideSettings(t.TempDir())
	writes := slices.Concat(routeWrites(t), operationWrites(t), messageWrites(t), goWrites(t), commandWrites(t))

	sample := testenv.Sample(t)
	rows, cells := 0, 0
	for i, x := range writes {
		if sample && i%24 != 0 {
			continue
		}
		t.Run(x.name, func(t *testing.T) {
			inWorld(t, x, func(w *world) {
				for _, k := range x.kinds {
					w.try(k)
				}
				rows, cells = rows+1, cells+w.cells
			})
		})
	}
	t.Logf("%d ways to write, %d cells", rows, cells)
}

func (w *world) try(k kind) {
	w.cell(k, "right", w.succeeds)
	w.cell(k, "empty", func(guard) error { return w.refused(guard{k, ""}) })

	switch k {
	case key:
		w.tryKey()
	case ttl:
		w.tryTTL()
	default:
		w.tryCondition(k)
	}
}

// cell calls f in a new scene, with a guard that is right.
func (w *world) cell(k kind, state string, f func(guard) error) {
	name := string(k) + " " + state
	if slices.Contains(w.except, name) {
		return
	}

	w.cells++
	if err := f(w.begin(k)); err != nil {
		w.Errorf("%s: %v", name, err)
	}
}

const (
	acquireFence = "POST /locks/fence?ttl=1h"
	lifetime     = "1m17s"
)

// hasLifetime also matches the expiry of a token. Virtual time begins at midnight.
var hasLifetime = regexp.MustCompile(lifetime + "|T00:01:17")

func (w *world) begin(k kind) guard {
	w.reset()

	switch k {
	case fence:
		return guard{k, "fence=" + w.must(acquireFence)["token"]}
	case grant:
		return guard{k, cmp.Or(w.vars["token"], w.vars["term"])}
	case etag:
		response, err := w.second.http("GET "+w.subject, nil)
		w.check(err)
		return guard{k, strings.Trim(response.Header().Get("Etag"), `"`)}
	case version:
		return guard{k, cmp.Or(w.vars["version"], "0")}
	case key:
		return guard{k, "key-" + w.vars["session"]}
	}
	return guard{k, lifetime}
}

func (w *world) tryCondition(k kind) {
	outdate := func(guard) { w.must(w.change...) }
	if k == fence {
		outdate = func(guard) { w.must("DELETE /locks/fence?force", acquireFence) }
	}

	w.cell(k, "stale", func(g guard) error {
		outdate(g)
		return w.refused(g)
	})

	judge := w.wasRefused
	if k == grant {
		judge = w.unchanged // an earlier proposal of the write may have ended its own grant
	}
	w.cell(k, "raced", w.raced(outdate, judge))

	if k == etag {
		w.cell(k, "of a later node", func(g guard) error {
			c, _ := spec.ParseETag(g.value)
			return w.refused(guard{k, fmt.Sprintf("%d.%d", c.Mzxid+1, c.Version)})
		})
	}
}

func (w *world) tryKey() {
	w.cell(key, "repeated", func(g guard) error {
		if err := w.succeeds(g); err != nil {
			return err
		}

		// Without a new scene, many writes would have nothing left to do.
		vars := maps.Clone(w.vars)
		w.build()
		w.vars = vars

		before := w.state()
		return w.unchanged(before, w.send(w.first, g))
	})

	// The write must not take the other request's response for its own.
	w.cell(key, "stale", func(g guard) error {
		_, err := w.second.http("PUT /nodes/other", http.Header{"Idempotency-Key": {g.value}})
		w.check(err)

		before := w.state()
		if err := w.send(w.first, g); err != nil {
			return w.unchanged(before, err)
		}
		return w.changed(before, nil)
	})

	w.cell(key, "raced", w.raced(w.sendAsSecond, w.unchanged))
}

func (w *world) tryTTL() {
	if !w.upserts {
		return
	}

	w.cell(ttl, "renewed", func(g guard) error { return cmp.Or(w.succeeds(g), w.succeeds(g)) })
	w.cell(ttl, "raced by its like", w.raced(w.sendAsSecond, w.changed))
	w.tryCondition(ttl)
}

func (w *world) sendAsSecond(g guard) {
	if err := w.send(w.second, g); err != nil {
		w.Errorf("the second writer has failed: %v", err)
	}
}

// raced returns a trial in which the second writer acts before each proposal of the write in turn.
// judge gets the state after that, and the write's error.
func (w *world) raced(act func(guard), judge func(string, error) error) func(guard) error {
	return func(g guard) error {
		defer w.raceAt.Store(0)

		for n := int32(1); ; n++ {
			after := make(chan string, 1)
			w.race = func() {
				act(g)
				after <- w.state()
			}
			w.proposals.Store(0)
			w.raceAt.Store(n)

			err := w.send(w.first, g)
			switch {
			case len(after) == 0 && n == 1:
				return fmt.Errorf("nothing was proposed: %w", err)
			case len(after) == 0:
				return err
			}
			if err := judge(<-after, err); err != nil {
				return fmt.Errorf("before proposal %d: %w", n, err)
			}
			g = w.begin(g.kind)
		}
	}
}

func (w *world) succeeds(g guard) error {
	before := w.state()
	if err := w.changed(before, w.send(w.first, g)); err != nil {
		return err
	}

	if g.kind == ttl && !hasLifetime.MatchString(w.state()+w.must("GET /sessions")["sessions"]) {
		return fmt.Errorf("nothing has the time to live %s:\n%s", lifetime, w.state())
	}
	return nil
}

func (w *world) refused(g guard) error {
	before := w.state()
	return w.wasRefused(before, w.send(w.first, g))
}

func (w *world) wasRefused(before string, err error) error {
	if err == nil {
		return fmt.Errorf("the write has succeeded (with an effect: %t); want an error", w.state() != before)
	}
	return w.unchanged(before, err)
}

func (w *world) changed(before string, err error) error {
	if err == nil && w.state() == before {
		return fmt.Errorf("the write has succeeded without an effect on\n%s", before)
	}
	return err
}

func (w *world) unchanged(before string, err error) error {
	if after := w.state(); after != before {
		return fmt.Errorf("the write has had an effect (error: %s); before and after:\n%s\n%s", fmt.Sprint(err), before, after)
	}
	return nil
}
