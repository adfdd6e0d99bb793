package api_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord/discovery"
)

// Tests of who may change the status of a service's instance.

const (
	setCritical = `PATCH /v1/services/x/instances/i {"status":"critical","reason":"repair"}`
	setPassing  = `PATCH /v1/services/x/instances/i {"status":"passing"}`
)

func (o *outage) wantStatus(status string) {
	o.Helper()
	if got := o.want(200, nil, "GET /v1/services/x/instances/i").Status; got != status {
		o.Fatalf("the instance is %v, want %s", got, status)
	}
}

// TestPassingFromOperator: it ends an override and the first status, but no report of the instance.
func TestPassingFromOperator(t *testing.T) {
	type step struct {
		own     bool // in the instance's session
		request string
	}
	report := func(health string) step { return step{true, "PATCH /v1/services/x/instances/i {" + health + "}"} }
	register := func(health string) step {
		return step{true, instance + ` {"address":"10.0.0.1","port":1,` + health + "}"}
	}
	disable, enable := step{request: setCritical}, step{request: setPassing}
	const (
		passing  = `"status":"passing"`
		warning  = `"status":"warning"`
		critical = `"status":"critical"`
		reason   = `,"reason":"no database"`
	)

	for _, test := range []struct {
		name, registered string
		steps            []step
		want             string // after an operator's passing, however often that arrives
	}{
		{"a repair ends", passing, []step{disable}, "passing"},
		{"a repair ends after a registration", passing, []step{disable, register(passing)}, "passing"},
		{"the instance has recovered", passing, []step{report(critical), disable, report(passing)}, "passing"},

		{"smoke test", critical, nil, "passing"},
		{"registered again", critical, []step{register(critical), register(critical + `,"tags":["a"]`)}, "passing"},
		{"smoke test with a reason", critical + reason, nil, "passing"},

		{"sick before a repair", warning, []step{disable}, "warning"},
		{"sick during a repair", passing, []step{disable, report(critical)}, "critical"},
		{"report with a reason", critical, []step{report(critical + reason)}, "critical"},

		{"report", passing, []step{report(critical)}, "critical"},
		{"warning after a smoke test", critical, []step{enable, report(warning)}, "warning"},
		{"report of the first status", critical, []step{report(critical)}, "critical"},
		{"report by a registration", passing, []step{register(critical)}, "critical"},
		{"registration after a report", critical, []step{report(critical), register(critical)}, "critical"},
		{"report after a registration", critical, []step{register(critical), report(critical)}, "critical"},
	} {
		inOutage(t, test.name, func(o *outage) {
			s := o.session()
			o.want(201, s, register(test.registered).request)
			for _, step := range test.steps {
				o.want(200, map[bool]*reply{true: s}[step.own], step.request)
			}

			for range 3 {
				o.want(200, nil, setPassing)
				o.wantStatus(test.want)
			}
		})
	}

	inOutage(t, "it doesn't hide a failing check", func(o *outage) {
		session, err := o.Client(o.T).Session(o.Context())
		if err != nil {
			o.Fatal(err)
		}
		defer session.Close(o.Context())
		sick := discovery.Check{Name: "sick", Probe: func(context.Context) error { return errors.New("no database") }}
		x := discovery.Instance{Service: "x", ID: "i", Address: "10.0.0.1", Port: 1}
		if _, err := discovery.Register(o.Context(), session, x, discovery.WithChecks(sick)); err != nil {
			o.Fatal(err)
		}
		o.pass(5 * time.Second)

		o.want(200, nil, setPassing)
		o.wantStatus("critical")
	})
}

// TestReplacedInstance: a run that is shutting down can't change the status of its successors.
func TestReplacedInstance(t *testing.T) {
	const replace = instance + "?replace" + address
	refused := func(o *outage, old *reply) {
		o.Helper()
		o.want(409, old, setCritical)
		o.wantStatus("passing")

		o.want(200, o.session(), setCritical) // an operator may have a session
		o.want(409, old, setPassing)
		o.wantStatus("critical")
	}

	inOutage(t, "with its own lease", func(o *outage) {
		old, last := o.session(), o.session()
		o.want(201, old, replace)
		o.want(201, o.session(), replace)
		o.want(201, last, replace)
		o.want(200, last, replace)
		o.want(200, last, setPassing)
		refused(o, old)
	})
	inOutage(t, "with the lease of its registration", func(o *outage) {
		old := o.acquire(nil, grantKinds["instance"])
		o.want(200, nil, "DELETE /v1/services/x/instances/i")
		o.want(201, o.session(), instance+address)
		refused(o, old)
	})
	inOutage(t, "the name of a lease means nothing", func(o *outage) {
		o.want(201, o.session(), instance+address)
		operator := o.want(201, nil, `POST /v1/leases {"name":"x/i"}`)
		operator.Session = operator.ID.(string)
		o.want(200, operator, setCritical)
	})
}
