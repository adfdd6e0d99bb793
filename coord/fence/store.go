package fence

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/atomicfile"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/lock"
	"github.com/coord-kv/coord/op"
)

// Store remembers the highest token with which a resource was used.
type Store interface {
	// Pass accepts a token that is at least as high as all earlier ones, and returns nil once it has stored the token.
	// For a lower one, the error is coord.ErrStaleToken. Pass may be called concurrently, and several times with the
	// same token.
	Pass(ctx context.Context, token coord.Zxid) error
}

func stale(token, highest coord.Zxid) error {
	return &coord.Error{
		Code: op.StaleToken, Outcome: op.Decided, Detail: fmt.Sprintf("token %d is stale: %d was already used", token, highest),
	}
}

// Via is a *coord.Client or a *coord.Session.
type Via interface{ Conn() recipe.Conn }

// Register is a Store in coord: the register at /v1/fence/{resource} in the HTTP API. All processes that guard the same
// resource share it. It is safe for concurrent use.
type Register struct {
	via      Via
	resource string
}

// NewRegister returns the register of a resource. The name is one path segment below /fences, or a path that begins
// with a slash. The first use creates the register.
func NewRegister(via Via, resource string) *Register { return &Register{via, resource} }

// Pass implements Store. It takes one write if the token is new.
func (r *Register) Pass(ctx context.Context, token coord.Zxid) error {
	_, err := lock.Pass(ctx, r.via.Conn(), r.resource, token)
	return err
}

// Highest returns the highest token so far, and the time of its first use by the cluster clock. The error is
// coord.ErrNoNode if there was no use yet.
func (r *Register) Highest(ctx context.Context) (coord.Zxid, time.Time, error) {
	f, err := lock.ReadFence(ctx, r.via.Conn(), r.resource)
	if err != nil {
		return 0, time.Time{}, err
	}
	return f.Token, f.Since.Std(), nil
}

// Memory is a Store in memory, for a resource that doesn't outlive the process either. Its zero value is ready to use.
// It is safe for concurrent use.
type Memory struct {
	mu      sync.Mutex
	highest coord.Zxid
}

// Pass implements Store.
func (m *Memory) Pass(_ context.Context, token coord.Zxid) error {
	return m.pass(token, func() error { return nil })
}

// pass accepts a token. If the token is new, it is accepted only after save has returned nil.
func (m *Memory) pass(token coord.Zxid, save func() error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case token < m.highest:
		return stale(token, m.highest)
	case token == m.highest:
		return nil
	}
	if err := save(); err != nil {
		return err
	}
	m.highest = token
	return nil
}

// File is a Store in a file, for a resource that only one process uses. It is safe for concurrent use, but only one
// File at a time may use the same path.
type File struct {
	memory Memory
	path   string
}

// OpenFile opens or creates the Store at path. The directory must exist.
func OpenFile(path string) (*File, error) {
	f := &File{path: path}
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		_, err = os.Stat(filepath.Dir(path))
		return f, err
	}
	if err != nil {
		return nil, err
	}
	if f.memory.highest.UnmarshalText([]byte(strings.TrimSpace(string(data)))) != nil {
		return nil, fmt.Errorf("%s doesn't contain a fencing token; choose another path, or delete the file if it isn't needed", path)
	}
	return f, nil
}

// Pass implements Store. It returns after a new token was synced to disk.
func (f *File) Pass(_ context.Context, token coord.Zxid) error {
	return f.memory.pass(token, func() error { return f.save(token) })
}

// save replaces the file atomically: after a crash, it has either the old token or the new one.
func (f *File) save(token coord.Zxid) error {
	return atomicfile.WriteBytes(f.path, 0o644, []byte(strconv.FormatUint(uint64(token), 10)+"\n"))
}
