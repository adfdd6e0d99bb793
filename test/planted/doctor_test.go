package planted

// Bugs in coord doctor and coord debug.
func init() {
	bugs = append(bugs, []bug{
		{"doctor-reveals-paths", "the vitals name a node in a directory that the caller may not list", []edit{
			{"internal/frontend/vitals/caller.go", `if path == op.Root {`, `if true {`},
		}, "internal/cli"},
		{"doctor-reveals-accounts", "the vitals show everybody the use of all accounts", []edit{
			{"internal/frontend/vitals/recorder.go", `if c.administers() {`, `if true {`},
		}, "internal/cli:TestDoctor/account-limit"},
		{"doctor-not-busiest-member", "an account's connections are those of the last member", []edit{
			{"internal/cli/doctor/accounts.go", `g.Used <= most[key]`, `false`},
		}, "internal/cli:TestDoctor/account-limit"},
		{"doctor-step-is-trend", "one large write looks like a disk that fills up", []edit{
			{"internal/frontend/vitals/recorder.go", `min(rate(first, middle), rate(middle, last))`, `rate(first, last)`},
		}, "internal/cli"},
		{"doctor-misses-jump-back", "a clock that jumps back isn't reported", []edit{
			{"internal/frontend/vitals/recorder.go", `jump.Abs() > largest.Abs()`, `jump > largest`},
		}, "internal/cli"},
		{"doctor-hot-paths-stay", "a full table of sampled paths never takes a new path", []edit{
			{"internal/frontend/metrics/frequent.go", `delete(h.current, key)`, `_ = key`},
		}, "internal/frontend/metrics"},
		{"health-drops-relayed", "status at one member hides the conditions of the others", []edit{
			{"internal/health/merge.go", `m.Conditions = s.Conditions`, `m.Conditions = nil`},
		}, "internal/health"},
		{"health-empty-member-counts", "a member on an empty directory counts as a voter that is up", []edit{
			{"internal/health/merge.go", `(one.Cluster == r.Cluster || s.Up)`, `true`},
		}, "internal/cli"},
		{"doctor-blind-is-fine", "doctor exits with 0 although it has checked no member", []edit{
			{"internal/cli/admincmd/doctor.go", `return f.Kind == health.KindUnchecked`, `return false`},
		}, "internal/cli"},
		{"secret-behind-link-is-public", "a link to a key in a private directory causes a warning", []edit{
			{"internal/server/config/secrets.go", `name, err = filepath.EvalSymlinks(name)`, `_, err = filepath.EvalSymlinks(name)`},
		}, "internal/server/config"},
		{"debug-keeps-debug-log", "the archive has debug messages, which may quote requests", []edit{
			{"internal/frontend/vitals/log.go", `(tail, nil)`, `(tail, &slog.HandlerOptions{Level: slog.LevelDebug})`},
		}, "internal/frontend/vitals"},
	}...)
}
