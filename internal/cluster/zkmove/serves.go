package zkmove

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"regexp"
	"strings"
	"time"
)

// Service is what serves on a port for ZooKeeper's clients.
type Service struct {
	Name string `json:"name"` // coord or zookeeper
	Mode string `json:"mode"` // such as leader
}

var modeLine = regexp.MustCompile(`(?m)^Mode: (leader|follower|observer|standalone)$`)

// Ask returns the service at an address. A server that has no quorum, or only takes reads, is an error. secure may be nil.
func Ask(ctx context.Context, addr string, secure *tls.Config) (Service, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	dial := new(net.Dialer).DialContext
	if secure != nil {
		dial = (&tls.Dialer{Config: secure}).DialContext
	}
	conn, err := dial(ctx, "tcp", addr)
	if err != nil {
		return Service{}, err
	}
	defer conn.Close()
	end, _ := ctx.Deadline()
	conn.SetDeadline(end)
	io.WriteString(conn, "srvr") // which every server allows; the read fails too if this fails
	text, err := io.ReadAll(io.LimitReader(conn, 4096))
	first, _, _ := strings.Cut(string(text), "\n")
	switch mode := modeLine.FindSubmatch(text); {
	case mode != nil && strings.Contains(first, "-coord"):
		return Service{"coord", string(mode[1])}, nil
	case mode != nil:
		return Service{"zookeeper", string(mode[1])}, nil
	case err != nil:
		return Service{}, err
	}
	return Service{}, errors.New("the port is open, but its server has no quorum, or isn't ready")
}
