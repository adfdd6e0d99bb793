package health

import (
	"cmp"
	"time"

	"github.com/coord-kv/coord/internal/protocol/condition"
)

// CertificateWarning is how long before the expiry of a certificate a report warns.
const CertificateWarning = condition.CertificateWarning

// checkCertificates warns of certificates that expire soon. An expired certificate degrades the cluster: open
// connections still work, but new ones fail.
func (r *Report) checkCertificates(now time.Time) {
	for _, m := range r.Members {
		expires := time.UnixMilli(int64(m.CertificateExpires))
		left, date := expires.Sub(now), expires.UTC().Format("2006-01-02 15:04 MST")
		switch {
		case m.CertificateExpires == 0 || left > CertificateWarning:
			continue
		case left > 0:
			r.say("the TLS certificate of %s expires on %s", m.Name, date)
		default:
			r.say("the TLS certificate of %s expired on %s: new connections fail", m.Name, date)
			r.Status = cmp.Or(r.Status, Degraded)
		}
		r.Next = cmp.Or(r.Next, "renew the certificates: coord tls init --help")
	}
}
