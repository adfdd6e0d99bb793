package limits

import "fmt"

// AccountLimits has the limits that op.LimitAccount sets, except the rate. 0 is no limit.
type AccountLimits struct{ Sessions, Results, Connections, ByteRate int64 }

// LargeWrite is the size in bytes above which a write counts for the byte rate.
const LargeWrite = 16 << 10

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

// Ratio returns the used part of the limit, or 0 without a limit.
func (g Gauge) Ratio() float64 {
	if g.Limit == 0 {
		return 0
	}
	return float64(g.Used) / float64(g.Limit)
}

// Near reports whether the use deserves a warning. CoordAccountLimitNear has the same threshold.
func (g Gauge) Near() bool { return g.Ratio() >= 0.8 }

// Raised returns a limit to propose, which leaves room also if the use is above the present one.
func (g Gauge) Raised() int64 { return 2 * max(g.Used, g.Limit) }

// NamedGauge is a Gauge with what is needed to show it.
type NamedGauge struct {
	Gauge
	Name      string // the flag of coord accounts set, and the label of the metric
	PerMember bool
	bytes     bool
}

// Gauges returns the limits in the order in which they are shown.
func (u AccountUse) Gauges() [4]NamedGauge {
	return [...]NamedGauge{
		{Gauge: u.Sessions, Name: "sessions"},
		{Gauge: u.Results, Name: "results", bytes: true},
		{Gauge: u.Connections, Name: "connections", PerMember: true},
		{Gauge: u.ByteRate, Name: "byte-rate", PerMember: true, bytes: true},
	}
}

// String returns a text such as "850 of 1000", or only the use if there is no limit.
func (g NamedGauge) String() string {
	if g.Limit == 0 {
		return g.amount(g.Used)
	}
	return g.amount(g.Used) + " of " + g.amount(g.Limit)
}

// Warning returns a sentence that lacks the account as its subject.
func (g NamedGauge) Warning() string {
	return fmt.Sprintf("uses %d %% of its %s limit (%s)", 100*g.Used/max(g.Limit, 1), g.Name, g)
}

func (g NamedGauge) amount(n int64) string {
	switch {
	case !g.bytes:
		return fmt.Sprint(n)
	case n < 1<<10:
		return fmt.Sprintf("%d B", n)
	case n < 1<<20:
		return fmt.Sprintf("%.1f KiB", float64(n)/(1<<10))
	}
	return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
}
