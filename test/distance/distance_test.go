package distance

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// TestDelaysOverlap: each byte takes half a round trip, however many are on their way.
func TestDelaysOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d Proxy
		d.Set(80 * time.Millisecond)
		sender, src := net.Pipe()
		dst, receiver := net.Pipe()
		go d.carry(dst, src)
		start := time.Now()
		for _, text := range []string{"a", "b", "c"} {
			io.WriteString(sender, text)
		}
		sender.Close()
		if got, _ := io.ReadAll(receiver); string(got) != "abc" || time.Since(start) != 40*time.Millisecond {
			t.Errorf("got %q after %v", got, time.Since(start))
		}
	})
}
