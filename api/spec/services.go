package spec

import (
	"time"

	"github.com/coord-kv/coord/op"
)

// The routes of services.
var (
	ListServices = newRoute[Poll, Services](Info{
		Method: "GET", Path: "/v1/services", ID: "listServices", Headers: Reading,
		Summary: "List the services that have instances, or wait until an instance changes", Answer: "All services, by name.",
	})
	ResolveService = newRoute[Resolve, Instances](Info{
		Method: "GET", Path: "/v1/services/{name}", ID: "resolveService", Headers: Reading,
		Summary: "List the instances of a service, or wait until one changes",
		Detail:  "A service that nobody has registered has no instances. From one poll to the next, no change is missed.",
		Answer:  "The instances that match, by ID.",
	})
	ListTargets = newRoute[TargetQuery, []ScrapeTarget](Info{
		Method: "GET", Path: "/v1/targets", ID: "listTargets", Group: "services", Headers: Reading,
		Summary: "List instances for the HTTP service discovery of Prometheus",
		Detail:  "Without `service`, services that the caller may not read are left out. If the rules let it read none at all, the error is `denied`.",
		Answer:  "A list with one object for each instance, by service and ID: `targets` has its address and port, and `labels` the rest.",
	})
	ReadInstance = newRoute[InstanceName, Instance](Info{
		Method: "GET", Path: "/v1/services/{name}/instances/{id}", ID: "readInstance", Headers: Reading,
		Summary: "Read one instance", Answer: "The instance as it is now.",
	})
	RegisterInstance = newRoute[Registration, Instance](Info{
		Method: "PUT", Path: "/v1/services/{name}/instances/{id}", ID: "registerInstance", Message: "register", Headers: WritingOnce,
		Summary: "Register an instance, or change one of the same session",
		Detail: "The instance lives as long as the session of `Coord-Session`. Without one, `ttl` makes a lease for it, whose ID and secret " +
			"are in the response. Keep it alive at the URL in `renew`, and change the instance with the lease as " +
			"`Coord-Session`. With an `Idempotency-Key`, a retry finds the same lease. With `hold`, the instance lives as long as the connection. " +
			"A change keeps the `tags`, `meta` and `status` that the request leaves out. `[]` and `{}` empty the first two.",
		Answer: "The instance was registered before, and has changed.",
		Also:   Response{Status: 201, Answer: "The instance is new.", Out: Instance{}}, Location: true, Event: "registered",
	})
	UpdateInstance = newRoute[InstanceStatus, Instance](Info{
		Method: "PATCH", Path: "/v1/services/{name}/instances/{id}", ID: "updateInstance", Headers: Writing,
		Summary: "Change the status of an instance, whoever has registered it",
		Detail: "Unless `Coord-Session` is the instance's own session, `warning` and `critical` are an override: the ID has no better status, " +
			"even if it is registered again, until such a request sets `passing` or the ID is removed without `Coord-Session`. " +
			"If there is no override, `passing` replaces the status with which the instance has registered, unless it has " +
			"since reported a status, by `PATCH` or another `PUT`, or had an override. " +
			"A session whose own instance has been replaced gets `not_holder`.",
		Answer: "The instance as it is now.",
	})
	DeregisterInstance = newRoute[InstanceName, Deregistered](Info{
		Method: "DELETE", Path: "/v1/services/{name}/instances/{id}", ID: "deregisterInstance", Message: "deregister", Headers: removing, ManualKey: true,
		Summary: "Remove an instance: with `Coord-Session` only one of that session, otherwise any", Answer: "The instance is removed.",
	})
)

// ServiceName names a service.
type ServiceName struct {
	Service string `json:"service" path:"name" required:"true" doc:"the service, a label as in DNS"`
}

// InstanceName names an instance of a service.
type InstanceName struct {
	ServiceName
	Instance string `json:"instance" path:"id" required:"true" doc:"the instance's ID"`

	Token op.Zxid `json:"token" route:"deregisterInstance" doc:"only the instance that was registered with this token"`
}

// Resolve has the parameters of ResolveService.
type Resolve struct {
	ServiceName
	Poll
	Matching
}

// TargetQuery has the parameters of ListTargets.
type TargetQuery struct {
	Services []string `json:"service" doc:"only instances of this service; can be repeated (default: all services)"`
	Matching
}

// ScrapeTarget is an instance in the form of Prometheus's HTTP service discovery.
type ScrapeTarget struct {
	Targets []string          `json:"targets" doc:"address and port of the instance"`
	Labels  map[string]string `json:"labels" doc:"their names begin with __meta_coord_"`
}

// Matching says which instances are meant.
type Matching struct {
	Passing bool     `json:"passing" doc:"only instances whose status is passing"`
	Tags    []string `json:"tag" doc:"only instances with this tag; if it is repeated, with all of them"`
}

// Registration has the parameters of RegisterInstance.
type Registration struct {
	InstanceName
	Address string            `json:"address" in:"body" required:"true" max:"253" doc:"IP address or host name"`
	Port    int               `json:"port" in:"body" required:"true" min:"1" max:"65535" doc:"port number"`
	Tags    []string          `json:"tags" in:"body" doc:"up to 32 tags"`
	Meta    map[string]string `json:"meta" in:"body" doc:"up to 32 values; an instance has up to 8 KiB"`
	Status  string            `json:"status" in:"body" schema:"InstanceStatus" doc:"passing, warning or critical (a new instance: passing)"`
	Reason  string            `json:"reason" in:"body" max:"256" doc:"reason for the status, on one line"`
	TTL     time.Duration     `json:"ttl" in:"body" only:"http" doc:"timeout of the lease that is made for the instance"`
	Secret  string            `json:"secret" in:"body" only:"http" doc:"secret of that lease: 16 random bytes as base64url without padding (default: one of the server)"`
	Replace bool              `json:"replace" doc:"take the ID over from another session, such as that of an earlier run of the program"`
	Hold    bool              `json:"hold" only:"http" doc:"hold it as long as the connection lives, and respond with a stream of events"`
}

// InstanceStatus has the parameters of UpdateInstance.
type InstanceStatus struct {
	InstanceName
	Status string `json:"status" in:"body" required:"true" schema:"InstanceStatus" doc:"passing, warning or critical"`
	Reason string `json:"reason" in:"body" max:"256" doc:"reason for the status, on one line"`
}

// Services has the services that have instances.
type Services struct {
	Services []Service `json:"services"`
	Next     op.Zxid   `json:"next" doc:"send this as since to wait for a change"`
	Omitted
}

// Service counts the instances of a service by their status.
type Service struct {
	Name     string   `json:"name"`
	Passing  int      `json:"passing"`
	Warning  int      `json:"warning"`
	Critical int      `json:"critical"`
	Tags     []string `json:"tags" doc:"of all instances"`
}

// Instances has the instances of a service that match.
type Instances struct {
	Service   string     `json:"service"`
	Instances []Instance `json:"instances"`
	Next      op.Zxid    `json:"next" doc:"send this as since to wait for a change"`
}

// Instance is an instance of a service.
type Instance struct {
	Service    string            `json:"service"`
	ID         string            `json:"id"`
	Address    string            `json:"address"`
	Port       int               `json:"port"`
	Tags       []string          `json:"tags"`
	Meta       map[string]string `json:"meta"`
	Status     string            `json:"status" schema:"InstanceStatus"`
	Reason     string            `json:"reason,omitempty" max:"256" doc:"reason for the status"`
	Since      op.Time           `json:"since" doc:"when it got its status"`
	Registered op.Time           `json:"registered"`
	Session    op.SessionID      `json:"session,omitzero" doc:"the session or lease that it belongs to"`
	Lease      *InstanceLease    `json:"lease,omitempty" doc:"the lease that was made for it"`

	// Only the response to a registration has these.
	Token   op.Zxid `json:"token,omitzero" doc:"tells this registration from others with the same ID"`
	Renew   string  `json:"renew,omitempty" doc:"URL that keeps the session alive and confirms this registration, by PUT"`
	Release string  `json:"release,omitempty" doc:"URL that removes this registration and no other, by DELETE"`
}

// InstanceLease is a lease that was made for an instance.
type InstanceLease struct {
	ID     op.SessionID `json:"id"`
	Secret string       `json:"secret" doc:"send it as Coord-Session-Secret; it isn't shown again"`
	TTL    Duration     `json:"ttl"`
}

// Deregistered confirms that an instance was removed.
type Deregistered struct {
	Service      string `json:"service"`
	ID           string `json:"id"`
	Deregistered bool   `json:"deregistered" enum:"true"`
}
