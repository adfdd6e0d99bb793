package api

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/frontend/metrics"
	"github.com/coord-kv/coord/internal/health/platform"
	"github.com/coord-kv/coord/internal/limits/budget"
)

// Backend is the member.
type Backend = frontend.Backend

// Config configures a Server. Only Backend and Name are required.
type Config struct {
	Backend Backend
	Name    string           // of this member, in Coord-Served-By
	Version string           // of the program, in /version
	Logger  *slog.Logger     // default: discard
	Metrics *metrics.Metrics // used by no other Server; default: new ones
	Now     func() time.Time // default: time.Now

	// AllowedHosts are the host names that requests may use in addition to localhost and IP addresses; "*" allows all. Others
	// are refused, because a web page can let its own name point to this member (DNS rebinding).
	AllowedHosts []string
	// AllowsHost reports whether requests may use a further host name, such as a name in the current certificate. It may be nil.
	AllowsHost func(name string) bool
	// AllowedOrigins are other web origins ("https://console.example.com") whose pages may use the API.
	AllowedOrigins []string
	// Super is the digest identity ("user:base64(sha1(user:password))"), or "sasl:NAME", that has all permissions; "" for none.
	Super string
	// Development lets every caller manage accounts and rules until there is a rule.
	Development bool
	// Audit gets the audit log, one line of JSON with each call of Write. The default discards it.
	Audit io.Writer
	// AuditWrites adds all writes to the audit log.
	AuditWrites bool

	// Endpoints are the URLs of the members. WebSocket clients get them, to connect to another member.
	Endpoints []string

	// Settings are the member's options, for /v1/cluster/config.
	Settings []Setting
	// Networked says that the member listens for clients on an address other than loopback.
	Networked bool
	// Examine updates those conditions of the member that it checks only now and then. It is called for /v1/cluster/vitals
	// and /v1/cluster/may-stop, and may be nil.
	Examine func(context.Context)

	// Platform is what runs this process. Repairs name its tools.
	Platform platform.Platform
	// AdminSocket is the absolute path of the administration socket, for repairs; "" for none.
	AdminSocket string

	// Lab serves the requests below /ui/lab, without this prefix, and the console links to it. It may be nil.
	Lab http.Handler

	// NoFastPath lets net/http serve all requests. Otherwise Serve reads the simplest ones itself, which is faster.
	NoFastPath bool

	// Guard is the result of NewGuard, if other front ends share it. By default, the server has its own.
	Guard *access.Guard

	Limits Limits
}

func (c Config) withDefaults() Config {
	c.Logger, c.Limits = cmp.Or(c.Logger, slog.New(slog.DiscardHandler)), withDefaultLimits(c.Limits)
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Metrics == nil {
		c.Metrics = metrics.New()
	}
	return c
}

// Limits limit what clients can use of a member; [frontend.Limits] describes the fields. A zero field stands for the default in
// DefaultLimits.
type Limits = frontend.Limits

// DefaultLimits returns the defaults.
func DefaultLimits() Limits {
	return Limits{
		Conns: 16_384, Requests: 4096, Watches: 10_000, BodyBytes: budget.DefaultBodies, AnswerBytes: budget.DefaultAnswers,
		Subscriptions: 250_000, PipelinedRequests: 16_384, ConnRate: 5000, ConnRequests: 1024, ConnWatches: 10_000,
		HeaderBytes: 16 << 10, HeaderTimeout: 5 * time.Second, BodyTimeout: 30 * time.Second, IdleTimeout: 2 * time.Minute,
		RequestTimeout: 10 * time.Second, WriteTimeout: 30 * time.Second, PollMax: 10 * time.Minute,
		Bookmark: 5 * time.Second, DrainTimeout: 10 * time.Second,
	}
}

func withDefaultLimits(l Limits) Limits {
	d := DefaultLimits()
	l.Conns = cmp.Or(l.Conns, d.Conns)
	l.Requests = cmp.Or(l.Requests, d.Requests)
	l.Watches = cmp.Or(l.Watches, d.Watches)
	l.BodyBytes = cmp.Or(l.BodyBytes, d.BodyBytes)
	l.AnswerBytes = cmp.Or(l.AnswerBytes, d.AnswerBytes)
	l.ConnRate = cmp.Or(l.ConnRate, d.ConnRate)
	l.ConnRequests = cmp.Or(l.ConnRequests, d.ConnRequests)
	l.ConnWatches = cmp.Or(l.ConnWatches, d.ConnWatches)
	l.Subscriptions = cmp.Or(l.Subscriptions, d.Subscriptions)
	l.PipelinedRequests = cmp.Or(l.PipelinedRequests, d.PipelinedRequests)
	l.HeaderBytes = cmp.Or(l.HeaderBytes, d.HeaderBytes)
	l.HeaderTimeout = cmp.Or(l.HeaderTimeout, d.HeaderTimeout)
	l.BodyTimeout = cmp.Or(l.BodyTimeout, d.BodyTimeout)
	l.IdleTimeout = cmp.Or(l.IdleTimeout, d.IdleTimeout)
	l.RequestTimeout = cmp.Or(l.RequestTimeout, d.RequestTimeout)
	l.WriteTimeout = cmp.Or(l.WriteTimeout, d.WriteTimeout)
	l.PollMax = cmp.Or(l.PollMax, d.PollMax)
	l.Bookmark = cmp.Or(l.Bookmark, d.Bookmark)
	l.DrainTimeout = cmp.Or(l.DrainTimeout, d.DrainTimeout)
	return l
}
