package grpcresolver

import (
	"testing"

	"github.com/coord-kv/coord/coord/discovery"
)

// Some balancers read the endpoints, and others the addresses.
func TestStateHasBothForms(t *testing.T) {
	s := stateOf([]discovery.Instance{{Address: "a", Port: 1, Status: discovery.Passing}, {Address: "b", Port: 1, Status: discovery.Critical}})
	if len(s.Endpoints) != 1 || len(s.Addresses) != 1 || s.Addresses[0].Addr != "a:1" || s.Endpoints[0].Addresses[0].Addr != "a:1" {
		t.Errorf("%+v", s)
	}
}
