// Package datafile parses the YAML, JSON and .env files that users write, in the encodings of package userfile.
//
// Guarantees: the result is what the author of the file sees in it, or a *userfile.Error with the line and the cause. This
// includes comments and trailing commas in JSON, and several YAML documents. A file without any value is an error, because it
// may come from a failed template or a full disk. An explicit {} is a value.
package datafile

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/base/userfile"
)

// ErrEmpty is the error if a file has no values.
var ErrEmpty = errors.New("it has no values; if that is intended, write {}")

var extension = lazy.Regexp(`\.([a-z0-9]+)`)

// OtherFormat returns "toml" or "properties" for names such as shop.TOML, shop.properties.example
// and shop.properties~, and otherwise "". This package doesn't parse those formats.
func OtherFormat(name string) string {
	for _, m := range slices.Backward(extension().FindAllStringSubmatch(strings.ToLower(filepath.Base(name)), -1)) {
		switch m[1] {
		case "toml", "properties":
			return m[1]
		case "yaml", "yml", "json", "jsonc", "json5", "env":
			return ""
		}
	}
	return ""
}

// checkName refuses a file of another format. Its text may be valid YAML too, with other values.
func checkName(name string) error {
	if format := OtherFormat(name); format != "" {
		return fmt.Errorf("a .%s file can't be used here; write it as YAML, with a name that ends in .yaml", format)
	}
	return nil
}

func errorAt(line int, format string, args ...any) error {
	return &userfile.Error{Line: line, What: fmt.Sprintf(format, args...)}
}
