package datafile

import (
	"errors"
	"fmt"
	"strings"

	"github.com/coord-kv/coord/internal/base/lazy"
)

// Env returns the assignments of an .env file. As in Docker Compose, a value may refer to earlier ones: $A, ${A}, and
// ${A:-default} with its relatives. A variable that the file lacks is an error, and never comes from the environment,
// because that would store the caller's secrets by accident. All references together may add limit bytes.
//
// Of two lines with one name, the last one counts, as in all tools that read these files.
func Env(text string, limit int) (map[string]string, error) {
	x := &expansion{limit: limit}
	expand := func(value string, _ int, earlier map[string]string) (string, error) {
		if strings.Contains(value, "$$") {
			return "", errors.New("some tools read $$ as one $, and others as two; put the intended value in single quotes")
		}
		x.rest, x.earlier = value, earlier
		return x.text(0, true)
	}
	return parseEnv(text, expand, func(int, string, int) error { return nil })
}

// expansion replaces the references in the values of one file.
type expansion struct {
	rest         string // of the current value
	earlier      map[string]string
	added, limit int
}

// maxNesting is the maximum depth of references in defaults.
const maxNesting = 100

const literally = "to use it literally, put the value in single quotes"

var (
	variable = lazy.Regexp(`^[A-Za-z_][A-Za-z0-9_]*`)
	braced   = lazy.Regexp(`^\{([A-Za-z_][A-Za-z0-9_]*)(\}|:?[-+?])`)
)

// text expands up to the end of the value, or in a default up to its closing brace. A default that doesn't apply isn't used, so its
// variables needn't exist.
func (x *expansion) text(depth int, used bool) (string, error) {
	var b strings.Builder
	braces := 0
	for x.rest != "" {
		c := x.rest[0]
		x.rest = x.rest[1:]
		switch {
		case c == '$':
			value, err := x.dollar(depth, used)
			if err != nil {
				return "", err
			}
			b.WriteString(value)
			continue
		case c == '}' && depth > 0 && braces == 0:
			return b.String(), nil
		case c == '}':
			braces--
		case c == '{':
			braces++
		}
		b.WriteByte(c)
	}
	if depth > 0 {
		return "", errors.New("a ${ isn't closed; " + literally)
	}
	return b.String(), nil
}

// dollar expands what follows a dollar sign.
func (x *expansion) dollar(depth int, used bool) (string, error) {
	if name := variable().FindString(x.rest); name != "" {
		x.rest = x.rest[len(name):]
		return x.lookUp(name, "a variable of the form $NAME", used) // the name may be part of a password
	}
	if m := braced().FindStringSubmatch(x.rest); m != nil {
		x.rest = x.rest[len(m[0]):]
		return x.conditional(m[1], m[2], depth, used)
	}
	switch {
	case strings.HasPrefix(x.rest, "{"):
		return "", errors.New("a ${ doesn't begin ${NAME} or ${NAME:-default}; " + literally)
	case strings.HasPrefix(x.rest, "("):
		return "", errors.New("the command in $( isn't run; " + literally)
	}
	return "$", nil
}

// conditional expands a reference in braces. The operator is what follows its name.
func (x *expansion) conditional(name, operator string, depth int, used bool) (string, error) {
	shown := "${" + name + "}"
	if operator == "}" {
		return x.lookUp(name, shown, used)
	}
	if depth == maxNesting {
		return "", fmt.Errorf("defaults are nested more than %d levels deep", maxNesting)
	}
	value, set := x.earlier[name]
	operator, colon := strings.CutPrefix(operator, ":")
	set = set && (value != "" || !colon)
	applies := (operator == "-" && !set) || (operator == "+" && set)
	word, err := x.text(depth+1, used && applies)
	switch {
	case err != nil || applies:
		return word, err
	case operator == "+":
		return "", nil
	case !set && used:
		return "", fmt.Errorf("%s is required, but no earlier line gives it a value", shown)
	}
	return x.lookUp(name, shown, used)
}

func (x *expansion) lookUp(name, shown string, used bool) (string, error) {
	if !used {
		return "", nil
	}
	value, ok := x.earlier[name]
	if !ok {
		return "", fmt.Errorf("%s isn't set in an earlier line, and the environment isn't used; set it above, or %s", shown, literally)
	}
	x.added += len(value)
	if x.added > x.limit {
		return "", fmt.Errorf("the variables up to here expand to more than %d bytes", x.limit)
	}
	return value, nil
}
