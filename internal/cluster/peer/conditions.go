package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/health/condition"
)

// olderCopy is in the errors of peer.outdated, in all releases. A refusal carries nothing but its text.
const olderCopy = "an older copy"

// handshakeError means that something answers at a peer's address, but opens no stream.
type handshakeError struct{ error }

func (e handshakeError) Unwrap() error { return e.error }

// isLinkError reports whether a connection ended without a response. A proxy or a tunnel accepts connections that it can't carry,
// so that says nothing about the member behind it.
func isLinkError(err error) bool {
	return slices.ContainsFunc([]error{io.EOF, io.ErrUnexpectedEOF, os.ErrDeadlineExceeded, syscall.ECONNRESET, syscall.EPIPE},
		func(link error) bool { return errors.Is(err, link) })
}

// reportMissing raises the condition that explains why there is no stream.
func (p *peer) reportMissing(err error) {
	name := p.net.nameOf(p.id)
	_, refused := errors.AsType[*RefusedError](err)
	_, answers := errors.AsType[handshakeError](err)
	switch {
	case strings.Contains(err.Error(), olderCopy):
		if refused {
			name = p.self.Name
		}
		p.missing.Raise(condition.OlderCopy, name, "it could vote against writes that it has acknowledged", "error", err)
	case answers:
		p.missing.Raise(condition.PeerRefuses, name, err.Error())
	default:
		p.missing.Raise(condition.PeerUnreachable, name, fmt.Sprintf("the link from %s to %s fails: %v", p.self.Name, name, err))
	}
}

// Times between two tests of a new connection.
const (
	probeInterval = time.Minute
	probeRetry    = 5 * time.Second
)

// probe tests whether a new connection to the peer works, while all streams are open. Open streams outlive a change of
// certificates, addresses or firewalls, so the fault would otherwise show only at the next restart.
func (p *peer) probe(ctx context.Context) {
	cfg := &p.net.cfg
	failing := condition.Slot{List: cfg.Conditions}
	defer failing.Clear()
	next, tested := time.Now().Add(probeInterval), cfg.TLS.version()
	for wakeup.Sleep(ctx, cfg.PingInterval) == nil && ctx.Err() == nil {
		if !p.complete() {
			failing.Clear()
			continue
		}
		version := cfg.TLS.version()
		if version == tested && time.Now().Before(next) {
			continue
		}
		next, tested = time.Now().Add(probeInterval), version
		err := p.meetAny(ctx)
		if err == nil {
			failing.Clear()
			continue
		}
		next = time.Now().Add(probeRetry)
		if p.complete() && ctx.Err() == nil {
			failing.Raise(condition.PeerNoReconnect, p.net.nameOf(p.id), err.Error())
		}
	}
}

// complete reports whether all streams to and from the peer are open.
func (p *peer) complete() bool { return int(p.open.Load()) == 2*len(classes) }

// meetAny returns nil if a member answers at one of the peer's addresses, even with a refusal.
func (p *peer) meetAny(ctx context.Context) (failures error) {
	for _, addr := range *p.addrs.Load() {
		_, err := Meet(ctx, p.dialer(smallPackets), addr, p.net.cfg.Introduction())
		if _, refused := errors.AsType[*RefusedError](err); err == nil || refused || errors.Is(err, ErrRemoved) {
			return nil
		}
		failures = errors.Join(failures, err)
	}
	return failures
}

// version changes whenever other TLS files are loaded.
func (t TLS) version() uint64 {
	if t.Certs == nil {
		return 0
	}
	return t.Certs.Version()
}
