package command

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Pasteable returns s as one word that can be copied from a terminal into bash, zsh or fish.
//
// Characters that a terminal can't show come from printf, because fish has no $'…'. Only line feeds
// at the end need that form, since a substitution drops them. fish then refuses the whole line.
func Pasteable(s string) string {
	if printable([]byte(s)) && !strings.ContainsAny(s, "\n\t") {
		return ShellQuote(s)
	}
	if rest := strings.TrimRight(s, "\n"); rest != s {
		return Pasteable(rest) + "$'" + strings.Repeat(`\n`, len(s)-len(rest)) + "'"
	}

	var b strings.Builder
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		special := strings.ContainsRune(`'\%!`, r) || (r == '-' && b.Len() == 0)
		if unicode.IsPrint(r) && !special && (r != utf8.RuneError || n > 1) {
			b.WriteString(s[:n])
		} else {
			for _, c := range []byte(s[:n]) {
				fmt.Fprintf(&b, `\%03o`, c)
			}
		}
		s = s[n:]
	}
	return `"$(printf '` + b.String() + `')"`
}

// ShellQuote returns s as one word for sh, bash, zsh and fish.
func ShellQuote(s string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-:=@%+,"
	if s != "" && strings.Trim(s, plain) == "" && s[0] != '=' && s[0] != '%' { // zsh expands =ls, and fish %self
		return s
	}

	// In fish, a backslash also escapes inside single quotes.
	return "'" + strings.NewReplacer(`'`, `'\''`, `\`, `'\\'`).Replace(s) + "'"
}
