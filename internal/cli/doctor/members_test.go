package doctor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coord-kv/coord/internal/protocol/health"
)

func TestConnectionLimitIsNoNetworkFault(t *testing.T) {
	const reason = "overloaded: 10.0.0.1 has used up its share of 60 connections at this member (option max-connections-per-ip)"
	all := unreachable(&Cluster{Health: &health.Report{
		Members: []health.Member{{Name: "n1", Up: true, Endpoint: "n1:7070", State: reason}},
		Silent:  []health.Silent{{Endpoint: "n2:7070", Reason: reason}},
	}})
	if text := fmt.Sprint(all); strings.Count(text, "raise that option") != 2 {
		t.Errorf("the findings are %s", text)
	}
}
