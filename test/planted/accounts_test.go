package planted

func init() { bugs = append(bugs, accountBugs...) }

// accountBugs are bugs in the limits of accounts.
var accountBugs = []bug{
	{"rate-drops-limits", "setting the rate of an account removes its other limits", []edit{
		{"fsm/accounts.go", `old.Tokens, old.Limits,`, `old.Tokens, limits.AccountLimits{},`},
	}, "fsm"},
	{"limit-refuses-resumed-session", "a holder can't resume its session at a full account", []edit{
		{"api/ws/hello.go", `Connect(c.who(), f.Resume != nil)`, `Connect(c.who(), false)`},
	}, "test/whole"},
	{"refused-login-loops", "a refused ZooKeeper client opens one session after the other", []edit{
		{"internal/zk/account.go", `if !noted || established(v, id) {`, `if !noted || !v.Alive(id) {`},
	}, "internal/zk"},
}
