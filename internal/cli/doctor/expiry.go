package doctor

import (
	"fmt"

	"github.com/coord-kv/coord/internal/protocol/health"
)

const (
	tokenWarning   = 14 * day
	expiryCritical = 2 * day
)

func certificates(c *Cluster) (all []Finding) {
	for _, m := range c.Health.Members {
		if left := timeOf(m.CertificateExpires).Sub(c.Now); m.CertificateExpires != 0 && left < health.CertificateWarning {
			all = append(all, finding(criticalIf(left < expiryCritical), fmt.Sprintf("the TLS certificate of %s, or its CA, %s", m.Name, expiry(left)),
				step("renew it where you keep the CA", "coord", "tls", "init", "certs"),
				step("copy the files of certs/"+m.Name+" to the member's tls-dir; it loads them within a minute")))
		}
	}
	return all
}

func tokens(c *Cluster) (all []Finding) {
	for _, t := range c.newest().Tokens {
		left := timeOf(t.Expires).Sub(c.Now)
		problem := fmt.Sprintf("the token %s of the account %s %s", t.Name, t.Account, expiry(left))
		remove := step("remove the old token when no client uses it", "coord", "accounts", "token", "rm", t.Account, t.Name)
		switch {
		case left > tokenWarning:
		case !t.Successor:
			all = append(all, finding(criticalIf(left.Abs() < expiryCritical), problem,
				step("give its clients a new token", "coord", "accounts", "token", "add", t.Account, "--ttl", "2160h"), remove))
		case left > 0:
			all = append(all, finding(Note, problem+"; the account has another that is valid for longer", remove))
		}
	}
	return all
}
