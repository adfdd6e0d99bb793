package browser

import (
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/coord-kv/coord/api"
	"github.com/coord-kv/coord/coord/coordtest"
	cluster "github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// rows waits until the tables have n rows with a text.
func (p *page) rows(text string, n int) {
	p.t.Helper()
	p.until(fmt.Sprintf("[...document.querySelectorAll('tbody tr')].filter(e => e.textContent.includes(%s)).length === %d", quote(text), n))
}

func (p *page) filterEvents(text string) {
	p.t.Helper()
	p.until(`(e => (e.value = ` + quote(text) + `, e.dispatchEvent(new Event('input'))))(document.querySelector('[type=search]'))`)
}

func TestEventsFilterWhilePaused(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	p := m.open("events")
	p.see(".empty", "No event yet")
	p.filterEvents("alpha")
	m.createMany(0, 10, `"path":"/alpha-%d"`)
	m.createMany(0, 300, `"path":"/beta-%d"`)
	p.rows("alpha", 10)
	p.filterEvents("")
	p.see(".note", "310 events")
	p.see(".note", "Not shown: 110 older events")

	p.filterEvents("alpha")
	p.click("button", "Pause")
	p.see(".note", "Paused at")
	m.set("/alpha-late", "")
	p.filterEvents("beta-29")
	p.rows("beta", 11)
	p.filterEvents("ALPHA")
	p.see(".note", "10 events")
	p.rows("alpha", 10)

	p.click("button", "Resume")
	p.rows("alpha", 11)
}

func TestEventsOutlastTheScreen(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	p := m.open("events")
	p.see(".empty", "No event yet")
	m.set("/first", "1")
	p.rows("first", 1)
	p.click("button", "Pause")
	p.click("td a", "/first")
	p.see("h1", "first")
	m.set("/between", "2")
	p.see("[role=treeitem]", "between")

	eval[bool](p, "!history.back()")
	p.see(".note", "Paused at")
	p.rows("first", 1)
	p.rows("between", 0)
	p.click("button", "Resume")
	p.rows("between", 1)
	p.see(".note", "2 events")
}

// forgetful is a member whose history begins where the test says. A real one has megabytes.
type forgetful struct {
	*cluster.Member
	oldest atomic.Uint64
}

func (f *forgetful) Watch(filter watch.Filter, from op.Zxid) (*watch.Stream, error) {
	if oldest := op.Zxid(f.oldest.Load()); from < oldest {
		return nil, &op.Error{Code: op.HistoryGone, Oldest: oldest}
	}
	return f.Member.Watch(filter, from)
}

func TestEventsAfterGap(t *testing.T) {
	t.Parallel()
	w := &withBackend{T: t}
	coordtest.Start(w, 1)
	history := &forgetful{Member: w.backend}
	m := serve(t, api.Config{Backend: history})
	p := m.open("events")
	p.see(".empty", "No event yet")
	m.createMany(0, 3, `"path":"/alpha-before-%d"`)
	p.rows("before", 3)
	p.click("button", "Pause")
	p.see(".note", "Paused at")

	m.set("/alpha-lost", "")
	oldest, err := strconv.ParseUint(field(m.do("GET", "/cluster", ""), "zxid"), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	history.oldest.Store(oldest)
	m.createMany(0, 2, `"path":"/alpha-after-%d"`)
	m.createMany(0, 250, `"path":"/beta-%d"`)

	// The page has these events itself, so none is missing yet.
	p.filterEvents("before-1")
	p.see(".note", "1 event after")
	p.gone(".gap", "missing")

	p.filterEvents("")
	p.click("button", "Resume")
	p.see(".note", "At least 255 events")
	p.rows("before", 3)

	p.filterEvents("alpha")
	p.see(".note", "At least 5 events")
	p.until("/after-0[^]*missing here[^]*before-2/.test(document.querySelector('main').textContent)")
	p.inspectBoth("events-gap")
	p.filterEvents("")
	p.see(".note", "At least 255 events")
}

// TestEventsDuringFailover: the leader dies, and a load balancer leads the page to a member that is
// behind. Each event shows once.
func TestEventsDuringFailover(t *testing.T) {
	t.Parallel()
	c := coordtest.Start(t, 3)
	leader := c.Leader()
	at := func(i int) *member { return &member{t: t, url: c.Endpoints()[(leader+i)%3]} }
	balancer := startForward(t, at(0))
	p := open(t, balancer.url+"/ui/#events")
	p.see(".empty", "No event yet")

	c.Partition((leader + 1) % 3)
	at(0).set("/before", "")
	p.rows("before", 1)
	c.Kill(leader)
	balancer.switchTo(at(1))
	p.see(".finding", "The member is behind this list")
	p.inspectBoth("events-behind")

	c.Heal()
	c.Leader()
	p.gone(".old", "")
	at(2).set("/after", "")
	p.rows("after", 1)
	p.rows("before", 1)
	p.see(".note", "2 events")
	p.gone(".gap, .finding", "")
}
