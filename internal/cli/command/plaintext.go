package command

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/coord-kv/coord/api/spec"
)

// plainText escapes everything that could control a terminal: control characters, and characters that change the
// direction of writing. Names, owners and messages come from other users. Therefore all output for people goes through
// this writer, so that no command can forget to escape something.
type plainText struct {
	w    io.Writer
	part []byte // start of a character whose rest comes with the next write
}

// styled stands for the escape sequence of a colour until plainText has processed the text. It can't occur in a user's
// text, which is valid UTF-8 because it arrives as JSON.
const styled = "\xff"

func (t *plainText) Write(b []byte) (int, error) {
	text := append(t.part, b...)
	t.part = nil
	var out []byte
	for len(text) > 0 {
		if text[0] == styled[0] {
			out, text = append(out, "\x1b["...), text[1:]
			continue
		}
		if !utf8.FullRune(text) {
			t.part = text
			break
		}
		r, n := utf8.DecodeRune(text)
		switch {
		case r == '\n', r == '\t', unicode.IsPrint(r) && (r != utf8.RuneError || n > 1):
			out = append(out, text[:n]...)
		case r == utf8.RuneError && n == 1:
			out = fmt.Appendf(out, `\x%02x`, text[0])
		default: // like in JSON, so that JSON stays valid
			for _, unit := range utf16.Encode([]rune{r}) {
				out = fmt.Appendf(out, `\u%04x`, unit)
			}
		}
		text = text[n:]
	}
	if _, err := t.w.Write(out); err != nil {
		return 0, err
	}
	return len(b), nil
}

// Escaped returns s as a terminal gets it. It is for lines that people read, because those reach them through files and pipes too.
// Lines that programs read, such as the names of coord ls, stay exact there.
func Escaped(s string) string {
	var b strings.Builder
	(&plainText{w: &b}).Write([]byte(strings.ToValidUTF8(s, "\uFFFD")))
	return b.String()
}

// Messages returns the writer for everything that isn't data.
func (s Stdio) Messages() io.Writer {
	return withoutTokens{&plainText{w: aboveProgress{s.progress, s.Err}}}
}

// withoutTokens hides tokens. Messages repeat flags and variables, and end up in logs.
type withoutTokens struct{ w io.Writer }

func (t withoutTokens) Write(b []byte) (int, error) {
	if _, err := io.WriteString(t.w, spec.HideTokens(string(b))); err != nil {
		return 0, err
	}
	return len(b), nil
}

// OneLine removes line breaks, so that a user's text can't look like another message, and several errors are on one
// line.
func OneLine(s string) string { return strings.ReplaceAll(s, "\n", "; ") }
