package certid

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"slices"
	"strings"
	"unicode/utf8"
)

// maxSubjectBytes limits the time for reading an object identifier, which is quadratic.
const maxSubjectBytes = 16 << 10

// parseSubject reads a subject in one of these forms, each with or without openssl's "subject=":
//
//	CN=ann,O=Example       RFC 4514: openssl -nameopt RFC2253, and Java's getName
//	CN=ann, O=Example      RFC 1779: Java's toString, and keytool
//	O=Example, CN=ann      openssl from 3.2 on
//	O = Example, CN = ann  earlier versions of openssl
//	/O=Example/CN=ann      openssl -subj
//
// The last three have the order of the certificate. Only "subject=", or else the end at which the holder is named, tells the
// third from the second.
func parseSubject(text string) (s subject, ok bool) {
	if len(text) > maxSubjectBytes {
		return nil, false
	}
	text, labelled := strings.CutPrefix(strings.TrimLeft(text, " "), "subject=")
	text, slashes := strings.CutPrefix(strings.TrimLeft(text, " "), "/")
	p := parser{rest: text, separators: ",+"}
	if slashes {
		p.separators = "/+"
	}
	var spacedComma, spacedEquals bool
	for separator := p.separators[0]; ; separator, p.rest = p.rest[0], p.rest[1:] {
		name, rest, found := strings.Cut(p.rest, "=")
		p.rest = rest
		oid, known := oidOf(strings.Trim(name, " "))
		value, valid := p.value(slashes)
		if !found || !known || !valid || !utf8.ValidString(value) {
			return nil, false
		}
		spacedComma = spacedComma || (separator == ',' && strings.HasPrefix(name, " "))
		spacedEquals = spacedEquals || strings.HasSuffix(name, " ")
		if separator != '+' {
			s = append(s, nil)
		}
		s[len(s)-1] = append(s[len(s)-1], attribute{oid, value})
		if p.rest == "" {
			break
		}
	}
	forward := slashes || spacedEquals || (spacedComma && (labelled || (namesHolder(s[len(s)-1]) && !namesHolder(s[0]))))
	if !forward {
		slices.Reverse(s)
	}
	return s, true
}

func namesHolder(group []attribute) bool {
	return slices.ContainsFunc(group, func(a attribute) bool { return a.oid == oidCommonName || a.oid == oidEmail || a.oid == oidUserID })
}

func oidOf(name string) (oid string, ok bool) {
	for oid, names := range keywords {
		if slices.ContainsFunc(names, func(known string) bool { return strings.EqualFold(known, name) }) {
			return oid, true
		}
	}
	parsed, err := x509.ParseOID(strings.TrimPrefix(strings.ToUpper(name), "OID."))
	return parsed.String(), err == nil
}

type parser struct {
	rest       string
	separators string // between groups, and within a group
}

// value reads a value up to the next separator. In the form with slashes, only the backslash is special.
func (p *parser) value(slashes bool) (value string, ok bool) {
	if slashes {
		return p.until(p.separators, `\x`), true
	}
	p.rest = strings.TrimLeft(p.rest, " ")
	switch {
	case strings.HasPrefix(p.rest, "#"):
		der, err := hex.DecodeString(p.until(p.separators, `\`)[1:])
		rest, err2 := asn1.Unmarshal(der, &value)
		return value, err == nil && err2 == nil && len(rest) == 0
	case strings.HasPrefix(p.rest, `"`):
		p.rest = p.rest[1:]
		value = p.until(`"`, `\`)
		p.rest, ok = strings.CutPrefix(p.rest, `"`)
		p.rest = strings.TrimLeft(p.rest, " ")
		return value, ok && (p.rest == "" || strings.Contains(p.separators, p.rest[:1]))
	}
	return p.until(p.separators, `\`), true
}

// until reads up to one of the bytes in ends, and resolves escapes. hexPrefix is what comes before a byte in hex digits. Spaces
// before a comma, a plus or the end of the text only count if they are escaped.
func (p *parser) until(ends, hexPrefix string) string {
	var value []byte
	significant := 0
	for p.rest != "" && strings.IndexByte(ends, p.rest[0]) < 0 {
		c, size := p.rest[0], 1
		if digits, ok := strings.CutPrefix(p.rest, hexPrefix); ok && len(digits) >= 2 {
			if b, err := hex.DecodeString(digits[:2]); err == nil {
				c, size = b[0], len(hexPrefix)+2
			}
		}
		if size == 1 && c == '\\' && len(p.rest) > 1 {
			c, size = p.rest[1], 2
		}
		value, p.rest = append(value, c), p.rest[size:]
		if c != ' ' || size > 1 || ends[0] != ',' {
			significant = len(value)
		}
	}
	return string(value[:significant])
}
