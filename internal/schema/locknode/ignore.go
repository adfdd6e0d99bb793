package locknode

import (
	"bytes"
	"strings"
)

// Which clients ignore a lock node of coord. Decisions of the state machine depend on this file.

// HasDefaultScheme reports whether a node of coord's own recipes has a name that they use in an
// empty directory, and its client has chosen no scheme. Like Released, it compares bytes.
func HasDefaultScheme(name string, data []byte) bool {
	family := Family(name)
	isDefault := family == "curator-rw" || family == "curator-latch" || Slots(name) > 0
	return isDefault && !bytes.Contains(data, []byte(`,"scheme":"`))
}

// Ignores reports whether the client of a lock node is a recipe of Curator or kazoo that doesn't
// wait for the other node.
//
// The mark alone doesn't show that. go-zookeeper's lock has the mark of Curator's mutex, but waits
// for every node whose number it can read, and so may a program's own recipe. The form of the id
// before the mark tells them apart.
func Ignores(name, other string) bool {
	switch Family(name) {
	case "", Family(other):
		return false
	case "kazoo":
		return strings.Index(name, "__") == hexIDLength
	}

	id, protected := strings.CutPrefix(name, "_c_")
	return protected && len(id) > uuidLength && id[8] == '-' && id[uuidLength] == '-'
}

const (
	hexIDLength = 32 // 8a7f1c5e2f0b4f6e9d550c8f5a7b1e11
	uuidLength  = 36 // 8a7f1c5e-2f0b-4f6e-9d55-0c8f5a7b1e11
)
