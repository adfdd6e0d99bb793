package browser

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// staleAction is an action whose target changes between its dialog and the confirmation.
type staleAction struct {
	name    string
	prepare func(m *member)
	screen  string
	open    func(p *page) // up to the confirmation
	change  func(m *member)
	button  string
	refusal string
}

// opening clicks a button, and types a name if that isn't empty.
func opening(button, name string) func(*page) {
	return func(p *page) {
		p.click("main button", button)
		p.see("dialog", "")
		if name != "" {
			p.fill("[name=retyped]", name)
		}
	}
}

func setting(path, data string) func(*member) { return func(m *member) { m.set(path, data) } }

func sending(method, path string) func(*member) {
	return func(m *member) { m.do(method, path, "") }
}

func committing(values ...string) func(*member) {
	return func(m *member) {
		for _, value := range values {
			m.commit(map[string]string{"limit": value})
		}
	}
}

func pushItem(m *member) { m.do("POST", "/queues/q/items", "first") }
func failItem(m *member) { m.failItem("q", "first") }

// inNewQueue lets another item get the id of the first one.
func inNewQueue(add func(*member)) func(*member) {
	return func(m *member) {
		m.do("DELETE", "/nodes/queues/q?recursive", "")
		add(m)
	}
}

func openSession(p *page) {
	p.see(".details", "It holds nothing")
	opening("End…", eval[string](p, "document.querySelector('.details code').textContent"))(p)
}

func (m *member) firstSession() string {
	return regexp.MustCompile(`s-[0-9a-f]+`).FindString(m.do("GET", "/sessions", ""))
}

// passOn ends the first holder's term by deleting a resource. It waits for the record of the second
// term, because the waiter's own request writes that a moment later.
func (m *member) passOn(path string) {
	m.t.Helper()
	m.do("DELETE", path, "")

	tick, timeout := time.Tick(20*time.Millisecond), time.After(time.Minute)
	for !strings.Contains(m.tree("/history"), "/t-0000000001") {
		select {
		case <-tick:
		case <-timeout:
			m.t.Fatalf("the second term has no record:\n%s", m.tree("/history"))
		}
	}
}

// tree returns the nodes below a path, with their stats.
func (m *member) tree(dir string) (all string) {
	var list struct{ Children []struct{ Name string } }
	if err := json.Unmarshal([]byte(m.do("GET", "/nodes"+cmp.Or(dir, "/")+"?children", "")), &list); err != nil {
		m.t.Fatal(err)
	}

	for _, child := range list.Children {
		path := dir + "/" + url.PathEscape(child.Name)
		all += m.do("GET", "/nodes"+path, "") + m.tree(path)
	}
	return all
}

func staleActions() []staleAction {
	var session []string
	return []staleAction{
		{
			"break a lock", func(m *member) { m.queueUp("locks", "l", "a", "b") }, "locks/l", opening("Break…", "l"),
			func(m *member) { m.passOn("/locks/l?force") }, "Break the lock", "That holder no longer has the lock",
		}, {
			"transfer", func(m *member) { m.queueUp("elections", "e", "a", "b", "c") }, "elections/e",
			func(p *page) {
				p.click("li:nth-child(2) button", "Make leader…")
				p.see("dialog", "a is asked to stop")
			},
			func(m *member) { m.passOn("/sessions/" + m.firstSession()) }, "Transfer", "The leader or the candidates have changed",
		}, {
			"transfer to a candidate that has left",
			func(m *member) {
				m.queueUp("elections", "e", "a")
				session = m.session("b")
				m.hold("/elections/e?candidate=b", session)
			},
			"elections/e", opening("Make leader…", ""),
			func(m *member) { m.do("DELETE", "/sessions/"+session[1], "") }, "Transfer", "The leader or the candidates have changed",
		}, {
			"end a session that has got a lock", func(m *member) { session = m.session("idle") }, "sessions", openSession,
			func(m *member) { m.hold("/locks/l?owner=a", session) }, "End the session", "this is new: Holds lock l",
		}, {
			"end a session that has ended", func(m *member) { m.session("idle") }, "sessions", openSession,
			func(m *member) { m.do("DELETE", "/sessions/"+m.firstSession(), "") }, "End the session", "has ended already",
		}, {
			"stop a run", sending("POST", "/once/j?every=1h&ttl=1h"), "jobs/j", opening("Stop…", "j"),
			func(m *member) { m.do("DELETE", "/nodes/once/j/run", ""); m.do("POST", "/once/j?every=1h&ttl=1h", "") },
			"Stop the run", "This run has ended already",
		}, {
			"fail an item", func(m *member) { pushItem(m); m.do("POST", "/queues/q/receive?ttl=1h", "") }, "queues/q", opening("Fail…", ""),
			func(m *member) {
				m.do("DELETE", "/sessions/"+m.firstSession(), "")
				m.do("POST", "/queues/q/receive?ttl=1h&wait=1m", "")
			},
			"Fail the item", "That worker no longer has the item",
		}, {
			"cancel an item that was taken", pushItem, "queues/q", opening("Cancel…", ""),
			sending("POST", "/queues/q/receive?ttl=1h"), "Delete the item", "The item no longer waits",
		}, {
			"cancel another item", pushItem, "queues/q", opening("Cancel…", ""), inNewQueue(pushItem), "Delete the item", "The item no longer waits",
		}, {
			"drop another item", failItem, "queues/q", opening("Drop…", ""), inNewQueue(failItem), "Drop", "retried or dropped meanwhile",
		}, {
			"retry another item", failItem, "queues/q", opening("Retry…", ""), inNewQueue(failItem), "Retry", "retried or dropped meanwhile",
		}, {
			"retry all of other items", failItem, "queues/q", opening("Retry all…", ""), inNewQueue(failItem), "Retry all", "0 items retried",
		}, {
			"create a node", func(*member) {}, "tree//n", opening("Create…", ""), setting("/n", "theirs"), "Create", "exists",
		}, {
			"save a node", setting("/n", "1"), "tree//n", func(p *page) { p.click("#edit", ""); p.fill(".editor", "mine") },
			setting("/n", "theirs"), "Save if still version 0", "somebody else has changed this node",
		}, {
			"save a deleted node", setting("/n", "1"), "tree//n", func(p *page) { p.click("#edit", ""); p.fill(".editor", "mine") },
			sending("DELETE", "/nodes/n"), "Save if still version 0", "somebody has deleted this node",
		}, {
			"delete a changed node", setting("/n", "1"), "tree//n", opening("Delete…", "n"), setting("/n", "2"), "Delete", "The node has changed",
		}, {
			"delete a node that has got a child", setting("/n", "1"), "tree//n", opening("Delete…", "n"),
			setting("/n/a", ""), "Delete", "The node has changed",
		}, {
			"delete a changed subtree", setting("/n/a", ""), "tree//n", opening("Delete…", "n"), setting("/n", "2"), "Delete", "The node has changed",
		}, {
			"delete a subtree that has got a lock", setting("/n/a", ""), "tree//n", opening("Delete…", "n"),
			sending("POST", "/locks/%2Fn%2Fa?ttl=1h"), "Delete", "The subtree has new nodes",
		}, {
			"delete a subtree with as many other nodes", setting("/n/a/old", ""), "tree//n", opening("Delete…", "n"),
			func(m *member) { m.do("DELETE", "/nodes/n/a/old", ""); m.set("/n/a/new", "") }, "Delete", "The subtree has new nodes",
		}, {
			"delete a value", committing("1"), "tree//config/shop/limit",
			func(p *page) { p.see(".belongs", ""); opening("Delete…", "limit")(p) }, committing("2"), "Delete", "limit has changed",
		}, {
			"upload", setting("/n/a", ""), "tree//n",
			func(p *page) {
				opening("Upload…", "")(p)
				p.click("[name=prune]", "")
				p.compare(quote("b: {}"))
				p.fill("[name=retyped]", "n")
			},
			setting("/n/c", ""), "Apply", "has changed since the comparison",
		}, {
			"undo", func(m *member) { m.set("/n", "1"); m.set("/n", "2") }, "tree//n",
			func(p *page) { p.click("button", "Show versions"); opening("Undo…", "")(p) }, setting("/n", "3"), "Restore", "changed",
		}, {
			"save a configuration", committing("1"), "config/shop", func(p *page) { p.edit("limit", "5"); opening("Review and save…", "")(p) },
			committing("2"), "Save", "limit has changed",
		}, {
			"roll back", committing("1", "2"), "config/shop/history", opening("Roll back…", ""), committing("3"), "Roll back", "shop has changed",
		}, {
			"roll back over a direct write", committing("1", "2"), "config/shop/history", opening("Roll back…", ""),
			setting("/config/shop/limit", "3"), "Roll back", "shop has changed",
		},
	}
}

// TestStaleActions: each action changes nothing that its dialog hasn't shown, and says why, in words
// that need no knowledge of HTTP.
func TestStaleActions(t *testing.T) {
	t.Parallel()
	httpWords := regexp.MustCompile(`/v1|If-|ETag|\?[a-z]|GET|PUT|POST|DELETE|Retry-After|acquire it again`)

	for _, a := range staleActions() {
		t.Run(a.name, func(t *testing.T) {
			m := startMember(t)
			a.prepare(m)
			p := m.open(a.screen)
			a.open(p)
			inDialog := eval[bool](p, "!!document.querySelector('dialog[open]')")
			if inDialog {
				p.see("dialog .where", "On "+host(m.url)+", cluster "+m.shortID())
			}

			a.change(m)
			before := m.tree("")
			p.click("dialog[open] .tools button, main:not(:has(dialog[open])) .tools .main", a.button)
			p.see("[role=alert] .finding, .toast", a.refusal)

			if after := m.tree(""); after != before {
				t.Errorf("the tree was\n%s\nand is\n%s", before, after)
			}
			if text := eval[string](p, "document.querySelector('[role=alert] .finding')?.innerText ?? ''"); httpWords.MatchString(text) {
				t.Errorf("the refusal is for HTTP clients: %s", text)
			}
			p.screenshot("stale-" + strings.ReplaceAll(a.name, " ", "-"))
		})
	}
}

// TestStaleActionsAreComplete: a new dialog needs a row in staleActions.
func TestStaleActionsAreComplete(t *testing.T) {
	covered := []string{"Push", "Compare", "Continue"} // these only add, or only read
	for _, a := range staleActions() {
		covered = append(covered, a.button)
	}

	all := strings.Join(slices.Collect(maps.Values(sources(t, "../../api/console/ui", ".js"))), "")
	buttons := regexp.MustCompile(`\bbutton: '([^']+)'`).FindAllStringSubmatch(all, -1)
	if len(buttons) < len(covered)/2 {
		t.Fatalf("found only the buttons %q", buttons)
	}
	for _, b := range buttons {
		if !slices.Contains(covered, b[1]) {
			t.Errorf("no row confirms %q", b[1])
		}
	}
}

// TestBusySessionCanBeEnded: the refusal of a session that has grown doesn't last.
func TestBusySessionCanBeEnded(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	session := m.session("leak")
	p := m.open("sessions")
	openSession(p)

	m.hold("/locks/a?owner=a", session)
	p.click("dialog button", "End the session")
	p.see("dialog .finding", "confirm again")

	m.hold("/locks/b?owner=a", session)
	p.confirm("End the session")
	p.see(".empty", "No session is open")
}

// TestNewNodeStopsSteps: a deletion in steps ends before a node that came after it had begun.
func TestNewNodeStopsSteps(t *testing.T) {
	t.Parallel()
	m := startLate(t, 0)
	m.createMany(0, 4000, `"path":"/n/job-%05d"`)
	m.do("PUT", "/cluster/limits", `{"changed_nodes":1500}`)
	p := m.open("tree//n")
	opening("Delete…", "n")(p)

	p.hold(`"parts":["/n/job-00000"`)
	p.click("dialog .tools button", "Delete")
	p.until("release")
	m.set("/n/job-03999/new", "kept")
	p.until("release()")

	p.see("dialog .finding", "deleted, and the others remain. The subtree has new nodes")
	m.wantData("/n/job-03999/new", "kept")
}
