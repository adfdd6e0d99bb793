// Package datafile parses the YAML, JSON and .env files that users write, in the encodings of package userfile.
//
// Guarantees: the result is what the author of the file sees in it, or a *userfile.Error with the line and the cause. This
// includes comments and trailing commas in JSON, and several YAML documents. A file without any value is an error, because it
// may come from a failed template or a full disk. An explicit {} is a value.
package datafile

import (
	"errors"
	"fmt"

	"github.com/coord-kv/coord/internal/base/userfile"
)

// ErrEmpty is the error if a file has no values.
var ErrEmpty = errors.New("it has no values; if that is intended, write {}")

func errorAt(line int, format string, args ...any) error {
	return &userfile.Error{Line: line, What: fmt.Sprintf(format, args...)}
}
