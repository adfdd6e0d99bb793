package valuefile

import (
	"errors"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/magiconair/properties"

	"github.com/coord-kv/coord/internal/base/datafile"
	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/base/userfile"
)

const space = " \t\f"

// separator matches the comment with which Spring divides a file into documents.
var separator = lazy.Regexp(`^[#!]---[ \t\f]*$`)

// propertySections reads the format of java.util.Properties. Of two lines with the same key, the last one counts.
//
// The library gets one property at a time, because it knows neither documents nor a line break in a key.
func propertySections(text string) ([]datafile.Section, error) {
	var sections []datafile.Section
	var current map[string]string
	lines := strings.Split(text, "\n")
	for i := 0; i < len(lines); i++ {
		if separator().MatchString(lines[i]) && !followsComment(lines, i) {
			current = nil
		}
		first := i + 1
		if start := strings.TrimLeft(lines[i], space); start == "" || start[0] == '#' || start[0] == '!' {
			continue
		}
		line, n := logicalLine(lines[i:])
		i += n - 1
		values, err := property(line)
		if err != nil {
			return nil, &userfile.Error{Line: first, What: err.Error()}
		}
		for key, value := range values {
			if current == nil {
				current = map[string]string{}
				sections = append(sections, datafile.Section{Line: first, Values: current})
			}
			current[key] = value
		}
	}
	if sections == nil {
		return nil, errNoValues
	}
	return sections, nil
}

// errNoValues is datafile.ErrEmpty for the formats that can't say {}.
var errNoValues = errors.New("it has no values; if that is intended, load a JSON file with {}")

// followsComment reports whether the line before is a comment with the same mark. For Spring, a separator is then a comment too.
func followsComment(lines []string, i int) bool {
	return i > 0 && strings.HasPrefix(strings.TrimLeft(lines[i-1], space), lines[i][:1])
}

// logicalLine joins the first line with those that continue it, and returns their number.
func logicalLine(lines []string) (string, int) {
	var b strings.Builder
	for i, line := range lines {
		line = strings.TrimLeft(line, space)
		if backslashes := len(line) - len(strings.TrimRight(line, `\`)); backslashes%2 == 0 {
			return b.String() + line, i + 1
		}
		b.WriteString(line[:len(line)-1])
	}
	return b.String(), len(lines)
}

// escape matches each escape, and a surrogate pair as one.
var escape = lazy.Regexp(`\\u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2}|\\u[[:xdigit:]]{4}|\\.`)

// property parses a logical line. It first finds all errors that the library could have, whose messages would quote the value.
func property(line string) (map[string]string, error) {
	var err error
	if strings.HasPrefix(line, "=") || strings.HasPrefix(line, ":") {
		err = errors.New("the key is missing")
	}
	line = escape().ReplaceAllStringFunc(line, func(e string) string {
		switch {
		case e == `\u`:
			err = errors.New(`\u needs four hexadecimal digits; write \\ for a backslash`)
		case len(e) == len(`\ud83d\ude00`): // the library would replace each half by U+FFFD
			return string(utf16.DecodeRune(codeUnit(e[:6]), codeUnit(e[6:])))
		case e[1] == 'u' && utf16.IsSurrogate(codeUnit(e)):
			err = errors.New(`there is half of a surrogate pair (\uD800 to \uDFFF)`)
		}
		return e
	})
	if err != nil {
		return nil, err
	}
	p, err := (&properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}).LoadBytes([]byte(line + "\n"))
	if err != nil {
		return nil, errors.New("it is not KEY=VALUE")
	}
	return p.Map(), nil
}

// codeUnit returns the number in an escape such as \u00e9.
func codeUnit(e string) rune {
	n, _ := strconv.ParseUint(e[2:], 16, 16)
	return rune(n)
}
