package certid

import (
	"cmp"
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"slices"
	"strings"
)

// subject has the relative distinguished names of a subject, in the order of the certificate. Its texts have the reverse order, as
// in RFC 4514.
type subject [][]attribute

type attribute struct{ oid, value string }

const (
	oidCommonName   = "2.5.4.3"
	oidSerialNumber = "2.5.4.5"
	oidEmail        = "1.2.840.113549.1.9.1"
	oidUserID       = "0.9.2342.19200300.100.1.1"
)

// keywords has the names that openssl, Java and Windows give to the types of attributes. Identities use the first one, and the
// object identifier for other types. Rules store these texts, so neither a first name nor a type may be added or changed.
var keywords = map[string][]string{
	oidCommonName:   {"CN"},
	oidSerialNumber: {"SERIALNUMBER"},
	oidEmail:        {"emailAddress", "EMAIL", "E"},
	oidUserID:       {"UID"},

	"2.5.4.4":  {"SN", "SURNAME"},
	"2.5.4.6":  {"C"},
	"2.5.4.7":  {"L"},
	"2.5.4.8":  {"ST", "S"},
	"2.5.4.9":  {"STREET"},
	"2.5.4.10": {"O"},
	"2.5.4.11": {"OU"},
	"2.5.4.12": {"title", "T"},
	"2.5.4.13": {"description"},
	"2.5.4.15": {"businessCategory"},
	"2.5.4.16": {"postalAddress"},
	"2.5.4.17": {"POSTALCODE"},
	"2.5.4.18": {"postOfficeBox"},
	"2.5.4.20": {"telephoneNumber"},
	"2.5.4.41": {"name"},
	"2.5.4.42": {"GN", "GIVENNAME", "G"},
	"2.5.4.43": {"initials"},
	"2.5.4.44": {"generationQualifier", "GENERATION"},
	"2.5.4.45": {"x500UniqueIdentifier"},
	"2.5.4.46": {"dnQualifier", "DNQ"},
	"2.5.4.65": {"pseudonym"},
	"2.5.4.72": {"role"},
	"2.5.4.97": {"organizationIdentifier"},

	"0.9.2342.19200300.100.1.3":  {"mail"},
	"0.9.2342.19200300.100.1.25": {"DC"},
	"1.2.840.113549.1.9.2":       {"unstructuredName"},
	"1.2.840.113549.1.9.8":       {"unstructuredAddress"},
	"1.3.6.1.4.1.311.60.2.1.1":   {"jurisdictionL"},
	"1.3.6.1.4.1.311.60.2.1.2":   {"jurisdictionST"},
	"1.3.6.1.4.1.311.60.2.1.3":   {"jurisdictionC"},
}

// rawSET is a relative distinguished name. Package asn1 reads a set into a type whose name ends in SET.
type rawSET []asn1.RawValue

// subjectOf takes the values from package x509, which decodes all kinds of strings, but forgets how they are grouped.
func subjectOf(c *x509.Certificate) (s subject) {
	var sets []rawSET
	asn1.Unmarshal(c.RawSubject, &sets) // after an error, each attribute is a group
	for rest := c.Subject.Names; len(rest) > 0; {
		size := 1
		if len(sets) > 0 {
			size, sets = min(len(sets[0]), len(rest)), sets[1:]
		}
		var group []attribute
		for _, a := range rest[:size] {
			group = append(group, attribute{a.Type.String(), fmt.Sprint(a.Value)})
		}
		rest = rest[size:]
		if size > 0 {
			s = append(s, group)
		}
	}
	return s
}

func (s subject) names() Names {
	old, partial := s.old()
	return Names{ID: s.String(), Old: old, Partial: partial}
}

// String returns the whole subject. The attributes of a group have no order, and are sorted as openssl prints them.
func (s subject) String() string {
	var groups []string
	for _, group := range slices.Backward(s) {
		groups = append(groups, join(slices.SortedFunc(slices.Values(group), func(a, b attribute) int {
			return cmp.Or(len(b.value)-len(a.value), strings.Compare(b.oid, a.oid), strings.Compare(b.value, a.value))
		})))
	}
	return strings.Join(groups, ",")
}

// oldOrder has the types that the old text has first, and by name.
var oldOrder = []string{oidSerialNumber, oidCommonName, "2.5.4.11", "2.5.4.10", "2.5.4.17", "2.5.4.9", "2.5.4.7", "2.5.4.8", "2.5.4.6"}

// old returns what pkix.Name.String of Go 1.26 returns. Stored rules have that text, so it must not change with Go.
func (s subject) old() (text string, partial bool) {
	all := slices.Concat(s...)
	var groups []string
	for _, oid := range oldOrder {
		group := slices.DeleteFunc(slices.Clone(all), func(a attribute) bool { return a.oid != oid })
		if last := len(group) - 1; last >= 0 && (oid == oidCommonName || oid == oidSerialNumber) {
			partial = partial || last > 0
			group = group[last:]
			if group[0].value == "" {
				group, partial = nil, true
			}
		}
		if len(group) > 0 {
			groups = append(groups, join(group))
		}
	}
	for _, a := range slices.Backward(all) {
		if !slices.Contains(oldOrder, a.oid) {
			der, _ := asn1.Marshal(a.value) // fails only for invalid UTF-8
			groups = append(groups, fmt.Sprintf("%s=#%x", a.oid, der))
		}
	}
	return strings.Join(groups, ","), partial || len(all) == 0
}

func join(group []attribute) string {
	var b strings.Builder
	for i, a := range group {
		if i > 0 {
			b.WriteByte('+')
		}
		name := a.oid
		if names, ok := keywords[a.oid]; ok {
			name = names[0]
		}
		b.WriteString(name + "=")
		for at, c := range a.value {
			if strings.ContainsRune(`,+"\<>;`, c) || (c == '#' && at == 0) || (c == ' ' && (at == 0 || at == len(a.value)-1)) {
				b.WriteByte('\\')
			}
			b.WriteRune(c)
		}
	}
	return b.String()
}
