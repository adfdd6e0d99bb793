package zkmove

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"

	"github.com/coord-kv/coord/internal/base/lazy"
)

// Service is what serves on a port for ZooKeeper's clients.
type Service struct {
	Name string `json:"name"` // coord or zookeeper
	Mode string `json:"mode"` // such as leader
}

var (
	modeLine     = lazy.Regexp(`(?m)^Mode: (leader|follower|observer|standalone)$`)
	coordVersion = lazy.Regexp(`(?m)^(Zookeeper version: |zookeeper\.version=).*-coord`)
)

// Ask returns the service at an address. A server that has no quorum, or only takes reads, is an error. secure may be nil.
func Ask(ctx context.Context, addr string, secure *tls.Config) (Service, error) {
	text, err := sendWord(ctx, addr, secure, "srvr") // which every server allows
	switch mode := modeLine().FindSubmatch(text); {
	case mode != nil && coordVersion().Match(text):
		return Service{"coord", string(mode[1])}, nil
	case mode != nil:
		return Service{"zookeeper", string(mode[1])}, nil
	case err != nil:
		return Service{}, err
	}
	return Service{}, errors.New("the port is open, but its server has no quorum, or isn't ready")
}

// isCoord reports whether a member of coord responds at an address, with or without a quorum.
func isCoord(addr string) bool {
	text, _ := sendWord(context.Background(), addr, nil, "envi") // what doesn't respond may be ZooKeeper
	return coordVersion().Match(text)
}

// sendWord returns the response to a four-letter word.
func sendWord(ctx context.Context, addr string, secure *tls.Config, word string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	dial := new(net.Dialer).DialContext
	if secure != nil {
		dial = (&tls.Dialer{Config: secure}).DialContext
	}
	conn, err := dial(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	end, _ := ctx.Deadline()
	conn.SetDeadline(end)
	io.WriteString(conn, word) // the read fails too if this fails
	return io.ReadAll(io.LimitReader(conn, 4096))
}
