package planted

func init() {
	const (
		port     = "internal/zk"
		frontend = "internal/frontend"
		kerberos = "internal/zk/kerberos"
	)
	bugs = append(bugs, []bug{
		{"portable-kept-alive", "a stranger's pings keep a portable session alive", []edit{
			{port + "/session.go", ` || c.detached() {`, ` {`},
		}, port},
		{"portable-displaces", "a stranger with a portable session replaces its owner's connection", []edit{
			{port + "/server.go", `if c.detached() {`, `if false {`},
			{port + "/server.go", `old != nil && old.epoch > c.epoch`, `old != nil && c.epoch > 0 && old.epoch > c.epoch`},
		}, port},
		{"portable-any-login", "each admitted client can resume a portable session without nodes", []edit{
			{port + "/portable.go", `case s.Principal != "":`, `case false:`},
		}, port},
		{"portable-any-rule", "a rule for anyone lets all callers take the locks of an imported session", []edit{
			{port + "/portable.go", `!rules.Allows(path, auth, op.Make|op.Remove)`, `path == ""`},
		}, port},
		{"portable-owner-early", "a member records the owner of a session that older members don't record", []edit{
			{"fsm/session.go", `m.stateVersion < stateversion.PortableOwners || `, ``},
		}, "fsm"},
		{"holder-fills-share", "slow connections fill the share of their address", []edit{
			{frontend + "/holder.go", `part*float64(rest)`, `max(part, 1)*float64(rest)`},
		}, frontend},
		{"holder-pipeline-unseen", "a long pipeline doesn't count when a connection asks for the memory of a response", []edit{
			{port + "/output.go", `int64(c.in.bytes)`, `0`},
		}, port},
		{"notes-neighbour-closed", "the client that needs room for notifications is closed, not the one that holds it", []edit{
			{port + "/shares.go", `other.backlog.n > most`, `other.backlog.n > most && false`},
		}, port},
		{"fanout-twice", "the backlog notifies a connection that has fetched its notifications", []edit{
			{port + "/fanout.go", `c.nextFiring <= t.first+uint64(n)`, `true`},
		}, port},
		{"fanout-listener-waits", "a client that only listens waits for the backlog of others", []edit{
			{port + "/fanout.go", `t.work > fanOutBatch && f.work <= smallWork`, `false`},
		}, port},
		{"kerberos-any-realm", "a ticket may have passed any realm", []edit{
			{kerberos + "/transit.go", `!path[strings.ToUpper(realm)]`, `path == nil`},
		}, kerberos},
		{"sasl-users-quoted", "a finding quotes the file of SASL users", []edit{
			{"internal/server/zookeeper.go", `(err); ok {
		return nil, &userfile.Error{`, `(err); ok && false {
		return nil, &userfile.Error{`},
		}, "internal/server"},
	}...)
}
