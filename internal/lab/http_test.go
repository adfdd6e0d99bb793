package lab

import (
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// expect sends "METHOD PATH BODY" from this machine. The headers Host and From change the two ends of the request.
func expect(t *testing.T, l *Lab, line string, status int, text string, headers ...string) {
	t.Helper()
	words := append(strings.SplitN(line, " ", 3), "")
	r, w := httptest.NewRequest(words[0], "http://localhost:7060"+words[1], strings.NewReader(words[2])), httptest.NewRecorder()
	r.RemoteAddr = "127.0.0.1:50000"
	for _, h := range headers {
		switch name, value, _ := strings.Cut(h, ": "); name {
		case "Host":
			r.Host = value
		case "From":
			r.RemoteAddr = value
		default:
			r.Header.Set(name, value)
		}
	}
	l.ServeHTTP(w, r)
	if w.Code != status || !strings.Contains(w.Body.String(), text) {
		t.Errorf("%s %v: got %d %.300s, want %d with %q", line, headers, w.Code, w.Body, status, text)
	}
}

func TestOnlyThisMachineAndOrigin(t *testing.T) {
	l := New()
	defer l.Close()
	for _, h := range []string{
		"Host: other.example", "From: 192.0.2.1:50000", "Origin: http://localhost:8080", "Origin: null", "Sec-Fetch-Site: same-site",
	} {
		expect(t, l, `POST /run {"scenario":"free"}`, 403, "", h)
	}
	expect(t, l, "GET /run", 403, "only at localhost", "Host: other.example")
	expect(t, l, "GET /", 200, "Consistency lab")
	expect(t, l, "GET /run", 200, "null") // none of these requests has started a cluster
}

func TestRequests(t *testing.T) {
	testenv.Long(t)
	l := New()
	defer l.Close()
	l.Pace = 1 << 62 // the script never reaches its second step
	expect(t, l, `PUT /members/n3 {"link":"cut"}`, 409, "no cluster yet")
	expect(t, l, `POST /run {"scenario":"stale"}`, 400, "use one of stale-read, ")
	expect(t, l, `POST /run {"scenario":"two-writers","variant":"x"}`, 400, "plain, cas")
	expect(t, l, `POST /run {"scenario":"load-balancer"}`, 200, `"n3":"http://127.0.0.1:`)
	expect(t, l, `PUT /members/n4 {"link":"cut"}`, 400, "n1, n2, n3")
	expect(t, l, `PUT /members/n3 {"lnk":"cut"}`, 400, "lnk")
	expect(t, l, `PUT /members/n3 {"clock":-1}`, 400, "0.25 to 4")
	expect(t, l, `POST /clients/A {"op":"lock","member":"n1"}`, 400, "read, write or tell")
	expect(t, l, `POST /clients/A {"op":"write","member":"n1","value":"`+strings.Repeat("x", 65)+`"}`, 400, "limit 64")

	expect(t, l, `PUT /members/N3 {"process":"paused"}`, 200, "")
	expect(t, l, "GET /run", 200, "The scenario has stopped here")
	expect(t, l, `POST /clients/A {"op":"read","member":"n3","level":"eventual"}`, 200, "")
	expect(t, l, `POST /clients/A {"op":"read","member":"n1"}`, 409, `response to R1; use another client, or repair the fault","waitsFor":"R1"`)
	for range maxEvents {
		l.current.Load().add(Event{Type: "step"})
	}
	expect(t, l, `POST /clients/B {"op":"read","member":"n1"}`, 409, "limit of 4000 events")

	expect(t, l, `POST /run {"scenario":"free"}`, 200, "") // replaces a run with a paused member and waiting requests
	l.Close()
	expect(t, l, `POST /run {"scenario":"free"}`, 503, "stopping")
}

// A shell passes every value to curl unchanged, and curl doesn't take it for the name of a file.
func TestCommandsQuoteValues(t *testing.T) {
	testenv.NeedProcesses(t)
	for value, flag := range map[string]string{"plain": "-d", `it's "$HOME" $(echo x); \`: "-d", "two\nlines": "-d", "@file": "--data-raw"} {
		command := request{member: "n1", method: "PUT", path: "/a?b&c", body: value}.curl()
		out, err := exec.Command("sh", "-c", `n1=url; curl() { printf '%s|' "$@"; }; `+command).Output()
		if want := "-X|PUT|url/a?b&c|" + flag + "|" + value + "|"; err != nil || string(out) != want {
			t.Errorf("%s: got %q, want %q (%v)", command, out, want, err)
		}
	}
}
