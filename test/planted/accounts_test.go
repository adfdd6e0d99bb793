package planted

func init() { bugs = append(bugs, accountBugs...) }

// accountBugs are bugs in the limits of accounts.
var accountBugs = []bug{
	{"rate-drops-limits", "setting the rate of an account removes its other limits", []edit{
		{"fsm/accounts.go", `old.Tokens, old.Limits,`, `old.Tokens, room.AccountLimits{},`},
	}, "fsm"},
	{"limit-refuses-resumed-session", "a holder can't resume its session at a full account", []edit{
		{"internal/front/ws/hello.go", `Connect(c.who(), f.Resume != nil)`, `Connect(c.who(), false)`},
	}, "test/whole"},
	{"refused-login-loops", "a refused ZooKeeper client opens one session after the other", []edit{
		{"internal/front/zk/account.go", `if !noted || established(v, id) {`, `if !noted || !v.Alive(id) {`},
	}, "internal/front/zk"},
}
