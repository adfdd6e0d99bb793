package lock

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"io"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/schema/locknode"
	"github.com/coord-kv/coord/op"
)

// nameOf is the inverse of Dir.
func nameOf(base, dir string) string {
	if op.Parent(dir) == base {
		return op.Base(dir)
	}
	return dir
}

func historyOf(dir string) string { return recipe.HistoryDir + dir }

// Names of lock nodes.

// namingScheme returns the naming scheme of a lock node. Clients with the same scheme exclude each other. The scheme
// of a semaphore includes its size, so that different sizes are detected. "" means a name that isn't from a recipe.
func namingScheme(name string) string { return cmp.Or(locknode.Family(name), slotsOf(name)) }

// useOf describes, for an error message, how a directory with this node is used.
func useOf(name string) string {
	switch f := namingScheme(name); f {
	case curatorMutex:
		return "an exclusive lock"
	case curatorRW:
		return "a read-write lock"
	case curatorLatch:
		return "an election"
	case kazoo:
		return "a kazoo lock"
	case "":
		return "something else"
	default:
		return fmt.Sprintf("a semaphore of %d", locknode.Slots(name))
	}
}

// slotsOf returns "slotN" for a node of a semaphore with N slots, otherwise "".
func slotsOf(name string) string {
	if n := locknode.Slots(name); n > 0 {
		return fmt.Sprintf("slot%d", n)
	}
	return ""
}

// defaultScheme returns the naming scheme for an empty directory.
func (m Mode) defaultScheme(slots int) string {
	switch m {
	case Write, Read:
		return curatorRW
	case Slot:
		return fmt.Sprintf("slot%d", slots)
	}
	return curatorMutex
}

// prefix returns the name of a lock node without its number. It returns false if the naming scheme has no name for the
// mode: a plain mutex has no readers, and an election has no locks.
func (m Mode) prefix(family, id string, slots int) (string, bool) {
	shared := m == Read
	switch family {
	case curatorMutex:
		return curatorName(id, "lock-"), !shared && m != Slot
	case curatorRW:
		if shared {
			return curatorName(id, "__READ__"), true
		}
		return curatorName(id, "__WRIT__"), m != Slot
	case kazoo:
		if shared {
			return id + "__rlock__", true
		}
		return id + "__lock__", m != Slot
	}
	return "_c_" + uuid(id) + locknode.SlotMark(slots), m == Slot && family == m.defaultScheme(slots)
}

// curatorName returns a name as Curator's protection mode does: the id before the mark lets a client find its own node
// again.
func curatorName(id, mark string) string { return curatorPrefix + uuid(id) + "-" + mark }

const curatorPrefix = "_c_"

func uuid(hex string) string {
	return strings.Join([]string{hex[:8], hex[8:12], hex[12:16], hex[16:20], hex[20:]}, "-")
}

// newID returns a random UUID (RFC 9562, version 4) as 32 hexadecimal digits.
func newID(rand io.Reader) (string, error) {
	var b [16]byte
	if _, err := io.ReadFull(rand, b[:]); err != nil {
		return "", fmt.Errorf("couldn't create a random name: %w", err)
	}
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return hex.EncodeToString(b[:]), nil
}

// checkTexts returns an error if a text of these options is longer than its tag max says, or isn't valid UTF-8.
func checkTexts(options any) error {
	v := reflect.ValueOf(options)
	for _, f := range reflect.VisibleFields(v.Type()) {
		if f.Type.Kind() != reflect.String {
			continue
		}
		s := v.FieldByIndex(f.Index).String()
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",") // of the parameter
		limit, err := strconv.Atoi(f.Tag.Get("max"))
		switch {
		case err != nil:
			panic("lock: the option " + name + " has no max")
		case len(s) > limit:
			return &op.Error{Code: op.TooLarge, Limit: int64(limit), Have: int64(len(s)), Detail: fmt.Sprintf("the %s has %d bytes (limit %d)", name, len(s), limit)}
		case !utf8.ValidString(s):
			return op.Errorf(op.BadRequest, "the %s is not valid UTF-8", name)
		}
	}
	return nil
}
