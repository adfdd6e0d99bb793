package doctor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/protocol/condition"
	"github.com/coord-kv/coord/internal/protocol/health"
)

// subjects has a finding for each certificate that rules or ACLs name only by its old text. Each member reports the certificates
// of its own clients.
func subjects(c *Cluster) (all []health.Finding) {
	var certs []health.OldSubject // without a place
	places := map[health.OldSubject][]string{}
	for _, m := range c.Members {
		for _, s := range m.OldSubjects {
			cert := health.OldSubject{Text: s.Text, Identity: s.Identity, Partial: s.Partial}
			if places[cert] == nil {
				certs = append(certs, cert)
			}
			if place := placeOf(s); !slices.Contains(places[cert], place) {
				places[cert] = append(places[cert], place)
			}
		}
	}
	for _, s := range certs {
		severity := condition.Note
		text := "an old text of its subject, which still matches"
		repair := askAdministrator
		if s.Partial {
			severity, text = condition.Warning, "an old text that drops a part of its subject, and doesn't match from state version 3 on"
		}
		problem := "a certificate is named by " + text
		if s.Identity != "" {
			problem = fmt.Sprintf("x509:%s is named x509:%s, %s", s.Identity, s.Text, text)
			repair = step("if this certificate is meant, add x509:" + s.Identity + " there; remove the old text once the state version is 3")
		}
		all = append(all, finding(severity, problem+": "+strings.Join(places[s], ", "), repair))
	}
	return all
}

func placeOf(s health.OldSubject) string {
	switch {
	case s.Rule:
		return "the rule of " + s.Path
	case s.Path == "":
		return "the ACL of a node that you may not see"
	}
	return "the ACL of " + s.Path
}
