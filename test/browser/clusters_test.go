package browser

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/chromedp"
)

func (m *member) shortID() string { return field(m.do("GET", "/cluster", ""), "cluster")[:10] }

// forward is a port-forward whose target can change.
type forward struct {
	url string

	mu     sync.Mutex
	target *member
	open   []net.Conn
}

func startForward(t *testing.T, to *member) *forward {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &forward{url: "http://" + ln.Addr().String(), target: to}
	t.Cleanup(func() { ln.Close(); f.switchTo(to) })

	go func() {
		for {
			client, err := ln.Accept()
			if err != nil {
				return
			}
			f.connect(client)
		}
	}()
	return f
}

func (f *forward) connect(client net.Conn) {
	f.mu.Lock()
	defer f.mu.Unlock()
	server, err := net.Dial("tcp", host(f.target.url))
	if err != nil {
		client.Close()
		return
	}

	f.open = append(f.open, client, server)
	go func() { io.Copy(server, client); server.Close() }()
	go func() { io.Copy(client, server); client.Close() }()
}

// switchTo ends all connections, and leads new ones to a member.
func (f *forward) switchTo(to *member) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range f.open {
		c.Close()
	}
	f.target, f.open = to, nil
}

// recordNewSockets lets the page collect in window.sent what it sends on new sockets from now on.
const recordNewSockets = `(send => {
	window.sent = []
	const known = new Set()
	WebSocket.prototype.send = function (message) {
		if (message.includes('?quick')) known.add(this)
		if (known.has(this)) sent.push(message)
		return send.call(this, message)
	}
	return true
})(WebSocket.prototype.send)`

// TestSwitchedForward: the page sends another cluster neither its token nor a change, keeps the
// drafts, and goes on when its own cluster is back.
func TestSwitchedForward(t *testing.T) {
	t.Parallel()
	staging, production := startLate(t, 0), startLate(t, 0)
	for _, m := range []*member{staging, production} {
		m.commit(map[string]string{"pool": "50"})
		m.set("/motd", "hello")
	}
	token := staging.addTeam()["ops"]
	f := startForward(t, staging)

	p := open(t, f.url+"/ui/")
	p.signIn(token)
	p.see(".home", host(f.url)+staging.shortID())
	p.until("document.title.includes(" + quote(host(f.url)+" · "+staging.shortID()) + ")")
	p.visit("tree//motd")
	p.click("#edit", "")
	p.fill(".editor", "two\n  lines")
	p.visit("config/shop")
	p.edit("pool", "1")
	p.click("button", "Review and save…")

	eval[bool](p, recordNewSockets)
	f.switchTo(production)
	p.see("dialog [role=status]", "Another cluster answers at this address: "+production.shortID())
	p.see("dialog button:disabled", "Save")
	p.confirm("Cancel")
	p.see(".home", staging.shortID())
	p.inspectBoth("other-cluster")

	p.click(".old button", "Copy unsaved changes…")
	p.see(".drafts", "shop: pool1")
	p.click(".drafts :nth-child(4) button", "Copy")
	p.until("getSelection().toString() === " + quote("two\n  lines"))
	p.inspectBoth("other-cluster-drafts")
	p.confirm("Close")
	p.until("sent.length > 1")
	if others := eval[[]string](p, `sent.filter(m => !m.includes('?quick') || m.includes('Bearer'))`); len(others) > 0 {
		t.Errorf("the other cluster has received %q", others)
	}

	f.switchTo(staging)
	p.gone(".old", "")
	p.click("button", "Review and save…")
	p.confirm("Save")
	staging.wantData("/config/shop/pool", "1")
	production.wantData("/config/shop/pool", "50")
}

// TestMemberWithoutClusterID: a member that names no cluster may belong to any.
func TestMemberWithoutClusterID(t *testing.T) {
	t.Parallel()
	m := startMember(t)
	f := startForward(t, m)
	p := open(t, f.url)
	p.see(".home", m.shortID())
	eval[bool](p, `(parse => {
		JSON.parse = text => parse(text, (name, value) => (name === 'cluster' ? window.named : value))
		return true
	})(JSON.parse)`)

	eval[bool](p, "window.named = '', true")
	f.switchTo(m)
	p.see(".old", "hasn’t joined a cluster")

	eval[string](p, "window.named = "+quote(m.shortID()))
	p.gone(".old", "")
}

// TestStorageBelongsToOneCluster: a token outlasts a reload, and reaches neither a cluster below
// another path, nor one that has taken the address. A copy of a cluster has the same id.
func TestStorageBelongsToOneCluster(t *testing.T) {
	t.Parallel()
	production, staging := startLate(t, 0), startLate(t, 0)
	token := production.addTeam()["ops"]
	staging.addTeam()

	f := startForward(t, production)
	paths := http.NewServeMux()
	for prefix, address := range map[string]string{"/prod": f.url, "/staging": staging.url, "/copy": production.url} {
		target, _ := url.Parse(address)
		paths.Handle(prefix+"/", http.StripPrefix(prefix, httputil.NewSingleHostReverseProxy(target)))
	}
	proxy := httptest.NewServer(paths)
	t.Cleanup(proxy.Close)

	p := open(t, proxy.URL+"/prod/ui/")
	p.signIn(token)
	visit := func(prefix string, cluster *member, user string) {
		p.do(chromedp.Navigate("about:blank"), chromedp.Navigate(proxy.URL+prefix+"/ui/#access"))
		p.see(".home", prefix+cluster.shortID())
		p.see(".user", user)
		p.see(".live", "n1")
		p.gone(".sign-in [role=alert]", "") // which a refused token would leave
	}

	visit("/staging", staging, "Sign in")
	visit("/copy", production, "Sign in")
	f.switchTo(staging)
	visit("/prod", staging, "Sign in")
	f.switchTo(production)
	visit("/prod", production, "ops")
	p.until("!sessionStorage.getItem('authorization')")
}

// TestDownloadFromOtherCluster: a proxy leads new requests to another cluster, and keeps the socket.
func TestDownloadFromOtherCluster(t *testing.T) {
	t.Parallel()
	own, other := startMember(t), startMember(t)
	own.set("/shop/motd", "own")
	other.set("/shop/motd", "other")
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		to := own
		if strings.HasPrefix(r.In.URL.Path, "/v1/") || strings.HasPrefix(r.In.URL.Path, "/ui/views/") {
			to = other
		}
		r.Out.URL.Scheme, r.Out.URL.Host = "http", host(to.url)
	}})
	t.Cleanup(proxy.Close)

	p := open(t, proxy.URL+"/ui/#tree//shop")
	p.click("button:has(svg)", "YAML")
	p.see(".finding", "There is no connection to this cluster")
}

// TestWithdrawnToken: the page says what a sign-out costs, and one that the user hasn't chosen
// leaves the text for copying.
func TestWithdrawnToken(t *testing.T) {
	t.Parallel()
	m := startLate(t, 0)
	m.commit(map[string]string{"pool": "50"})
	tokens := m.addTeam()
	m.do("PUT", "/rules/config", `{"acl":[{"scheme":"user","id":"shop","perms":"cdrw"}]}`)

	p := m.open("")
	p.signIn(tokens["shop"])
	p.visit("config/shop")
	p.edit("pool", "1")
	m.do("DELETE", "/accounts/shop/tokens/a", "")
	p.see(".old", "You were signed out, which has discarded 1 unsaved change. The token is not valid")
	p.inspectBoth("withdrawn")

	p.click(".old button", "Copy unsaved changes…")
	p.see(".drafts", "shop: pool1")
	p.confirm("Close")

	p.click(".finding a", "Sign in")
	p.fill("[type=password]", tokens["ops"])
	p.click("button", "Sign in")
	p.see(row("pool"), "50")
	p.gone(".save", "")
	p.gone(".old", "")

	p.edit("pool", "2")
	p.visit("access")
	p.click("button", "Sign out, and discard 1 unsaved change")
	p.see(".user", "Sign in")
	p.gone(".old", "")
}
