package servecmd

import (
	"bytes"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/server"
	"github.com/coord-kv/coord/internal/server/config"
)

// TestDevZooKeeperPort: the default port is optional, and one that the user has chosen isn't.
func TestDevZooKeeperPort(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	const free = "127.0.0.1:0"
	taken := ln.Addr().String()
	for _, test := range []struct {
		standard, args      string
		open, warned, fails bool
	}{
		{standard: free, open: true},
		{standard: taken, warned: true},
		{standard: free, args: "--listen 7171"},
		{standard: free, args: "--zk-listen " + taken, fails: true},
	} {
		o, flags := &devOptions{cfg: config.New()}, pflag.NewFlagSet("dev", pflag.ContinueOnError)
		o.cfg.Register(flags, "listen", "zk-listen")
		if err := flags.Parse(strings.Fields(test.args)); err != nil {
			t.Fatal(err)
		}
		var log bytes.Buffer
		s := &server.Config{Members: make([]server.Member, 1), Log: slog.New(slog.NewTextHandler(&log, nil))}
		err := o.listenZooKeeper(s, flags, test.standard)
		if port := s.Members[0].ZooKeeper; (port != nil) != test.open || (log.Len() > 0) != test.warned || (err != nil) != test.fails {
			t.Errorf("%+v: got %v, %q, %v", test, port, &log, err)
		} else if port != nil {
			port.Close()
		}
	}
}
