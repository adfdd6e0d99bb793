package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/coord-kv/coord/internal/base/lazy"
)

// Principal is the name of a client or a service.
type Principal struct {
	Parts []string
	Realm string
}

func (p Principal) String() string { return strings.Join(p.Parts, "/") + "@" + p.Realm }

// Names turns principals into the names that ZooKeeper gives them.
type Names struct {
	Rules                   Rules
	RemoveHost, RemoveRealm bool
}

// Rules are rules of auth_to_local. The zero value is DEFAULT.
type Rules struct {
	text string
	all  []rule
}

func (r Rules) String() string { return cmp.Or(r.text, "DEFAULT") }

// rule is DEFAULT if it is zero. Otherwise it is RULE:[parts:format](match)s/from/to/g.
type rule struct {
	parts       int
	format, to  string
	match, from *regexp.Regexp // may be nil
	everywhere  bool
}

var (
	ruleSyntax = lazy.Regexp(`^(?:DEFAULT|RULE:\[([1-9]):([^\]]*)\](\([^)]*\))?(s/([^/]*)/([^/]*)/(g)?)?)`)
	parameter  = lazy.Regexp(`\$\d*`)
	reference  = lazy.Regexp(`\\.|\$\d?`)
)

// ParseRules reads rules in ZooKeeper's notation, with the regular expressions of Go.
func ParseRules(text string) (Rules, error) {
	var all []rule
	var texts []string
	for rest := strings.TrimSpace(text); rest != ""; {
		m := ruleSyntax().FindStringSubmatch(rest)
		if m == nil {
			return Rules{}, fmt.Errorf("has %.60q, which is neither DEFAULT nor RULE:[N:FORMAT](PATTERN)s/FROM/TO/", rest)
		}
		r, err := parseRule(m)
		if err != nil {
			return Rules{}, fmt.Errorf("has the invalid rule %.200q: %w", m[0], err)
		}
		all = append(all, r)
		texts = append(texts, m[0])
		rest = strings.TrimSpace(rest[len(m[0]):])
	}
	if all == nil {
		return Rules{}, errors.New("is empty")
	}
	return Rules{strings.Join(texts, " "), all}, nil
}

// parseRule takes the groups of ruleSyntax.
func parseRule(m []string) (r rule, err error) {
	r.parts, _ = strconv.Atoi(m[1])
	r.format, r.everywhere = m[2], m[7] != ""
	for _, s := range parameter().FindAllString(r.format, -1) {
		if i, err := strconv.Atoi(s[1:]); err != nil || i > r.parts {
			return r, fmt.Errorf("its format has %s, but only $0 to $%d exist", s, r.parts)
		}
	}
	if m[3] != "" {
		if r.match, err = regexp.Compile("^" + m[3] + "$"); err != nil {
			return r, err
		}
	}
	if m[4] == "" {
		return r, nil
	}
	if r.from, err = regexp.Compile(m[5]); err != nil {
		return r, err
	}
	// Java reads $1_x as a group and text, and escapes with a backslash. Go would read a group with the name 1_x.
	r.to = reference().ReplaceAllStringFunc(m[6], func(s string) string {
		if s[0] == '\\' {
			return strings.ReplaceAll(s[1:], "$", "$$")
		}
		if s == "$" || int(s[1]-'0') > r.from.NumSubexp() {
			err = fmt.Errorf("its replacement has %s, which isn't a group", s)
		}
		return "${" + s[1:] + "}"
	})
	return r, err
}

// apply returns the short name of a principal, if the rule fits it.
func (r rule) apply(p Principal, home string) (name string, fits bool) {
	if r.parts == 0 {
		return p.Parts[0], p.Realm == home
	}
	if r.parts != len(p.Parts) {
		return "", false
	}
	values := append([]string{p.Realm}, p.Parts...)
	name = parameter().ReplaceAllStringFunc(r.format, func(s string) string {
		i, _ := strconv.Atoi(s[1:])
		return values[i]
	})
	switch {
	case r.match != nil && !r.match.MatchString(name):
		return "", false
	case r.from == nil:
	case r.everywhere:
		name = r.from.ReplaceAllString(name, r.to)
	default:
		if at := r.from.FindStringSubmatchIndex(name); at != nil {
			name = name[:at[0]] + string(r.from.ExpandString(nil, r.to, name, at)) + name[at[1]:]
		}
	}
	return name, true
}

// isSimple reports whether s can be a part of a name. With a separator in it, two principals could have the same name.
func isSimple(s string) bool { return s != "" && utf8.ValidString(s) && !strings.ContainsAny(s, "/@") }

// of returns the name of a principal. The first rule that fits gives a short name, to which the host and the realm are added again.
// Without a short name, the principal keeps its full one, so that it can't pass for a user of the realm home.
func (n *Names) of(p Principal, home string) (string, *Error) {
	if len(p.Parts) < 1 || len(p.Parts) > 2 || !isSimple(p.Realm) || slices.ContainsFunc(p.Parts, func(s string) bool { return !isSimple(s) }) {
		return "", fail(Invalid, "the principal %.200q isn't NAME@REALM or NAME/HOST@REALM", p)
	}
	rules := n.Rules.all
	if rules == nil {
		rules = []rule{{}}
	}
	for _, r := range rules {
		name, fits := r.apply(p, home)
		if !fits {
			continue
		}
		if !isSimple(name) {
			break
		}
		if len(p.Parts) == 2 && !n.RemoveHost {
			name += "/" + p.Parts[1]
		}
		if !n.RemoveRealm {
			name += "@" + p.Realm
		}
		return name, nil
	}
	return p.String(), nil
}
