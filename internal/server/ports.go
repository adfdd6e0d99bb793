package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/server/config"
)

// listenAddresses returns the addresses at which a member listens, by option.
func listenAddresses(o *config.Config) map[string]string {
	all := map[string]string{
		"listen": o.Listen, "plain-listen": o.PlainListen, "dns-listen": o.DNSListen, "zk-listen": o.ZooKeeper.Listen, "zk-tls-listen": o.ZooKeeper.TLSListen,
	}
	if len(o.Cluster) > 1 {
		all["peer-listen"] = o.PeerListen
	}
	maps.DeleteFunc(all, func(_, addr string) bool { return addr == "" })
	return all
}

// checkPorts tries the addresses of the next start. now has the options of the running member, or is nil if none is known.
func checkPorts(found faults, now, next *config.Config) {
	var open map[string]string
	if now != nil {
		open = listenAddresses(now)
	}
	wanted := listenAddresses(next)
	options := slices.Sorted(maps.Keys(wanted))
	for i, option := range options {
		addr := wanted[option]
		if j := slices.IndexFunc(options[:i], func(other string) bool { return collide(addr, wanted[other]) }); j >= 0 {
			found.add(option, fmt.Errorf("%s has the port of %s, %s", addr, options[j], wanted[options[j]]))
		}
		if addr == open[option] {
			continue
		}
		err := canListen("tcp", addr)
		if err == nil && option == "dns-listen" {
			err = canListen("udp", addr)
		}
		if !errors.Is(err, syscall.EADDRINUSE) || !mayBeTaken(option, now, next) {
			found.add(option, err)
		}
	}
}

// mayBeTaken reports whether the next start can succeed although the port of an option is in use now.
func mayBeTaken(option string, now, next *config.Config) bool {
	isNew := next.DataDir != "" && !storage.HasLog(next.DataDir)
	if strings.HasPrefix(option, "zk-") && (isNew || wasStandby(Member{Dir: next.DataDir})) {
		return true // a standby leaves the port to ZooKeeper
	}
	if now == nil {
		return !isNew // the member may run without responding
	}
	for _, own := range listenAddresses(now) {
		if portPart(own) == portPart(listenAddresses(next)[option]) {
			return true
		}
	}
	return false
}

func portPart(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}

// collide reports whether one process can't listen at both addresses.
func collide(a, b string) bool {
	everywhere := func(addr string) bool {
		host, _, _ := net.SplitHostPort(addr)
		return host == "" || net.ParseIP(host).IsUnspecified()
	}
	return portPart(a) == portPart(b) && portPart(a) != "0" && (a == b || everywhere(a) || everywhere(b))
}

// resolveTimeout limits the wait for the name in an address. A start would wait longer, so a slow name server isn't an error.
const resolveTimeout = time.Second

// canListen opens a port and closes it again.
func canListen(network, addr string) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), resolveTimeout)
	defer cancel()
	var socket io.Closer
	if network == "udp" {
		socket, err = new(net.ListenConfig).ListenPacket(ctx, network, addr)
	} else {
		socket, err = new(net.ListenConfig).Listen(ctx, network, addr)
	}
	switch {
	case err == nil:
		return socket.Close()
	case ctx.Err() != nil:
		return nil
	}
	return fmt.Errorf("couldn't listen at %s: %w", addr, errors.Unwrap(err))
}
