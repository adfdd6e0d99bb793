package bind

import (
	"errors"
	"fmt"
	"iter"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/op"
)

// Query is the query of a request that is being read. Each method removes one parameter.
type Query struct {
	params  []param
	few     [2]param // memory of params, if it suffices
	Faults  Faults
	MaxWait time.Duration // the limit of Patience
	Advice  advice        // may be nil
}

// advice says why a route has no such parameter.
type advice interface{ NoParameter(name string) string }

// param is one parameter. A request has so few that a list is faster than a map.
type param struct {
	name, value string
	taken       bool
}

// boundWithSemicolon matches a consistency level in the form of the header, whose semicolon is no separator in a query.
var boundWithSemicolon = lazy.Regexp(`\bconsistency=bounded;(?:\+|%20)*max=`)

// Parse reads the query as it was sent.
func (q *Query) Parse(raw string) (err error) {
	if strings.Contains(raw, ";") {
		raw = boundWithSemicolon().ReplaceAllString(raw, "consistency=bounded&max=")
	}
	if q.params, err = parseParams(raw, q.few[:0]); err != nil {
		return problem.WithHint(0, op.BadRequest, "Percent-encode what is not a letter or a digit; a semicolon is %3B.",
			"the query is not well formed: %s", err)
	}
	return nil
}

// Without returns a text that identifies all parameters except the named ones, whether they have been read or not.
func (q *Query) Without(names ...string) string {
	var b []byte
	for _, p := range q.params {
		if !slices.Contains(names, p.name) {
			b = strconv.AppendQuote(strconv.AppendQuote(b, p.name), p.value)
		}
	}
	return string(b)
}

// maxParams limits the memory that a query takes beyond its own length.
const maxParams = 10_000

var (
	errParams    = fmt.Errorf("it has more than %d parameters", maxParams)
	errSemicolon = errors.New("invalid semicolon separator in query")
)

// parseParams accepts the same queries as url.ParseQuery. It uses the memory of params if that suffices.
func parseParams(raw string, params []param) ([]param, error) {
	if raw == "" {
		return nil, nil
	}
	switch n := strings.Count(raw, "&") + 1; {
	case n > maxParams:
		return nil, errParams
	case n > cap(params):
		params = make([]param, 0, n)
	}
	for part := range strings.SplitSeq(raw, "&") {
		if part == "" {
			continue
		}
		if strings.Contains(part, ";") {
			return nil, errSemicolon
		}
		name, value, _ := strings.Cut(part, "=")
		var err error
		if name, err = url.QueryUnescape(name); err != nil {
			return nil, err
		}
		if value, err = url.QueryUnescape(value); err != nil {
			return nil, err
		}
		params = append(params, param{name: name, value: value})
	}
	return params, nil
}

// Fault records what is wrong with a parameter.
func (q *Query) Fault(name, format string, args ...any) { q.Faults.Add(name, format, args...) }

// find yields the parameters with that name that are left.
func (q *Query) find(name string) iter.Seq[*param] {
	return func(yield func(*param) bool) {
		for i := range q.params {
			if p := &q.params[i]; p.name == name && !p.taken && !yield(p) {
				return
			}
		}
	}
}

// Peek returns a parameter without removing it, and whether it is given.
func (q *Query) Peek(name string) (string, bool) {
	for p := range q.find(name) {
		return p.value, true
	}
	return "", false
}

// Has reports whether the parameter is given.
func (q *Query) Has(name string) bool {
	_, ok := q.Peek(name)
	return ok
}

// Take removes a parameter. It returns the value, and whether it is given.
func (q *Query) Take(name string) (string, bool) {
	value, n := "", 0
	for p := range q.find(name) {
		if n == 0 {
			value = p.value
		}
		p.taken = true
		n++
	}
	if n > 1 {
		q.Faults.Add(name, "is given more than once")
	}
	return value, n > 0
}

// Text reads a string.
func (q *Query) Text(name string) string {
	v, _ := q.Take(name)
	return v
}

// Strings reads the values of a parameter that can be repeated.
func (q *Query) Strings(name string) []string {
	var all []string
	for p := range q.find(name) {
		p.taken = true
		all = append(all, p.value)
	}
	return all
}

// Flag reads a parameter of the form ?name, ?name=true or ?name=false.
func (q *Query) Flag(name string) bool {
	v, ok := q.Take(name)
	switch {
	case !ok:
	case v == "" || v == "true":
		return true
	case v != "false":
		q.Faults.Add(name, "must be true, false or nothing")
	}
	return false
}

// Number reads a whole number from lo to hi, or returns def.
func (q *Query) Number(name string, lo, hi, def int64) int64 {
	s, ok := q.Take(name)
	if !ok {
		return def
	}
	return parseNumber(q, name, s, lo, hi, def)
}

// parseNumber reads the text of a count or size from lo to hi, or returns def.
func parseNumber(p Source, name, s string, lo, hi, def int64) int64 {
	switch v, err := units.Named(name, s); {
	case err != nil:
		p.Fault(name, "%v (%d to %d)", err, lo, hi)
	case v < lo || v > hi:
		p.Fault(name, "must be a whole number from %d to %d", lo, hi)
	default:
		return v
	}
	return def
}

// Zxid reads a zxid. It may be repeated, because programs add the token to the URL of a renewal,
// which has it already. Some begin that addition with a question mark.
func (q *Query) Zxid(name string) (z op.Zxid) {
	var values []string
	for p := range q.find(name) {
		p.taken = true
		values = slices.AppendSeq(values, strings.SplitSeq(p.value, "?"+name+"="))
	}
	values = slices.Compact(values)

	switch {
	case len(values) > 1:
		q.Faults.Add(name, "is given more than once")
	case len(values) == 1 && z.UnmarshalText([]byte(values[0])) != nil:
		q.Faults.Add(name, "must be a zxid: a decimal number")
	}
	return z
}

// Duration reads a positive duration in whole milliseconds; 0 if it is absent.
func (q *Query) Duration(name string) time.Duration {
	s, ok := q.Take(name)
	if !ok {
		return 0
	}
	d, why := parseDuration(s)
	if why != "" {
		q.Faults.Add(name, "%s", why)
	}
	return d
}

// Patience reads how long to wait; nil if the parameter is absent.
func (q *Query) Patience(name string) *time.Duration {
	s, ok := q.Take(name)
	if !ok {
		return nil
	}
	d, err := units.Duration(s)
	if err != nil {
		q.Faults.Add(name, "%v", err)
	} else if d < 0 || d > q.MaxWait {
		q.Faults.Add(name, `must be a duration from "0s" to %q`, q.MaxWait)
	}
	return &d
}

// None refuses parameters that contradict the request, even if they have been read.
func (q *Query) None(why string, names ...string) {
	for _, name := range names {
		if slices.ContainsFunc(q.params, func(p param) bool { return p.name == name }) {
			q.Strings(name)
			q.Faults.Add(name, "%s", why)
		}
	}
}

// Done returns what was wrong, including unknown parameters; nil if nothing.
func (q *Query) Done() error {
	var left []string
	for _, p := range q.params {
		if !p.taken {
			left = append(left, p.name)
		}
	}
	slices.Sort(left)
	for _, name := range slices.Compact(left) {
		why := "there is no such parameter here"
		if q.Advice != nil {
			why = q.Advice.NoParameter(name)
		}
		q.Faults.Unknown(name, "%s", why)
	}
	return q.Faults.Err()
}
