package kerberos

import "strings"

// strayRealm returns a realm in the transited field of a ticket that isn't on the hierarchical path from the client's realm up
// to the common parent and down to the service's. It returns "" if there is none.
//
// Each realm on the way could have made up the client's name. So RFC 4120, 2.7 has the server check them unless the KDC has, and
// Active Directory never does (MS-KILE, "Ticket Flag Details"). The hierarchy is the default policy of RFC 4120, 1.2.
func strayRealm(transited []byte, client, service string) string {
	path := realmPath(strings.ToUpper(client), strings.ToUpper(service)) // Active Directory ignores the case
	previous := ""
	// The encoding is that of RFC 4120, 3.3.3.2. Names with escapes or in the style of X.500 are never on the path.
	for realm := range strings.SplitSeq(strings.TrimSuffix(string(transited), "\x00"), ",") {
		if realm == "" { // the realms between its neighbours, which are on the path if those are
			continue
		}
		if strings.HasSuffix(realm, ".") {
			realm += previous
		}
		if !path[strings.ToUpper(realm)] {
			return realm
		}
		previous = realm
	}
	return ""
}

// realmPath returns two realms and their parents, up to the first that they have in common.
func realmPath(a, b string) map[string]bool {
	path := map[string]bool{a: true, b: true}
	for a != b {
		if len(a) < len(b) {
			a, b = b, a
		}
		_, a, _ = strings.Cut(a, ".")
		path[a] = true
	}
	return path
}
