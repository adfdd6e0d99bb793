package appconfig

import (
	"context"
	"errors"

	"github.com/coord-kv/coord/op"
)

// KeyVersion is a version that has changed a key, and the new value. nil means that the key was deleted.
type KeyVersion struct {
	Version
	Value *string
}

// KeyHistory lists the stored versions that have changed a key, latest first. The oldest stored version is included if
// the key has a value there.
func (s *Settings) KeyHistory(ctx context.Context, app, key string, o op.ReadOptions) ([]KeyVersion, error) {
	if err := checkName(key); err != nil {
		return nil, err
	}
	kept, err := s.History(ctx, app, o)
	if err != nil {
		return nil, err
	}
	var list []KeyVersion
	for _, v := range kept {
		c, err := s.At(ctx, app, v.Number, o)
		if errors.Is(err, &op.Error{Code: op.NoNode}) {
			break // it was deleted in the meantime, like all older ones
		}
		if err != nil {
			return nil, err
		}
		value, has := c.Values[key]
		now := KeyVersion{Version: c.origin(key)}
		if has {
			now.Value = &value
		}
		// If the value is the same as in the newer version, this version or an older one has set it.
		if n := len(list); n > 0 && equal(list[n-1].Value, now.Value) {
			list[n-1] = now
		} else {
			list = append(list, now)
		}
	}
	if n := len(list); n > 0 && list[n-1].Value == nil {
		list = list[:n-1]
	}
	return list, nil
}

func equal(a, b *string) bool { return (a == nil) == (b == nil) && (a == nil || *a == *b) }
