package peer

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/base/certs"
)

// certificates returns the certificates of the members 1 to 3, from a new CA.
func certificates(t *testing.T) map[uint64]*certs.Store {
	dir, all := t.TempDir(), map[uint64]*certs.Store{}
	for id := uint64(1); id <= 3; id++ {
		plan, err := certs.Prepare(dir, []certs.Subject{{Name: testName(id), Member: true}}, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		for file, text := range plan.Files {
			check(t, os.MkdirAll(filepath.Dir(file), 0o700))
			check(t, os.WriteFile(file, text, 0o600))
		}
		all[id], err = certs.Open(filepath.Join(dir, testName(id)), testName(id), slog.New(slog.DiscardHandler))
		check(t, err)
	}
	return all
}

func testName(id uint64) string { return fmt.Sprintf("n%d", id) }

func withTLS(cfg Config, t TLS) Config {
	cfg.TLS, cfg.NameOf = t, testName
	return cfg
}

// TestTLSModes: members in consecutive steps of the switch to TLS exchange frames.
func TestTLSModes(t *testing.T) {
	c := certificates(t)
	for _, pair := range [][2]TLS{{{}, {c[2], true}}, {{c[1], true}, {c[2], false}}, {{c[1], false}, {c[2], false}}} {
		tcp := newLoopback()
		a, b := startWith(t, tcp, withTLS(config(1, 1, 2), pair[0])), startWith(t, tcp, withTLS(config(2, 1, 1), pair[1]))
		awaitUp(t, a, b)
		data := bytes.Repeat([]byte("x"), 1<<20)
		if !a.Send(2, Bulk, 1, data) || !bytes.Equal(b.awaitFrames(t, 1)[0].Payload, data) {
			t.Error("the frame didn't arrive")
		}
	}
}

// TestTLSRefusals: a process with the id of member 2 connects to the address of member 1.
func TestTLSRefusals(t *testing.T) {
	c, foreign := certificates(t), certificates(t)
	for _, test := range []struct {
		acceptor, dialler TLS
		name, want        string
	}{
		{TLS{c[1], false}, TLS{}, "n2", "TLS is required"},
		{TLS{}, TLS{c[2], false}, "n2", "check that it has tls-dir"},
		{TLS{c[1], false}, TLS{c[3], false}, "n2", `isn't valid for member "n2"`},
		{TLS{c[1], false}, TLS{c[3], false}, "n3", `isn't valid for member "n2"`},
		{TLS{c[3], false}, TLS{c[2], false}, "n2", "not n1.member.coord"},
		{TLS{foreign[1], true}, TLS{c[2], true}, "n2", "unknown authority"},
	} {
		tcp, acceptor := newLoopback(), withTLS(config(1, 1, 2, 3), test.acceptor)
		acceptor.Lost = func(uint64, uint64) { t.Errorf("%s: the greeting has taken effect", test.want) }
		acceptor.Handler.(*recorder).onMeet = func(in PeerInfo) PeerInfo { return in }
		startWith(t, tcp, acceptor)
		cfg := patient(withTLS(config(2, 1, 1), test.dialler))
		cfg.Self.Name = test.name
		cfg.Dial = tcp.Dial
		cfg.LogTruncated = true
		n, err := New(cfg)
		check(t, err)
		if _, _, _, err := n.peer(1).connect(t.Context(), roleBulk); !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("got %v, want %q", err, test.want)
		}
		fresh := PeerInfo{Name: "n2", Member: 2, Fresh: true, Members: []Member{{Name: "n2"}}}
		if _, err := Meet(t.Context(), test.dialler.dialer(tcp.Dial, "n1"), addrOf(1), fresh); err == nil {
			t.Errorf("%s: a first start was answered", test.want)
		}
	}
}
