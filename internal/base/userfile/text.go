// Package userfile reads files written by users, as they are saved by editors, by other programs and on Windows.
//
// Guarantees: the result is what the author of the file sees in it, or an [Error] with the line and
// the cause. A file is UTF-8, unless its byte-order mark says UTF-16, and has the line ends of any
// system. Package datafile parses such texts, and has the tests of both.
//
// Limitations: the package doesn't guess an encoding, so it rejects code pages such as Latin-1.
// Don't use it for data that must be stored unchanged.
package userfile

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Error describes a problem in a file.
type Error struct {
	Line int // from 1, or 0 for the whole file
	What string
}

// Error returns a message with the line, but without the file name.
func (e *Error) Error() string {
	if e.Line == 0 {
		return e.What
	}
	return fmt.Sprintf("line %d: %s", e.Line, e.What)
}

func errorAt(line int, format string, args ...any) error {
	return &Error{line, fmt.Sprintf(format, args...)}
}

// Text returns a text file as UTF-8, without byte-order marks and with \n as line ends.
func Text(raw []byte) (string, error) {
	text, _, err := transform.String(unicode.BOMOverride(transform.Nop), string(raw))
	if err != nil {
		return "", err
	}
	if at := strings.IndexByte(text, 0); at >= 0 {
		return "", errorAt(LineAt(text, at), "there is a zero byte, as in binary data, UTF-32, "+
			"or UTF-16 without a byte-order mark; save text as UTF-8")
	}

	// This finds invalid UTF-8, and the U+FFFD that the decoder makes of damaged UTF-16.
	if at := strings.IndexRune(text, utf8.RuneError); at >= 0 && !utf8.Valid(raw) {
		return "", errorAt(LineAt(text, at), "a character is neither UTF-8 nor UTF-16; save the file as UTF-8")
	}

	text = strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
	return strings.ReplaceAll(text, "\n\ufeff", "\n"), nil // files with marks may have been joined
}

// LineAt returns the line of a position in a text with any line ends.
func LineAt(text string, at int) int {
	before := text[:at]
	if !strings.Contains(before, "\n") {
		return 1 + strings.Count(before, "\r")
	}
	return 1 + strings.Count(before, "\n")
}
