package command

import "testing"

func TestLocalMember(t *testing.T) {
	for listen, want := range map[string]string{
		"": "127.0.0.1:7070", "7443": "127.0.0.1:7443", ":7443": "127.0.0.1:7443", "0.0.0.0:7443": "127.0.0.1:7443",
		"[::]:7443": "127.0.0.1:7443", "10.0.0.1:7443": "10.0.0.1:7443", "db1:7443": "db1:7443",
	} {
		if got := localMember(listen); got != want {
			t.Errorf("%q: got %s, want %s", listen, got, want)
		}
	}
}
