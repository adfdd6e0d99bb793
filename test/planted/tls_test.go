package planted

func init() {
	bugs = append(bugs, []bug{
		{"tls-claimed-name", "a member's certificate is accepted with the id of another member", []edit{
			{"internal/cluster/peer/handshake.go", `name = n.nameOf(g.from.Member)`, `name = g.from.Name`},
		}, "internal/cluster/peer"},
		{"tls-meet-unverified", "a first start is answered without a check of the certificate", []edit{
			{"internal/cluster/peer/handshake.go", `n.cfg.TLS.verify(conn, theirs.Name)`, `nil`},
		}, "internal/cluster/peer"},
		{"tls-plain-accepted", "the peer port accepts plain TCP although TLS is required", []edit{
			{"internal/cluster/peer/tls.go", `t.Certs != nil && !t.Optional`, `false`},
		}, "internal/cluster/peer"},
		{"tls-downgrade", "a member falls back to plain TCP although TLS is required", []edit{
			{"internal/cluster/peer/tls.go", `if t.Optional {`, `if true {`},
		}, "internal/cluster/peer"},
		{"tls-any-member", "the dialler accepts the certificate of any member", []edit{
			{"internal/cluster/peer/tls.go", `certs.MemberHost(member)`, `"localhost"`},
		}, "internal/cluster/peer"},
		{"tls-ca-not-reloaded", "a reload ignores a change of ca.crt alone", []edit{
			{"internal/base/certs/store.go", `!b.cas.Equal(old.cas) || `, ``},
		}, "internal/base/certs"},
		{"tls-one-usage", "a member starts with a certificate that it can't dial with", []edit{
			{"internal/base/certs/store.go", `range memberUsages`, `range memberUsages[:1]`},
		}, "internal/base/certs"},
		{"tls-hosts-dropped", "coord tls init removes the hosts of a member that is named without them", []edit{
			{"internal/base/certs/authority.go", `s.Hosts = old.Hosts`, ``},
		}, "internal/base/certs"},
	}...)
}
