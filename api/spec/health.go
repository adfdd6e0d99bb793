package spec

const whoMayProfile = "Only callers on the member's own machine and the super user may do this."

var (
	plainText    = []string{"text/plain"}
	failedChecks = Response{Status: 503, Answer: "The checks, with the reason of each failure.", Out: None{}}
)

// The routes for probes and operators.
var (
	Livez = newRoute[None, None](Info{
		Method: "GET", Path: "/livez", ID: "livez", Needs: Public, Group: "health",
		Summary: "Check that the process serves HTTP", Answer: "The text `ok`.", Formats: plainText,
	})
	Readyz = newRoute[Readiness, None](Info{
		Method: "GET", Path: "/readyz", ID: "readyz", Needs: Public, Group: "health",
		Summary: "Check that clients should use this member", Answer: "The text `ok`.", Formats: plainText, Also: failedChecks,
	})
	Startupz = newRoute[None, None](Info{
		Method: "GET", Path: "/startupz", ID: "startupz", Needs: Public, Group: "health",
		Summary: "Check that the member has been ready once", Answer: "The text `ok`.", Formats: plainText, Also: failedChecks,
	})
	ShowMetrics = newRoute[None, None](Info{
		Method: "GET", Path: "/metrics", ID: "metrics", Needs: SignedIn, Group: "health", Summary: "Read the Prometheus metrics",
		Answer: "The metrics, in the text or the OpenMetrics format.", Formats: []string{"text/plain", "application/openmetrics-text"},
	})
	ListProfiles = newRoute[None, None](Info{
		Method: "GET", Path: "/debug/pprof/", ID: "listProfiles", Needs: AdministratorIfRules, Group: "health",
		Summary: "List the profiles of the process", Detail: whoMayProfile, Answer: "A page with links.", Formats: []string{"text/html"},
	})
	TakeProfile = newRoute[Profile, None](Info{
		Method: "GET", Path: "/debug/pprof/{profile}", ID: "takeProfile", Needs: AdministratorIfRules, Group: "health",
		Summary: "Take a profile of the process, for go tool pprof", Detail: whoMayProfile,
		Answer: "The profile.", Formats: []string{string(Raw), "text/plain"},
	})
	ShowVersion = newRoute[None, Build](Info{
		Method: "GET", Path: "/version", ID: "version", Needs: Public, Group: "health", Summary: "Show the member's release", Answer: "The release.",
	})
	ShowOpenAPI = newRoute[None, map[string]any](Info{
		Method: "GET", Path: "/openapi.json", ID: "openapi", Needs: Public, Group: "health",
		Summary: "Read the description of this API", Answer: "An OpenAPI 3.1 document.",
	})
)

// Readiness has the parameters of Readyz.
type Readiness struct {
	Verbose bool `json:"verbose" doc:"list each check"`
	Leader  bool `json:"leader" doc:"also check that this member is the leader, so that writes need no forwarding"`
}

// Profile has the parameters of TakeProfile. The maximum of Seconds is below the server's time limit for responses.
type Profile struct {
	Name    string `json:"profile" path:"profile" doc:"profile (CPU), heap, allocs, goroutine, block, mutex, threadcreate, trace or cmdline"`
	Seconds int    `json:"seconds" min:"1" max:"60" doc:"duration of the profile (default for CPU: 30)"`
	Debug   int    `json:"debug" min:"0" max:"2" doc:"above 0, respond with text"`
	GC      int    `json:"gc" min:"0" max:"1" doc:"1 to collect garbage first"`
}

// Build describes the program that a member runs.
type Build struct {
	Version  string `json:"version"`
	Revision string `json:"revision"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}
