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

func TestPassingFromOperator(t *testing.T) {
	inOutage(t, "it sets the status", func(o *outage) {
		s := o.session()
		o.want(201, s, instance+` {"address":"10.0.0.1","port":1,"status":"critical","reason":"starting"}`)
		o.want(200, nil, setPassing)
		o.wantStatus("passing")

		o.want(200, s, `PATCH /v1/services/x/instances/i {"status":"warning"}`)
		o.want(200, nil, setPassing)
		o.wantStatus("passing")
	})
	inOutage(t, "it only ends an override, however often it arrives", func(o *outage) {
		o.want(201, o.session(), instance+` {"address":"10.0.0.1","port":1,"status":"warning"}`)
		o.want(200, nil, setCritical)
		for range 3 {
			o.want(200, nil, setPassing)
			o.wantStatus("warning")
		}
	})
	inOutage(t, "it doesn't hide a report", func(o *outage) {
		s := o.session()
		o.want(201, s, instance+` {"address":"10.0.0.1","port":1,"status":"critical","reason":"starting"}`)
		o.want(200, s, setCritical)

		o.want(200, nil, setPassing)
		o.wantStatus("critical")
	})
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
