package userfile

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Quote returns a string of both JSON and YAML, for a file that users edit. JSON's own escapes
// aren't enough: YAML forbids DEL and most characters up to U+009F, and folds U+0085 as a line end.
func Quote(s string) string {
	b := append(make([]byte, 0, len(s)+2), '"')
	for _, r := range s {
		switch i := strings.IndexRune("\"\\\n\r\t", r); {
		case i >= 0:
			b = append(b, '\\', `"\nrt`[i])
		case r <= 0xffff && Invisible(r):
			b = fmt.Appendf(b, `\u%04x`, r)
		default:
			b = utf8.AppendRune(b, r)
		}
	}
	return string(append(b, '"'))
}

// Invisible reports whether an editor may hide or change a character.
func Invisible(r rune) bool { return !unicode.IsPrint(r) || r == utf8.RuneError }
