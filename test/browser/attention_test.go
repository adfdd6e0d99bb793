package browser

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func (m *member) deadlock(one, other string) {
	ann, bob := m.session("ann"), m.session("bob")
	m.hold("/locks/"+one+"?owner=ann", ann)
	m.hold("/locks/"+other+"?owner=bob", bob)
	m.hold("/locks/"+other+"?owner=ann", ann)
	m.hold("/locks/"+one+"?owner=bob", bob)
}

func TestDeadlocksBehindOtherLocks(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	for i := range 5 {
		m.queueUp("locks", fmt.Sprint("busy-", i), "a", "b")
	}
	m.deadlock("x", "y")
	m.deadlock("v", "w")

	p := m.open("")
	p.see(".finding", "Deadlock: ann waits for y. bob waits for x.")
	p.see(".finding", "Deadlock: ann waits for w. bob waits for v.")
	p.see(".verdict", "Needs attention: 4 locks")
	p.gone(".finding", "were checked")

	p.visit("locks")
	p.fill("[type=search]", "busy")
	p.see(".note", "5 in all")
	p.see(".finding", "Deadlock: ann waits for y.")
}

func TestAllLongWaitsShow(t *testing.T) {
	t.Parallel()
	m := startLate(t, 6*time.Minute)
	m.queueUp("locks", "one", "a", "b")
	m.queueUp("locks", "two", "a", "b")
	p := m.open("")
	p.see(".finding", "Lock one has 1 waiting")
	p.see(".finding", "Lock two has 1 waiting")

	// A line that is too long for the check hides neither its wait nor the next locks.
	for n := 0; n < 12_000; n += 4000 {
		m.createMany(n, 4000, `"path":"/locks/crowded/%d-lock-","sequence":true`)
	}
	for i := range 3 {
		m.queueUp("locks", fmt.Sprint("busy-", i), "a", "b")
	}
	m.deadlock("x", "y")
	p.see(".finding", "Deadlock")
	p.see(".finding", "Lock crowded has 11,999 waiting")
	p.see(".finding", "1 more among the locks")
	p.see(".finding", "Not all locks were checked")
	p.inspectBoth("lock-warnings")
	p.visit("locks/one")
	p.see(".finding", "Not all locks were checked")
	p.see(".holder", "a")
	p.inspectBoth("lock-warnings-list")
}

func TestHoldersAreCounted(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	for range 51 {
		m.do("POST", "/locks/read?ttl=1h&shared", "")
	}
	m.open("locks/read").see(".details .note", "The first 50 of 51 holders")
}

func TestAccountsBeyondTheCheck(t *testing.T) {
	t.Parallel()
	m := startLate(t, 0)
	for i := range 11 {
		account := fmt.Sprint("/accounts/team-", i)
		m.do("PUT", account, "")
		m.do("PATCH", account+"?sessions=1", "")
		team := member{t: t, url: m.url, token: field(m.do("PUT", account+"/tokens/a", ""), "token")}
		team.session("worker")
	}
	tokens := m.addTeam()

	p := m.open("")
	p.signIn(tokens["ops"])
	p.see(".finding", "Not all accounts were checked")
}

func TestDismissOneService(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	p := m.open("")
	names := []string{"cart", "mail", "search"}
	lose := func(names ...string) {
		for _, name := range names {
			m.do("PUT", "/services/"+name+"/instances/a", `{"address":"a","port":1,"ttl":"1h","status":"critical"}`)
		}
		p.see(".finding", names[len(names)-1]+" has 1 instance")
		for _, name := range names {
			m.do("DELETE", "/services/"+name+"/instances/a", "")
		}
		p.see(".finding", names[len(names)-1]+" lost")
	}
	lose(names...)

	p.advice("mail lost", "coord services ls")
	p.inspectBoth("dismiss")
	p.click(".open button", "Dismiss this warning")
	p.gone(".finding", "mail")
	p.see(".verdict", "2 services")

	lose("mail")
	p.advice("cart lost", "coord services ls")
	p.click(".open button", "all lost services")
	p.gone(".finding", "lost")
}

// TestSignsNeedNoSpecialFont: icons are drawn. Text has only characters that every Latin font has.
func TestSignsNeedNoSpecialFont(t *testing.T) {
	t.Parallel()
	for _, extension := range []string{".js", ".css"} {
		for name, text := range sources(t, "../../api/console/ui", extension) {
			for _, c := range text {
				if c > 0xff && !strings.ContainsRune("–−‘’“”…", c) {
					t.Errorf("%s has %c (%[2]U)", name, c)
				}
			}
		}
	}

	m := startMember(t)
	m.set("/services/checkout", "")
	p := m.open("")
	p.see(".finding svg.sign", "")
	p.see(".outcome:has(svg[aria-label=Warning])", "The service stops")
	p.until("document.title.startsWith('(!) Cluster')")
}
