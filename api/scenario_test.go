package api

import (
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/coord-kv/coord/internal/base/memnet"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/scenariofile"
)

// TestScenarios runs conversations: requests as they go over the wire, and the responses. Commands besides "http":
//
//	http [whole]        one request; whole shows stats too
//	pass 5s             time passes
//	refuse no_leader    writes and linearizable reads are refused; "refuse ok" ends that
//	lagging on|off      this member shows an old state
//	silent on|off       writes take effect and are never answered
//	unproven on|off     keep-alives are never confirmed
func TestScenarios(t *testing.T) {
	walkScenarios(t, func(t *testing.T, path string) {
		ln := listenInBubble()
		f := newFixtureOn(t, ln, func(c *Config) {
			c.Super = frontend.Digest("root", "toor")
		})
		f.connect = ln.Dial
		f.m.tell(func() { f.m.hurried = true })
		scenariofile.Run(t, path, f.command)
	})
}

// walkScenarios runs each file on virtual time. On a real clock, a short wait could end before the
// request has opened its request session, and the zxids would vary.
func walkScenarios(t *testing.T, run func(t *testing.T, path string)) {
	datadriven.Walk(t, "testdata/scenarios", func(t *testing.T, path string) {
		synctest.Test(t, func(t *testing.T) { run(t, path) })
	})
}

// loopbackPipes is a listener for virtual time whose clients have the address 127.0.0.1.
type loopbackPipes struct{ *memnet.Listener }

func listenInBubble() loopbackPipes {
	return loopbackPipes{memnet.Listen(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 7070})}
}

func (l loopbackPipes) Dial() (net.Conn, error) {
	client, server := net.Pipe()
	return client, l.Hand(addressedConn{server, l.Addr()})
}

type addressedConn struct {
	net.Conn
	remote net.Addr
}

func (c addressedConn) RemoteAddr() net.Addr { return c.remote }

func (f *fixture) command(t *testing.T, d *datadriven.TestData) string {
	switch d.Cmd {
	case "http":
		return withNewline(f.exchange(d.Input).show(d.HasArg("whole")))
	case "pass":
		dur, err := time.ParseDuration(d.CmdArgs[0].Key)
		if err != nil {
			t.Fatal(err)
		}
		f.m.pass(dur)
	case "refuse":
		code, _ := op.CodeOf(d.CmdArgs[0].Key)
		f.m.tell(func() {
			f.m.refuse = nil
			if code != op.OK {
				f.m.refuse = &op.Error{Code: code}
			}
		})
	case "lagging", "silent", "unproven":
		on := d.CmdArgs[0].Key == "on"
		f.m.tell(func() {
			*map[string]*bool{"lagging": &f.m.lagging, "silent": &f.m.silent, "unproven": &f.m.unproven}[d.Cmd] = on
		})
	default:
		t.Fatalf("%s: unknown command %s", d.Pos, d.Cmd)
	}
	return ""
}

func withNewline(s string) string {
	if !strings.HasSuffix(s, "\n") {
		return s + "\n"
	}
	return s
}
