package planted

func init() {
	bugs = append(bugs, []bug{
		{"tls-claimed-name", "a member's certificate is accepted with the id of another member", []edit{
			{"internal/peer/handshake.go", `name = n.nameOf(g.from.Member)`, `name = g.from.Name`},
		}, "internal/peer"},
		{"tls-meet-unverified", "a first start is answered without a check of the certificate", []edit{
			{"internal/peer/handshake.go", `n.cfg.TLS.verify(conn, theirs.Name)`, `nil`},
		}, "internal/peer"},
		{"tls-plain-accepted", "the peer port accepts plain TCP although TLS is required", []edit{
			{"internal/peer/tls.go", `t.Certs != nil && !t.Optional`, `false`},
		}, "internal/peer"},
		{"tls-downgrade", "a member falls back to plain TCP although TLS is required", []edit{
			{"internal/peer/tls.go", `if t.Optional {`, `if true {`},
		}, "internal/peer"},
		{"tls-any-member", "the dialler accepts the certificate of any member", []edit{
			{"internal/peer/tls.go", `certs.MemberHost(member)`, `"localhost"`},
		}, "internal/peer"},
		{"tls-ca-not-reloaded", "a reload ignores a change of ca.crt alone", []edit{
			{"internal/certs/store.go", `!b.cas.Equal(old.cas) || `, ``},
		}, "internal/certs"},
		{"tls-one-usage", "a member starts with a certificate that it can't dial with", []edit{
			{"internal/certs/store.go", `range memberUsages`, `range memberUsages[:1]`},
		}, "internal/certs"},
		{"tls-hosts-dropped", "coord tls init removes the hosts of a member that is named without them", []edit{
			{"internal/certs/authority.go", `s.Hosts = old.Hosts`, ``},
		}, "internal/certs"},
	}...)
}
