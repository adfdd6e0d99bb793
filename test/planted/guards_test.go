package planted

// Bugs by which a write loses its guard.
func init() {
	bugs = append(bugs, []bug{
		{"guards-step-unfenced", "only the first request of a large deletion has the fencing token", []edit{
			{"internal/cli/command/steps.go", `WriteOptions{Fence: d.fence}`, `WriteOptions{}`},
		}, "test/guards:TestGuards"},
	}...)
}
