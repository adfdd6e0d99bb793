package config

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/cluster/peer"
)

// These are the types of options. Each is a pflag.Value for a field of a Config. If Set fails, the field doesn't
// change. The error says what the value must be, and the caller adds the name of the option.

// path is a file or directory. A leading ~/ is the home directory, no matter where the option is set.
type path struct{ p *string }

func (v path) String() string { return *v.p }
func (v path) Type() string   { return "path" }
func (v path) bounds() string { return "" }
func (v path) Set(s string) error {
	err := printable(s)
	if err == nil {
		s, err = userfile.Path(s)
	}
	if err != nil {
		return err
	}
	*v.p = s
	return nil
}

// boolean is a flag that can be used without a value.
type boolean struct{ p *bool }

func (v boolean) String() string { return strconv.FormatBool(*v.p) }
func (v boolean) Type() string   { return "bool" }
func (v boolean) bounds() string { return "" }
func (v boolean) Set(s string) error {
	b, err := strconv.ParseBool(s)
	if err != nil {
		return errors.New("must be true or false")
	}
	*v.p = b
	return nil
}

// maxText is the maximum length of a value in bytes.
const maxText = 16 << 10

func printable(s string) error {
	switch {
	case s == "":
		return errors.New("is empty")
	case len(s) > maxText:
		return fmt.Errorf("has %d bytes; at most %d are allowed", len(s), maxText)
	case !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl):
		return errors.New("has control characters, or is not UTF-8")
	case strings.Contains(s, "${"):
		return errors.New("has ${…}, which is not expanded here: give the option as an environment variable instead")
	}
	return nil
}

// name is the name of a member.
type name struct{ p *string }

func (v name) String() string { return *v.p }
func (v name) Type() string   { return "name" }
func (v name) bounds() string { return "1 to 63 letters, digits, '.', '-' and '_'" }
func (v name) Set(s string) error {
	if err := checkName(s); err != nil {
		return err
	}
	*v.p = s
	return nil
}

func checkName(s string) error {
	ok := func(r rune) bool {
		return r < utf8.RuneSelf && (unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune(".-_", r))
	}
	if err := printable(s); err != nil {
		return err
	}
	if len(s) > 63 || strings.ContainsFunc(s, func(r rune) bool { return !ok(r) }) {
		return fmt.Errorf("%q isn't a valid member name: it must have %s", short(s), name{}.bounds())
	}
	return nil
}

// address is host:port. Without a host but with a colon it means all interfaces; a port alone means this machine.
type address struct{ p *string }

func (v address) String() string { return *v.p }
func (v address) Type() string   { return "host:port" }
func (v address) bounds() string { return "" }
func (v address) Set(s string) error {
	if isNumber(s) {
		s = "127.0.0.1:" + s
	}
	if err := checkAddress(s); err != nil {
		return err
	}
	*v.p = s
	return nil
}

func checkAddress(s string) error {
	if err := printable(s); err != nil {
		return err
	}
	_, port, err := net.SplitHostPort(s)
	if err != nil {
		return fmt.Errorf("%q must be host:port, such as 127.0.0.1:7070", short(s))
	}
	if n, err := strconv.Atoi(port); err != nil || n < 1 || n > math.MaxUint16 {
		return fmt.Errorf("%q must have a port from 1 to 65535", short(s))
	}
	return nil
}

// members is a list of name=host:port.
type members struct{ p *[]peer.Member }

func (v members) Type() string   { return "members" }
func (v members) bounds() string { return "" }
func (v members) String() string {
	var parts []string
	for _, m := range *v.p {
		parts = append(parts, m.Name+"="+m.Addr)
	}
	return strings.Join(parts, ",")
}

// maxMembers is the maximum number of members in the list.
const maxMembers = 63

func (v members) Set(s string) error {
	var all []peer.Member
	for part := range strings.SplitSeq(s, ",") {
		m, err := parseMember(strings.TrimSpace(part))
		if err != nil {
			return err
		}
		for _, other := range all {
			if other.Name == m.Name || other.Addr == m.Addr {
				return fmt.Errorf("has %s=%s and %s=%s: names and addresses must be unique",
					other.Name, other.Addr, m.Name, m.Addr)
			}
		}
		all = append(all, m)
		if len(all) > maxMembers {
			return fmt.Errorf("has more than %d members", maxMembers)
		}
	}
	*v.p = all
	return nil
}

func parseMember(s string) (m peer.Member, err error) {
	var ok bool
	m.Name, m.Addr, ok = strings.Cut(s, "=")
	if !ok {
		return m, fmt.Errorf("has %q, which is not name=host:port", s)
	}
	if err := checkName(m.Name); err != nil {
		return m, fmt.Errorf("has %q: the name %w", s, err)
	}
	if err := checkAddress(m.Addr); err != nil {
		return m, fmt.Errorf("has %q: the address %w", s, err)
	}
	if host, _, _ := net.SplitHostPort(m.Addr); host == "" {
		return m, fmt.Errorf("has %q: the address needs a host to which other members can connect", s)
	}
	return m, nil
}

type choice struct {
	p   *string
	all []string
}

func (v choice) String() string { return *v.p }
func (v choice) Type() string   { return "word" }
func (v choice) bounds() string { return strings.Join(v.all, ", ") }
func (v choice) Set(s string) error {
	if !slices.Contains(v.all, s) {
		return fmt.Errorf("%q must be one of %s", short(s), v.bounds())
	}
	*v.p = s
	return nil
}

// list is a list of strings separated by commas. If a flag is repeated, only the last list counts, as for all options.
type list struct {
	p     *[]string
	check func(string) error
}

func (v list) String() string { return strings.Join(*v.p, ",") }
func (v list) Type() string   { return "list" }
func (v list) bounds() string { return "" }
func (v list) Set(s string) error {
	var all []string
	for part := range strings.SplitSeq(s, ",") {
		part = strings.TrimSpace(part)
		if part == "" && strings.Contains(s, ",") {
			return errors.New("has an empty item")
		}
		if err := printable(part); err != nil {
			return err
		}
		if err := v.check(part); err != nil {
			return err
		}
		all = append(all, part)
	}
	*v.p = all
	return nil
}

func checkHost(s string) error {
	if s != "*" && strings.ContainsAny(s, " /:*@") {
		return fmt.Errorf("has %q: use only the host name, without scheme, port or wildcard", s)
	}
	return nil
}

func checkOrigin(s string) error {
	if err := http.NewCrossOriginProtection().AddTrustedOrigin(s); err != nil {
		return fmt.Errorf("has %q: an origin must be https://host or https://host:port", s)
	}
	return nil
}

// digest is an identity of ZooKeeper's digest scheme, or sasl:NAME. String is for people, and leaves out the hash.
type digest struct{ p *string }

func (v digest) Type() string   { return "digest" }
func (v digest) bounds() string { return "" }
func (v digest) String() string {
	if user, _, _ := strings.Cut(*v.p, ":"); isDigest(*v.p) {
		return user + ":…"
	}
	return *v.p
}

func isDigest(s string) bool {
	user, hash, _ := strings.Cut(s, ":")
	sum, err := base64.StdEncoding.Strict().DecodeString(hash)
	return err == nil && len(sum) == 20 && printable(user) == nil
}

func (v digest) Set(s string) error {
	if name, isSASL := strings.CutPrefix(s, "sasl:"); !isDigest(s) && (!isSASL || printable(name) != nil) {
		return errors.New("must be sasl:NAME or user:base64(sha1(user:password)); to create the latter, run: " +
			"printf 'ann:%s' \"$(printf ann:password | openssl sha1 -binary | base64)\"")
	}
	*v.p = s
	return nil
}

// duration is a time between lo and hi, in whole milliseconds.
type duration struct {
	p      *time.Duration
	lo, hi time.Duration
}

func (v duration) String() string { return units.FormatDuration(*v.p) }
func (v duration) Type() string   { return "duration" }
func (v duration) bounds() string {
	return units.FormatDuration(v.lo) + " to " + units.FormatDuration(v.hi)
}
func (v duration) Set(s string) error {
	d, err := units.Duration(s)
	switch {
	case err != nil:
		return fmt.Errorf("%q %w", short(s), err)
	case d < v.lo || d > v.hi:
		return fmt.Errorf("%s must be %s", s, v.bounds())
	case d%time.Millisecond != 0:
		return fmt.Errorf("%s must be whole milliseconds", s)
	}
	*v.p = d
	return nil
}

// size is a number of bytes between lo and hi.
type size[T int | int64] struct {
	p      *T
	lo, hi int64
}

func (v size[T]) String() string {
	if int64(*v.p) < v.lo {
		return "" // there is no default
	}
	return units.FormatSize(int64(*v.p))
}
func (v size[T]) Type() string   { return "size" }
func (v size[T]) bounds() string { return units.FormatSize(v.lo) + " to " + units.FormatSize(v.hi) }
func (v size[T]) Set(s string) error {
	n, err := units.Size(s)
	if err != nil && (s != "0" || v.lo > 0) { // 0 needs no unit
		return fmt.Errorf("%q %w", short(s), err)
	}
	if n < v.lo || n > v.hi {
		return fmt.Errorf("%s must be %s", s, v.bounds())
	}
	*v.p = T(n)
	return nil
}

// number is a number between lo and hi.
type number struct {
	p      *int
	lo, hi int
}

func (v number) String() string {
	if *v.p == 0 && v.lo > 0 {
		return "" // there is no default
	}
	return strconv.Itoa(*v.p)
}
func (v number) Type() string   { return "int" }
func (v number) bounds() string { return fmt.Sprintf("%d to %d", v.lo, v.hi) }
func (v number) Set(s string) error {
	n, err := units.Int[int](s)
	if err != nil {
		return fmt.Errorf("%q %w (%s)", short(s), err, v.bounds())
	}
	if n < v.lo || n > v.hi {
		return fmt.Errorf("%q must be a whole number from %d to %d", short(s), v.lo, v.hi)
	}
	*v.p = n
	return nil
}

// isNumber reports whether s is a decimal integer, which may be negative.
func isNumber(s string) bool {
	s = strings.TrimPrefix(s, "-")
	return s != "" && strings.Trim(s, "0123456789") == ""
}
