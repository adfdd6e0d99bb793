package api

import (
	"time"

	"github.com/coord-kv/coord/internal/front/metrics"
	"github.com/coord-kv/coord/op"
)

// Metrics are the metrics of one member, in a registry of their own. The methods may be called concurrently.
type Metrics struct{ *metrics.Metrics }

// NewMetrics returns metrics in a new registry.
func NewMetrics() *Metrics { return &Metrics{metrics.New()} }

// Transport is the protocol of a request.
type Transport string

// The transports.
const (
	HTTP      Transport = "http"
	WebSocket Transport = "ws"
	ZooKeeper Transport = "zk"
)

// RequestDone counts a request of a front end. verb must be one of a fixed set, because each value creates time series. d
// excludes the time that the client asked to wait.
func (m *Metrics) RequestDone(t Transport, verb string, code op.Code, d time.Duration) {
	m.Metrics.RequestDone(metrics.Transport(t), verb, code, d)
}

// SnapshotOp is what a member did with a checkpoint or snapshot.
type SnapshotOp string

// What a member does with checkpoints and snapshots.
const (
	SnapshotCreate  SnapshotOp = "create" // a checkpoint
	SnapshotSend    SnapshotOp = "send"
	SnapshotReceive SnapshotOp = "receive"
)

// CheckpointDone counts and measures a checkpoint or snapshot.
func (m *Metrics) CheckpointDone(what SnapshotOp, d time.Duration, err error) {
	m.Metrics.CheckpointDone(string(what), d, err)
}
