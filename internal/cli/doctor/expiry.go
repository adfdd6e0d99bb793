package doctor

import (
	"fmt"
	"time"

	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/health/platform"
)

const tokenWarning = 14 * day

// adviseRenewal replaces the repair of the members' conditions by the steps for their platform.
func (c *Cluster) adviseRenewal() {
	c.amend(func(f *health.Finding) {
		f.Steps = []health.Step{
			step("renew it where you keep the CA", "coord", "tls", "init", "certs"),
			step("copy the files of certs/NAME to the tls-dir of each member; it loads them within a minute"),
		}
		if c.Health.Platform.Name == platform.Pod {
			f.Steps = []health.Step{step("renew the Secret with the members' certificate, or see why cert-manager doesn't; the pods load it without a restart")}
		}
	}, condition.CertificateExpiring.ID, condition.CertificateUrgent.ID, condition.CertificateExpired.ID)
}

func tokens(c *Cluster) (all []health.Finding) {
	for _, t := range c.newest().Tokens {
		left := timeOf(t.Expires).Sub(c.Now)
		problem := fmt.Sprintf("the token %s of the account %s %s", t.Name, t.Account, expiry(left))
		remove := step("remove the old token when no client uses it", "coord", "accounts", "token", "rm", t.Account, t.Name)
		var lifetime time.Duration
		if t.Added != 0 && left > 0 {
			lifetime = timeOf(t.Expires).Sub(timeOf(t.Added))
		}
		switch soon, urgent := condition.Expiry(left.Abs(), lifetime, tokenWarning); {
		case left > 0 && !soon:
		case !t.Successor:
			all = append(all, finding(health.CriticalIf(urgent), problem,
				step("give its clients a new token", "coord", "accounts", "token", "add", t.Account, "--ttl", "2160h"), remove))
		case left > 0:
			all = append(all, finding(condition.Note, problem+"; the account has another that is valid for longer", remove))
		}
	}
	return all
}
