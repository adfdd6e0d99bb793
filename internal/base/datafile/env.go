package datafile

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/lazy"
)

// .env files follow the rules of Docker Compose. Values about which the tools that read these files disagree are
// rejected. The libraries for these files can't be used: godotenv drops parts of passwords such as $2a$10$…, the one of
// Compose replaces $word with nothing, and neither can read 'it'\''s', which shells and `coord config get -o env`
// write.

// IsEnv reports whether a file has assignments. Its name decides: .env, .env.production, shop.env, .env.txt. Without an
// extension, its text does.
func IsEnv(name, text string) bool {
	named := !isStructured(name) && slices.Contains(strings.Split(strings.ToLower(filepath.Base(name)), "."), "env")
	return named || (filepath.Ext(name) == "" && looksLikeEnv(text))
}

// isStructured reports whether a file has the extension of YAML or JSON.
func isStructured(name string) bool {
	return slices.Contains([]string{".yaml", ".yml", ".json", ".jsonc", ".json5"}, strings.ToLower(filepath.Ext(name)))
}

var assignment = lazy.Regexp(`^[ \t\x{a0}]*(?:export[ \t\x{a0}]+)?([A-Za-z0-9_.-]+)[ \t\x{a0}]*=`)

// looksLikeEnv reports whether the first line that isn't empty or a comment is an assignment. It is for texts without a
// file name.
func looksLikeEnv(text string) bool {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' {
			return assignment().MatchString(line)
		}
	}
	return false
}

// An expander returns the value of a text that isn't in single quotes. earlier has the variables of the lines before it.
type expander func(text string, line int, earlier map[string]string) (string, error)

// escapedDollar stands for \$ in double quotes until the value is expanded. No text has this byte.
const escapedDollar = "\x00"

// parseEnv returns the values by name. Of two lines with one name, the last one counts, unless
// repeated returns an error.
func parseEnv(text string, expand expander, repeated func(line int, name string, first int) error) (map[string]string, error) {
	values, first := map[string]string{}, map[string]int{}
	for line := 1; text != ""; {
		here, after, _ := strings.Cut(text, "\n")
		here = strings.TrimSpace(here)
		if here == "" || here[0] == '#' {
			text, line = after, line+1
			continue
		}
		m := assignment().FindStringSubmatch(text)
		if m == nil {
			return nil, errorAt(line, "it is not NAME=value")
		}
		name := m[1]
		if first[name] != 0 {
			if err := repeated(line, name, first[name]); err != nil {
				return nil, err
			}
		}
		value, left, err := envValue(text[len(m[0]):])
		if err == nil && !strings.HasPrefix(strings.TrimLeft(text[len(m[0]):], blank), "'") {
			value, err = expand(value, line, values)
			value = strings.ReplaceAll(value, escapedDollar, "$")
		}
		if err != nil {
			return nil, errorAt(line, "%s: %v", name, err)
		}
		values[name], first[name] = value, line
		line += strings.Count(text[:len(text)-len(left)], "\n")
		text = left
	}
	if len(values) == 0 {
		return nil, ErrEmpty
	}
	return values, nil
}

// blank has the characters allowed around names and values. Text copied from web pages has no-break spaces.
const blank = " \t\u00a0"

// envValue parses a value and the rest of its line, and returns the text after that.
func envValue(s string) (value, rest string, err error) {
	if in := strings.TrimLeft(s, blank); strings.HasPrefix(in, "'") || strings.HasPrefix(in, `"`) {
		if value, rest, err = quoted(in); err != nil {
			return "", "", err
		}
		if !endsLine(rest) {
			return "", "", errors.New("there is text after the closing quote; put the whole value in one pair of quotes")
		}
		_, after, _ := strings.Cut(rest, "\n")
		return value, after, nil
	}
	value, rest, _ = strings.Cut(s, "\n")
	if at := comment().FindStringIndex(value); at != nil {
		value = value[:at[0]]
	}
	value = strings.Trim(value, blank)
	if strings.HasPrefix(value, "`") {
		return "", "", errors.New("only some tools accept ` as a quote; use ' or \"")
	}
	if strings.Contains(value, `\$`) && reference().MatchString(value) {
		return "", "", errors.New(`only some tools accept \$ outside of quotes; put the value in quotes`)
	}
	return value, rest, nil
}

var comment = lazy.Regexp(`[ \t]#`)

var reference = lazy.Regexp(`\$(?:\{[^}\n]*\}?|\(|[A-Za-z_][A-Za-z0-9_]*)`)

// unexpanded is an expander that rejects references.
func unexpanded(value string, _ int, _ map[string]string) (string, error) {
	found := reference().FindString(value)
	if found == "" {
		return value, nil
	}
	if found[1] != '{' && found[1] != '(' { // it may be part of a password
		found = "$NAME"
	}
	return "", fmt.Errorf("%s isn't expanded here; to use it literally, put the value in single quotes", found)
}

// quoted parses a quoted string, and returns the text after it.
func quoted(s string) (value, rest string, err error) {
	if s[0] == '"' {
		return doubleQuoted(s[1:])
	}

	var b strings.Builder
	for s = s[1:]; ; b.WriteByte('\'') {
		in, after, ok := strings.Cut(s, "'")
		switch {
		case !ok:
			return "", "", errors.New("the quote ' isn't closed")
		case strings.HasPrefix(after, `\''`): // how shells write an apostrophe
			s = after[len(`\''`):]
		case strings.HasSuffix(in, `\`) && !endsLine(after): // how Compose does; 'C:\dir\' stays a path
			in, s = in[:len(in)-1], after
		default:
			return b.String() + in, after, nil
		}
		b.WriteString(in)
	}
}

// endsLine reports whether s has at most a comment before its first line break.
func endsLine(s string) bool {
	s = strings.TrimLeft(s, blank)
	return s == "" || s[0] == '\n' || s[0] == '#'
}

var escapes = map[byte]string{'n': "\n", 'r': "\r", 't': "\t", '\\': `\`, '"': `"`, '$': escapedDollar}

func doubleQuoted(s string) (value, rest string, err error) {
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '"':
			return b.String(), s[i+1:], nil
		case c == '\\' && i+1 < len(s):
			i++
			if as, ok := escapes[s[i]]; ok {
				b.WriteString(as)
			} else {
				b.WriteString(s[i-1 : i+1])
			}
		default:
			b.WriteByte(c)
		}
	}
	return "", "", errors.New(`the quote " isn't closed`)
}
