package spec

import "github.com/coord-kv/coord/internal/health"

// The routes for coord doctor and coord debug.
var (
	ShowVitals = newRoute[None, health.Vitals](Info{
		Method: "GET", Path: "/v1/cluster/vitals", ID: "showVitals", Needs: AdministratorIfRules,
		Summary: "Show the recent measurements of this member",
		Detail:  "`coord doctor` derives its findings from them. The member first checks its files and its newest backup again. The request needs no quorum.",
		Answer:  "The measurements.",
	})
	ShowLog = newRoute[None, None](Info{
		Method: "GET", Path: "/debug/log", ID: "showLog", Needs: Administrator, Group: "health",
		Summary: "Read the end of this member's log",
		Answer:  "The last 1,000 messages since the member started, of level info and above.", Formats: plainText,
	})
)
