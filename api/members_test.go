package api

import (
	"strings"
	"testing"

	"github.com/coord-kv/coord/op"
)

var twoVoters = &op.InitMembers{Members: []op.Member{
	{Name: "n1", ID: 1, Role: op.Voter, Target: op.Voter}, {Name: "n2", ID: 2, Role: op.Voter, Target: op.Voter},
}}

func TestMemberRequests(t *testing.T) {
	w := &world{fixture: newClosed(t)}
	for _, row := range [][2]string{
		{`n3 {"learner":true,"replace":true}`, "bad_request"},
		{`n:3 {}`, "bad_request"},
		{`n3 {"peer_addr":"host"}`, "bad_request"},
		{`n3 {"peer_addr":":7071"}`, "bad_request"},
		{`n3 {"peer_addr":"http://host:7071"}`, "bad_request"},
		{`n2 {"peer_addr":"host:7071","learner":false}`, "bad_request"},
		{`n3 {"learner":false}`, "no_member"},
		{`n2 {}`, "precondition_failed"},
		{`n2 {"replace":true,"peer_addr":"[::1]:7071"}`, ""},
		{`n3 {}`, "reconfig_in_progress"},
		{`n2 {"replace":false}`, ""},
		{`n3`, ""},
	} {
		if code, body := w.ask("ops", "PUT /v1/cluster/members/"+row[0]); code != row[1] {
			t.Errorf("%s: %s, want %q", row[0], body, row[1])
		}
	}
	w = &world{fixture: newClosed(t, func(c *Config) { c.Development = true })}
	if _, body := w.ask("ops", "DELETE /v1/cluster/members/n2"); !strings.Contains(body, "are fixed") {
		t.Errorf("coord dev: %s", body)
	}
}
