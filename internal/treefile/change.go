package treefile

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/op"
)

// Change is the difference for one node, or for the quota of a prefix.
type Change struct {
	Path     string // or the key of the prefix; see rulekey.Text
	Old, New *Node  // Old is nil for a creation, and New for a deletion

	line int // of the file; 0 for a deletion
}

// Verb returns "create", "change" or "delete".
func (c *Change) Verb() string {
	switch {
	case c.Old == nil:
		return "create"
	case c.New == nil:
		return "delete"
	}
	return "change"
}

// ChangesData reports whether a node that stays gets other data.
func (c *Change) ChangesData() bool {
	return !bytes.Equal(c.Old.Data, c.New.Data) || (c.Old.Data == nil) != (c.New.Data == nil)
}

// ChangesACL reports whether a node that stays gets another ACL, or one with another reach.
func (c *Change) ChangesACL() bool {
	return !slices.Equal(c.Old.ACL, c.New.ACL) || c.Old.ZooKeeperACL != c.New.ZooKeeperACL
}

func (c *Change) raisesSequence() bool {
	return c.New != nil && c.New.NextSequence > cmp.Or(c.Old, &Node{}).NextSequence
}

// SkipsNumbers reports whether the node's sequence rises further than by the creation of its children.
func (c *Change) SkipsNumbers() bool {
	return c.raisesSequence() && (c.Old != nil || c.New.NextSequence > uint64(c.New.Stat.NumChildren))
}

// Empty reports whether the node stays as it is.
func (c *Change) Empty() bool {
	return c.Old != nil && c.New != nil && !c.ChangesData() && !c.ChangesACL() && c.Old.Quota == c.New.Quota && !c.raisesSequence()
}

// Details describes the change for people, in lines of bounded length. Values are quoted.
func (c *Change) Details() []string {
	lines := c.settings()
	if c.SkipsNumbers() {
		lines = append(lines, fmt.Sprint("next_sequence: ", c.New.NextSequence))
	}
	return lines
}

func (c *Change) settings() (lines []string) {
	if c.Old == nil || c.New == nil {
		n := cmp.Or(c.Old, c.New)
		if n.Data != nil {
			lines = append(lines, Preview(n.Data))
		}
		if n.Stat.Kind != op.Persistent {
			lines = append(lines, "kind: "+kindText(n.Stat.Kind, n.Stat.TTL))
		}
		if acl := n.OwnACL(); acl != nil {
			lines = append(lines, "acl: "+aclText(acl))
		}
		if names := n.zooKeeperFields(); names != nil {
			lines = append(lines, "zookeeper: "+strings.Join(names, " "))
		}
		if n.Quota != (op.Quota{}) {
			lines = append(lines, "quota: "+quotaText(n.Quota))
		}
		return lines
	}
	if c.ChangesData() {
		lines = dataDifference(c.Old.Data, c.New.Data)
	}
	if c.ChangesACL() {
		lines = append(lines, "acl: "+c.Old.aclWithReach()+" -> "+c.New.aclWithReach())
	}
	if c.Old.Quota != c.New.Quota {
		lines = append(lines, "quota: "+quotaText(c.Old.Quota)+" -> "+quotaText(c.New.Quota))
	}
	return lines
}

func (n *Node) aclWithReach() string {
	if n.ZooKeeperACL {
		return aclText(n.ACL) + " (only this node)"
	}
	return aclText(n.ACL)
}

func aclText(acl []op.ACL) string {
	list := aclTexts(acl)
	for i, s := range list {
		list[i] = yamlString(s)
	}
	return strings.Join(list, " ")
}

func quotaText(q op.Quota) string { return cmp.Or(strings.Join(quotaTexts(q, "%s=%d"), " "), "none") }

func kindText(kind op.NodeKind, ttl time.Duration) string {
	if kind == op.TTL {
		return "ttl " + ttl.String()
	}
	return kind.String()
}
