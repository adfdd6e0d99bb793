package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/coord-kv/coord/internal/health/condition"
)

// Identity identifies a member. It is part of every handshake. No number may be 0 once the cluster exists.
type Identity struct {
	Cluster uint64 // 0 until the member has a cluster; the Network then answers only requests of members that start for the first time
	Member  uint64 // random, never reused
	Boot    uint64 // grows with every start of the process
	Name    string // for people, up to 255 bytes
}

func (id Identity) String() string {
	return fmt.Sprintf("member %x (%q) of cluster %x", id.Member, id.Name, id.Cluster)
}

// Class is the kind of stream for a frame. Frames of one class can overtake those of the other.
type Class uint8

const (
	Urgent Class = 1 + iota // small frames that must not be delayed: heartbeats, votes, acknowledgements, keep-alives and their confirmations
	Bulk                    // large frames: log entries, forwarded requests
)

var classes = [...]Class{Urgent, Bulk}

func (c Class) String() string {
	switch c {
	case Urgent:
		return "urgent"
	case Bulk:
		return "bulk"
	}
	return fmt.Sprintf("class %d", uint8(c))
}

// Frame is a message in a stream.
type Frame struct {
	Kind    uint8  // 0 to MaxKind
	Payload []byte // owned by the receiver of the frame
}

// MaxKind is the highest Kind for callers. The package uses the higher ones itself.
const MaxKind = 0xEF

// Handler is called when something arrives. Calls for different members can be concurrent. For one member, calls of
// PeerUp, PeerDown, StreamUp and StreamDown never overlap, and calls of Receive don't overlap within one class. After
// Run and Serve have returned, there are no more calls.
type Handler interface {
	// Receive receives a frame. While it blocks, the stream stops. more says that the next frame has already arrived.
	Receive(from uint64, f Frame, more bool)

	// Snapshot receives a transfer from another member, in its own goroutine. The sender gets the result: nil means
	// accepted, otherwise it gets the text of the error. There is at most one transfer from each member; ctx ends when
	// a newer one replaces it.
	Snapshot(ctx context.Context, from uint64, t *Transfer) error

	// PeerUp reports that the first stream to or from a member is open, and the member's boot number. PeerDown reports
	// that the last one has closed. If a member restarts with a higher boot number, PeerDown comes first.
	PeerUp(id, boot uint64)
	PeerDown(id uint64)

	// StreamUp reports that Send can be used for this member and class. StreamDown reports that a stream of this class,
	// to or from the member, has closed: frames in both directions may be lost.
	StreamUp(id uint64, class Class)
	StreamDown(id uint64, class Class)

	// PeerInfo answers a member that starts for the first time or introduces itself. Only its name is verified, and only
	// with TLS. The other member gets an error as a RefusedError, except for ErrRemoved.
	PeerInfo(ctx context.Context, theirs PeerInfo) (PeerInfo, error)
}

// QueueLimit limits the frames that wait in an outgoing stream or are being written.
type QueueLimit struct {
	Bytes  int
	Frames int
}

// Addrs has the known addresses (host:port) by member id. They are resolved and tried in turn for each connection. The
// entry for this member is ignored.
type Addrs map[uint64][]string

// Config is the configuration of a Network. Self, Handler and (with Self.Cluster) Addrs are required. Zero values of
// other fields mean the default.
type Config struct {
	Self    Identity
	Addrs   Addrs             // of the other members, until SetPeers
	Boots   map[uint64]uint64 // highest known boot number of each member from before this start; may be nil
	Handler Handler

	// Last returns the index of the last entry in this member's log. Acked returns the index up to which another member
	// is known to have stored the log. A member with a shorter log has lost entries and is refused. Both may be nil.
	Last  func() uint64
	Acked func(id uint64) uint64

	// LogTruncated says that this member's log was truncated, so that it votes with restrictions. Other members
	// therefore accept it with a shorter log, and call their Lost, because what it had acknowledged before is no longer
	// true. Lost may be nil.
	LogTruncated bool
	Lost         func(id, last uint64)

	// Introduction returns what this member sends to members with which it lacks a stream. Removed is called if one of
	// them answers with ErrRemoved. Set both or neither.
	Introduction func() PeerInfo
	Removed      func()

	// Conditions gets what is wrong with the connections. By default, that is only logged.
	Conditions *condition.List

	Logger *slog.Logger
	NameOf func(id uint64) string // returns the name of another member, for the log and for TLS; default: its id
	Dial   Dial
	TLS    TLS // requires NameOf

	// MaxLevel is the highest state version that this member supports. A restored member asks for it.
	MaxLevel uint32

	// SlowRoundTrip is the lasting round-trip time from which a link is a condition; 0 for none.
	SlowRoundTrip time.Duration

	// RoundTrip is called with each round-trip time measured on an Urgent stream. It may be nil.
	RoundTrip func(id uint64, d time.Duration)

	MaxFrame         int           // maximum payload in bytes, default 18 MiB; must be the same on all members
	UrgentQueue      QueueLimit    // for each peer, default 1 MiB and 4,096 frames
	BulkQueue        QueueLimit    // for each peer, default 48 MiB and 4,096 frames
	MaxSnapshot      int64         // maximum size of a transfer, default 64 GiB
	MaxPending       int           // accepted connections that haven't identified themselves, default 256; above that, the oldest one is closed
	DialTimeout      time.Duration // default 2 s; see dialTimeout
	HandshakeTimeout time.Duration // for the whole handshake, default 5 s
	WriteTimeout     time.Duration // for a response to a ping or a snapshot, default 5 s; data has none, see wire
	PingInterval     time.Duration // default 1 s
	SilenceTimeout   time.Duration // a connection without any data for that long is closed, default 5 s, at least 3 pings; see wire
	MinBackoff       time.Duration // shortest pause between attempts to connect, default 50 ms; it doubles each time, with jitter
	MaxBackoff       time.Duration // default 2 s
}

// Dial opens a connection to host:port.
type Dial func(ctx context.Context, addr string) (net.Conn, error)

// Fixed limits. Both sides must agree on some of them; the others needn't be configurable.
const (
	maxName     = 255       // bytes of a member's name
	maxAddr     = 512       // bytes of an address in a PeerInfo
	maxMembers  = 64        // in a list of members or voters
	maxReason   = 1 << 10   // bytes of the reason for a refusal
	maxHeader   = 1 << 20   // bytes of a snapshot's header
	chunkSize   = 256 << 10 // bytes of a snapshot in one frame
	writeSize   = 256 << 10 // bytes that a stream takes from its queue at once
	bufferSize  = 64 << 10  // of the reader and writer of each connection
	firstAlloc  = 1 << 20   // maximum that is allocated based on a length alone; enough for a full batch of log entries
	logInterval = 10 * time.Second
	meetTimeout = 5 * time.Second
)

func (c Config) withDefaults() Config {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	c.Conditions = cmp.Or(c.Conditions, condition.NewList(c.Logger))
	c.MaxFrame = cmp.Or(c.MaxFrame, 18<<20) // for the largest request
	c.UrgentQueue = cmp.Or(c.UrgentQueue, QueueLimit{Bytes: 1 << 20, Frames: 4096})
	c.BulkQueue = cmp.Or(c.BulkQueue, QueueLimit{Bytes: 48 << 20, Frames: 4096})
	c.MaxSnapshot = cmp.Or(c.MaxSnapshot, 64<<30)
	c.MaxPending = cmp.Or(c.MaxPending, 256)
	c.DialTimeout = cmp.Or(c.DialTimeout, 2*time.Second)
	c.HandshakeTimeout = cmp.Or(c.HandshakeTimeout, 5*time.Second)
	c.WriteTimeout = cmp.Or(c.WriteTimeout, 5*time.Second)
	c.PingInterval = cmp.Or(c.PingInterval, time.Second)
	c.SilenceTimeout = cmp.Or(c.SilenceTimeout, 5*time.Second)
	c.MinBackoff = cmp.Or(c.MinBackoff, 50*time.Millisecond)
	c.MaxBackoff = cmp.Or(c.MaxBackoff, 2*time.Second)
	if c.Last == nil {
		c.Last = func() uint64 { return 0 }
	}
	if c.Acked == nil {
		c.Acked = func(uint64) uint64 { return 0 }
	}
	if c.Lost == nil {
		c.Lost = func(uint64, uint64) {}
	}
	if c.Dial == nil {
		c.Dial = dialTCP
	}
	return c
}

func (c Config) validate() error {
	switch {
	case c.Self.Member == 0 || c.Self.Boot == 0:
		return errors.New("peer: Self needs a member id and a boot number")
	case len(c.Self.Name) > maxName:
		return fmt.Errorf("peer: the name has %d bytes (limit %d)", len(c.Self.Name), maxName)
	case c.Handler == nil:
		return errors.New("peer: Handler is required")
	case c.MaxFrame < 0 || int64(c.MaxFrame) > 1<<31-1:
		return fmt.Errorf("peer: MaxFrame %d is out of range", c.MaxFrame)
	case c.BulkQueue.Bytes < c.MaxFrame+frameHeader || c.BulkQueue.Frames < 1 || c.UrgentQueue.Frames < 1:
		return errors.New("peer: the queues must hold at least one frame, and the bulk queue the largest")
	case c.SilenceTimeout < 3*c.PingInterval:
		return fmt.Errorf("peer: SilenceTimeout %v is below three times PingInterval %v", c.SilenceTimeout, c.PingInterval)
	case c.MaxBackoff < c.MinBackoff:
		return fmt.Errorf("peer: MaxBackoff %v is below MinBackoff %v", c.MaxBackoff, c.MinBackoff)
	}
	return c.validatePositive()
}

func (c Config) validatePositive() error {
	for _, d := range []time.Duration{c.DialTimeout, c.HandshakeTimeout, c.WriteTimeout, c.PingInterval, c.MinBackoff} {
		if d < 0 {
			return fmt.Errorf("peer: a duration of %v is negative", d)
		}
	}
	if c.MaxPending < 0 || c.MaxSnapshot < 0 || c.UrgentQueue.Bytes < 0 {
		return errors.New("peer: a limit is negative")
	}
	return nil
}

func (c Config) queueLimit(class Class) QueueLimit {
	if class == Urgent {
		return c.UrgentQueue
	}
	return c.BulkQueue
}
