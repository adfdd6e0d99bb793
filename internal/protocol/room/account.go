package room

// AccountLimits has the limits that op.LimitAccount sets, except the rate. 0 is no limit.
type AccountLimits struct{ Sessions, Results, Connections, ByteRate int64 }

// AccountUse is what an account uses of its limits.
type AccountUse struct {
	Sessions    Gauge `json:"sessions" doc:"sessions and leases in the cluster"`
	Results     Gauge `json:"results" doc:"bytes of the responses that are stored for retries"`
	Connections Gauge `json:"connections" doc:"lasting connections, streams and waiting requests at the member that responds"`
	ByteRate    Gauge `json:"byte_rate" doc:"bytes a second in writes above 16 KiB at the member that responds, averaged over about 10 s"`
}

// Gauge is the use of one limit.
type Gauge struct {
	Used  int64 `json:"used" doc:"may exceed the limit, because nothing is taken away"`
	Limit int64 `json:"limit" doc:"0 for no limit"`
}

// Reached reports whether there is a limit, and no room below it.
func (g Gauge) Reached() bool { return g.Limit > 0 && g.Used >= g.Limit }
