package browser

import "testing"

// TestAccountLimits: the first screen leads to an account near its limit, except for other teams.
func TestAccountLimits(t *testing.T) {
	t.Parallel()
	m := startLate(t, 0)
	tokens := m.addTeam()
	m.do("PATCH", "/accounts/shop?sessions=5&results=16777216&connections=200&byte_rate=2097152&rate=500", "")
	m.token = tokens["shop"]
	for range 4 {
		m.session("web")
	}

	for _, name := range []string{"ops", "shop"} {
		p := m.open("")
		p.signIn(tokens[name])
		p.advice("Account shop uses 80 % of its sessions limit (4 of 5)", "coord accounts set --sessions 10 shop")
		p.inspectBoth("account-near-" + name)

		p.click(".brief a", "shop")
		p.see("td .warn", "4 of 5")
		p.gone("td", "guest")
		if name == "ops" {
			p.visit("accounts")
			p.see("td", "guest")
			p.inspectBoth("accounts")
		}
	}

	p := m.open("")
	p.signIn(tokens["guest"])
	p.visit("accounts")
	p.see("td", "guest")
	p.gone("td", "shop")
}
