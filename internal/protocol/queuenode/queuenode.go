// Package queuenode has the names of the nodes of queues, which the recipe builds and the state machine indexes. Package
// internal/recipe/queue describes the layout.
package queuenode

import (
	"strconv"
	"strings"
)

const (
	// Dir is the directory of all queues.
	Dir = "/queues"
	// Items and Claims are directories below the node of a queue.
	Items, Claims = "/items", "/claims"
	// PushDelay is the beginning of the name of a new item's delay. It sorts after the names of items.
	PushDelay = "due-"
)

// IsItem reports whether a name is that of an item, and not of a node that a user has created.
func IsItem(name string) bool {
	_, err := strconv.ParseUint(strings.Replace(name, "-", "", 1), 10, 64)
	return err == nil && len(name) > 3 && name[2] == '-'
}

// Split returns the queue, the directory (Items or Claims) and the name of the node at path. The name is "" if path is the
// directory itself. For all other nodes, the directory is "".
func Split(path string) (queue, dir, name string) {
	rest, ok := strings.CutPrefix(path, Dir+"/")
	end := strings.IndexByte(rest, '/')
	if !ok || end < 0 {
		return "", "", ""
	}
	queue, rest = path[:len(Dir)+1+end], rest[end:]
	for _, dir := range [...]string{Items, Claims} {
		name, below := strings.CutPrefix(rest, dir+"/")
		switch {
		case rest == dir:
			return queue, dir, ""
		case below && !strings.Contains(name, "/"):
			return queue, dir, name
		}
	}
	return "", "", ""
}
