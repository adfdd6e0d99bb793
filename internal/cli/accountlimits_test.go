package cli

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
)

const shopAtLimit = "the account shop has reached its limit"

// runFor runs a command, and interrupts it after limit.
func (d *drill) runFor(limit time.Duration, line string, opts ...coord.Option) result {
	ctx, cancel := context.WithCancel(command.WithClientOptions(d.Context(), append(opts, d.dialer())...))
	defer cancel()
	defer time.AfterFunc(limit, cancel).Stop()
	return execute(ctx, "", words(line)...)
}

// fillShop returns the token of an account that has sessions, and a connection at each member.
func (d *drill) fillShop() coord.Option {
	token := coord.WithToken(d.addBusyShop())
	for _, endpoint := range []string{"http://n1:7070", "http://n2:7070", "http://n3:7070"} {
		client, err := coord.Dial(d.Context(), d.dialer(), coord.WithEndpoints(endpoint), token)
		d.check(err)
		d.Cleanup(func() { client.Close() })
	}
	return token
}

func TestPollNamesLimit(t *testing.T) {
	runDrill(t, 3, nil, func(d *drill) {
		shop := d.fillShop()
		d.must("coord accounts set shop --connections 1")

		got := d.runFor(time.Minute, "elections watch a -e http://n4:7070,http://n1:7070,http://n2:7070", shop)
		if !strings.Contains(got.err, shopAtLimit) || strings.Contains(got.err, "no response") {
			d.Errorf("got %s, want the limit as the reason", got.show())
		}
	})
}

func TestSessionNamesLimitOnce(t *testing.T) {
	url, file, admin, _ := closedMember(t)
	admin("accounts", "set", "shop", "--sessions", "1")
	admin("leases", "grant", "--ttl", "1h", "--token-file", file)

	twice := url + "," + strings.Replace(url, "127.0.0.1", "localhost", 1)
	got := execute(t.Context(), "", "lock", "a", "-q", "--timeout", "3s", "-e", twice, "--token-file", file, "--", "true")
	if strings.Count(got.err, shopAtLimit) != 1 || !strings.Contains(got.err, "coord whoami") {
		t.Errorf("got %s, want the limit once, and coord whoami", got.show())
	}
}

func TestSettingLimits(t *testing.T) {
	closeCluster(t)
	for _, test := range []struct {
		flags, text string
		want        bool
	}{
		{"--rate 0", "shop has no limit\n", true},
		{"--results 16", "such as 16MiB", true},
		{"--byte-rate 2", "such as 2MiB", true},
		{"--results 16MiB --byte-rate 0", "WARNING", false},
		{"--rate 0", "has no limit", false},
		{"--sessions 1k", "such as 1000", true},
	} {
		got := execute(t.Context(), "", words("accounts set shop "+test.flags)...)
		if strings.Contains(got.out+got.err, test.text) != test.want {
			t.Errorf("%s: got %s, want %q: %t", test.flags, got.show(), test.text, test.want)
		}
	}
}
