package recipe

import (
	"errors"
	"strings"

	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/op"
)

// Directories of locks, elections and fence registers. They don't apply if a name is a path.
const (
	LocksDir     = "/locks"
	ElectionsDir = "/elections"
	FencesDir    = "/fences"
	HistoryDir   = locknode.HistoryDir // the history of /locks/a is in /history/locks/a
)

// Dir returns the directory for a name: "nightly" means base + "/nightly", and a name that begins with a slash is a
// path. A name is one path segment and may have all characters that are valid in a node's name. The error is bad_path.
func Dir(base, name string) (string, error) {
	dir := name
	switch {
	case name == "":
		return "", op.Errorf(op.BadPath, "the name is empty")
	case name[0] != '/':
		if strings.Contains(name, "/") {
			return "", op.Errorf(op.BadPath, "%.64q has a slash; a name is one path segment, or a path that begins with a slash", name)
		}
		dir = base + "/" + name
	}
	if dir == op.Root {
		return "", op.Errorf(op.BadPath, "the root can't be a lock or election")
	}
	if err := op.CheckPath(dir); err != nil {
		return "", err
	}
	// The longest path that a recipe derives from it must be valid too.
	if op.CheckPath(HistoryDir+dir+"/"+strings.Repeat("x", 64)) != nil {
		return "", &op.Error{Code: op.BadPath, Path: dir, Detail: "the name is too long or its path too deep"}
	}
	return dir, nil
}

// maxName is the maximum length of a name in bytes.
const maxName = 255

// CheckName returns a bad_path error unless name is one path segment of up to 255 bytes.
func CheckName(name string) error {
	if len(name) > maxName {
		return op.Errorf(op.BadPath, "the name has %d bytes (limit %d)", len(name), maxName)
	}
	path, why := op.Join(op.Root, name), "it must be one segment of a path"
	err := op.CheckPath(path)
	if e, ok := errors.AsType[*op.Error](err); ok && op.Depth(path) == 1 && e.Detail != "" {
		why = e.Detail
	}
	if err != nil || op.Depth(path) != 1 {
		return op.Errorf(op.BadPath, "%.64q isn't a valid name: %s", name, why)
	}
	return nil
}
