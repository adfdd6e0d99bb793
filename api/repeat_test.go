package api_test

import (
	"encoding/json"
	"io"
	"strings"
	"testing"
	"time"
)

// Tests with real members, of waits that are repeated or overtaken.

// later sends a request to the good member, and returns where its status and body arrive.
func (o *outage) later(in *reply, request string) <-chan string {
	got := make(chan string, 1)
	go func() {
		resp, err := o.begin(o.Context(), o.good, in, request)
		if err != nil {
			got <- err.Error()
			return
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		got <- resp.Status + " " + string(body)
	}()
	o.pass(time.Second)
	return got
}

func (o *outage) gets(what string, got <-chan string, want string) {
	o.Helper()
	if response := <-got; !strings.Contains(response, want) {
		o.Errorf("%s gets %s; want %s", what, response, want)
	}
}

func TestWaitSeesTheEvent(t *testing.T) {
	inOutage(t, "barrier", func(o *outage) {
		o.want(200, nil, "PUT /v1/barriers/x")
		waiter := o.later(nil, "GET /v1/barriers/x?wait=1m")
		o.want(200, nil, `POST /v1/txn {"ops":[{"op":"delete","path":"/barriers/x"},{"op":"create","path":"/barriers/x"}]}`)
		o.gets("the waiter", waiter, `"closed":false`)
		o.gets("a later waiter", o.later(nil, "GET /v1/barriers/x?wait=1s"), `still_closed`)
	})
	inOutage(t, "latch", func(o *outage) {
		o.want(200, nil, "PUT /v1/latches/x?count=1")
		waiter := o.later(nil, "GET /v1/latches/x?wait=1m")
		o.want(200, nil, `POST /v1/txn {"ops":[{"op":"create","path":"/latches/x/a"},{"op":"delete","path":"/latches/x","recursive":true}]}`)
		o.gets("the waiter", waiter, `"open":true`)
	})
}

func TestBarrierRequestsRepeated(t *testing.T) {
	const enter, leave = "POST /v1/barriers/x/enter?count=2&wait=5m", "POST /v1/barriers/x/leave?wait="
	inOutage(t, "enter after a crash", func(o *outage) {
		s := o.session()
		o.stay(s, enter)
		o.Kill(o.bad)
		again := o.later(s, enter)
		o.pass(30 * time.Second) // the first request's session expires
		o.want(201, o.session(), enter)
		o.gets("the repeated request", again, "201")
	})
	inOutage(t, "enter before a hang-up", func(o *outage) {
		s := o.session()
		_, hangUp := o.stay(s, enter)
		again := o.later(s, enter)
		hangUp()
		o.pass(time.Second)
		o.want(201, o.session(), enter)
		o.gets("the repeated request", again, "201")
	})
	inOutage(t, "lost responses", func(o *outage) {
		slow := o.session()
		entered := o.later(slow, enter)
		var s reply // of a lease that the request opens
		json.Unmarshal([]byte(strings.TrimPrefix(<-o.later(nil, enter+"&ttl=10m"), "201 Created")), &s)
		o.gets("the first participant", entered, "201")
		o.want(201, &s, enter)
		o.want(409, &s, "POST /v1/barriers/x/enter?count=3")
		o.gets("a short leave", o.later(&s, leave+"1s"), `still_closed`)
		again := o.later(&s, leave+"5m")
		if len(again) > 0 {
			o.Fatalf("the repeated leave hasn't waited: %s", <-again)
		}
		o.want(200, slow, leave+"5m")
		o.gets("the repeated leave", again, `"over":true`)
	})
}
