package frontend

import (
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/base/memnet"
)

func TestCloseIdle(t *testing.T) {
	const mark = (7 << 20) / 16 * 15
	for name, test := range map[string]struct {
		memory, conns int64 // in use
		explicit      bool  // max-connections is set
		closed        int
	}{
		"room":                      {mark, 150, false, 0},
		"short of memory":           {mark + 3*HTTPConnBytes, 10, false, 3},
		"short of connections":      {mark, 152, false, 2},
		"too few to make room":      {9 << 20, 10, false, 0},
		"explicit, memory is short": {7 << 20, 10, true, 0},
		"explicit and reached":      {mark, 154, true, 4},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, log := small(), new(strings.Builder)
			f.Conns.Total, f.Conns.Logger = 160, slog.New(slog.NewTextHandler(log, nil))
			if test.explicit {
				f.Exempt("max-connections")
			}

			ln := memnet.Listen(&net.UnixAddr{Name: "pipe"})
			l := &Listener{Listener: ln, Conns: f.Conns, Bytes: HTTPConnBytes, Closable: &f.Closable, ClosableAfter: MinIdle}
			var conns []*Conn
			for i := range 10 {
				go ln.Dial()
				c, _ := l.Accept()
				conns = append(conns, c.(*Conn))
				conns[i].SetIdle(true)
				time.Sleep(MinIdle / 2)
			}

			f.Memory.used, f.Conns.used = test.memory, test.conns
			f.CloseIdle()
			for i, c := range conns[:5] {
				if want := i < test.closed; c.closed != want || c.SetIdle(false) == want {
					t.Errorf("%s: connection %d is closed: %t, want %t", name, i, c.closed, want)
				}
			}

			f.Conns.used = 160
			f.CloseIdle()
			if n := strings.Count(log.String(), "closed idle"); n != 1 || len(f.Closable.conns) != 7-test.closed {
				t.Errorf("%s: a second round left %d connections, and %d lines in the log", name, len(f.Closable.conns), n)
			}
		})
	}
}
