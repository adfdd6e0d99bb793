package appconfig

import (
	"context"
	"errors"
	"slices"

	"github.com/coord-kv/coord/internal/recipe/attempt"
	"github.com/coord-kv/coord/op"
)

const maxDirect = 256 // encoded size of Inherited.Keys

// Inherited names the keys that a version has from direct writes, and that its commit hasn't changed.
// Their earlier values aren't stored for it: that would cost space, and could keep a pasted secret.
type Inherited struct {
	Keys    []string `json:"direct_keys,omitempty"`
	Unnamed bool     `json:"direct_unnamed,omitempty"` // there are too many to name, or they are unknown
}

// Direct returns what was written to the nodes of c since its version, and what that version has
// inherited. It finds no write if the version is missing, or if it or a value is hidden. It compares
// values, because zxids would miss a write during the commit.
func (s *Settings) Direct(ctx context.Context, app string, c Config) ([]Difference, Inherited, error) {
	stored, err := s.At(ctx, app, c.Number, op.ReadOptions{Level: op.Eventual, MinZxid: c.Zxid})
	if c.hidden != "" || unreadable(err) {
		return nil, stored.inherited, nil
	}
	return Diff(stored, c), stored.inherited, err
}

// mayUndo refuses to undo only the pending writes if the newest version has changed one of their
// keys, or of those that the caller names. The writes may be its repair, and the rollback would
// bring the fault back.
func mayUndo(pending []Difference, older, newest Config, keys []string) error {
	for _, d := range Diff(older, newest) {
		meant := slices.Contains(keys, d.Key) || slices.ContainsFunc(pending, func(p Difference) bool { return p.Key == d.Key })
		if meant && !slices.Contains(newest.inherited.Keys, d.Key) {
			return attempt.Refuse(op.Errorf(op.BadRequest,
				"version %d has changed %s, and direct writes have followed; give the version to restore: %[1]d or %[3]d",
				newest.Number, d.Key, older.Number))
		}
	}
	return nil
}

// inherited returns what the version that p plans takes over from direct writes.
func (s *Settings) inherited(ctx context.Context, p *plan) (in Inherited, err error) {
	var last Config
	if n := p.number() - 1; n > 0 {
		last, err = s.At(ctx, op.Base(p.dir), n, op.ReadOptions{Level: op.Eventual, MinZxid: p.now.Zxid})
	}

	for _, d := range Diff(last, p.now.Config) {
		if value, has := p.values[d.Key]; has == (d.To != nil) && value == p.now.Values[d.Key] {
			in.Keys = append(in.Keys, d.Key)
		}
	}
	switch {
	case unreadable(err): // nothing shows a direct write, so the author keeps the version
		return Inherited{}, nil
	case len(marshal(in.Keys)) > maxDirect:
		return Inherited{Unnamed: true}, nil
	}
	return in, err
}

func unreadable(err error) bool {
	return errors.Is(err, &op.Error{Code: op.NoNode}) || errors.Is(err, &op.Error{Code: op.Denied})
}

// origin returns the version of c as the origin of a key's value, without an author who may not
// have written it.
func (c *Config) origin(key string) Version {
	v := Version{Number: c.Number, Comment: "written directly, before this version", At: c.At, Written: c.Written}
	switch {
	case c.inherited.Unnamed:
		v.Comment = "by this version's author, or " + v.Comment
	case !slices.Contains(c.inherited.Keys, key):
		return c.Version
	}
	return v
}
