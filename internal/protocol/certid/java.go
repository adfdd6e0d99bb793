package certid

import (
	"encoding/asn1"
	"fmt"
	"slices"
	"strings"

	"github.com/coord-kv/coord/op"
)

// javaKeywords are the types that Java's RFC 2253 text has by name. It has the others by number, with the encoded value in hex.
var javaKeywords = []string{"CN", "L", "ST", "O", "OU", "C", "STREET", "DC", "UID"}

// stringTags has the types whose values aren't a UTF8String by RFC 5280.
var stringTags = map[string]int{oidEmail: asn1.TagIA5String, oidSerialNumber: asn1.TagPrintableString, "2.5.4.46": asn1.TagPrintableString}

// JavaText returns an identity as ZooKeeper has it: a subject as X500Principal.getName prints it, and anything else unchanged.
// An identity doesn't keep the string type of a value in hex, so JavaText takes the usual one. Parse accepts any.
func JavaText(id op.Identity) string {
	if id.Scheme != Scheme {
		return id.ID
	}
	s, ok := parseSubject(id.ID)
	if !ok || s.String() != id.ID {
		return id.ID
	}
	var groups []string
	for _, group := range slices.Backward(s) {
		var texts []string
		for _, a := range slices.Backward(group) { // Java has the order of the certificate here
			texts = append(texts, a.java())
		}
		groups = append(groups, strings.Join(texts, "+"))
	}
	return strings.Join(groups, ",")
}

// ForJava returns an ACL with the texts of JavaText. It doesn't change the list that it gets.
func ForJava(list []op.ACL) []op.ACL {
	list = slices.Clone(list)
	for i, e := range list {
		list[i].ID = JavaText(op.Identity{Scheme: e.Scheme, ID: e.ID})
	}
	return list
}

func (a attribute) java() string {
	names := keywords[a.oid]
	if names == nil || !slices.Contains(javaKeywords, names[0]) {
		tag, ok := stringTags[a.oid]
		if !ok {
			tag = asn1.TagUTF8String
		}
		der, _ := asn1.Marshal(asn1.RawValue{Tag: tag, Bytes: []byte(a.value)})
		return fmt.Sprintf("%s=#%x", a.oid, der)
	}
	var b strings.Builder
	b.WriteString(names[0] + "=")
	begin, end := len(a.value)-len(strings.TrimLeft(a.value, " ")), len(strings.TrimRight(a.value, " "))
	for at, c := range a.value {
		if strings.ContainsRune(`,=+<>#;"\`, c) || at < begin || at >= end {
			b.WriteByte('\\')
		}
		b.WriteRune(c)
	}
	return b.String()
}
