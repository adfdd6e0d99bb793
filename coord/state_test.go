package coord_test

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/clustertest"
)

// TestClientState: a Client with a watch is Suspended while no member serves the watch, and Connected afterwards.
func TestClientState(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		began := make(chan struct{}, 1)
		go func() {
			for range w.Client.Watch(w.Context(), "/a", coord.WithInitial()) {
				began <- struct{}{}
			}
		}()
		<-began
		expect := func(want coord.Phase) {
			w.Helper()
			if s := <-w.Client.States(); s.Phase != want || (s.Err == nil) != (want == coord.Connected) {
				w.Fatalf("the state is %+v, want %s", s, want)
			}
		}
		expect(coord.Connected)
		w.Cluster.Pause(0)
		expect(coord.Suspended)
		w.Cluster.Resume(0)
		expect(coord.Connected)
		w.Client.Close()
		if s := w.Client.State(); s.Phase != coord.Lost || !errors.Is(s.Err, coord.ErrClosed) {
			w.Errorf("%+v", s)
		}
	})
}

// TestErrorsHideTokens: a token in the wrong place is refused, and the error doesn't repeat it.
func TestErrorsHideTokens(t *testing.T) {
	token := spec.NewToken()
	for _, o := range []coord.Option{
		coord.WithEndpoints("https://shop:" + token + "@a"), coord.WithEndpoints("shop:" + token), coord.WithEndpoints("a/" + token),
		coord.WithTokenFile(filepath.Join(t.TempDir(), token)),
	} {
		if _, err := coord.New(o); err == nil || strings.Contains(err.Error(), token) {
			t.Error(err)
		}
	}
}
