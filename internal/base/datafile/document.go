package datafile

import (
	"cmp"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/tailscale/hujson"
	"go.yaml.in/yaml/v3"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/base/userfile"
)

// Document parses a YAML or JSON file and returns its only value, which isn't null. Scalars have the text as written in
// the file. The name determines the format; if it doesn't, the text does.
func Document(name string, raw []byte) (*yaml.Node, error) {
	text, err := userfile.Text(raw)
	if err = cmp.Or(checkName(name), err); err != nil {
		return nil, err
	}
	return document(name, text)
}

func document(name, text string) (*yaml.Node, error) {
	all, err := documents(name, text)
	switch {
	case err != nil:
		return nil, err
	case len(all) > 1:
		return nil, errorAt(all[1].Line, "a second document starts here; a file can have only one")
	}
	return all[0].Content[0], nil
}

// documents returns the documents that have a value. There is at least one.
func documents(name, text string) ([]*yaml.Node, error) {
	if strings.TrimSpace(text) == "" {
		return nil, ErrEmpty
	}
	var notJSON error
	switch extension := strings.ToLower(filepath.Ext(name)); {
	case slices.Contains([]string{".json", ".jsonc", ".json5"}, extension):
		return fromJSON(text)
	case strings.ContainsRune("{[/", firstRune(text)):
		all, err := fromJSON(text)
		if err == nil {
			return all, nil
		}
		notJSON = err
	}
	all, err := fromYAML(text)
	if err != nil && notJSON != nil && !errors.Is(err, ErrEmpty) {
		return nil, notJSON
	}
	return all, err
}

// CheckLostValue returns an error if a comment stands in the place of a value and looks like one, as in color: #ff0000.
func CheckLostValue(key, value *yaml.Node) error {
	comment := cmp.Or(key.LineComment, value.LineComment)
	absent := value.Kind == yaml.ScalarNode && value.ShortTag() == "!!null" && value.Value == ""
	if !absent || len(comment) < 2 || strings.ContainsAny(comment[1:2], " \t") {
		return nil
	}
	return errorAt(key.Line, "%.64q is a comment, so %.200q has no value; put it in quotes, or write null before it", comment, key.Value)
}

func firstRune(text string) rune {
	for _, r := range text {
		if !unicode.IsSpace(r) {
			return r
		}
	}
	return 0
}

// fromYAML returns the documents that have a value. Templates and joined files may have empty ones.
func fromYAML(text string) ([]*yaml.Node, error) {
	if at := noBreak().FindStringIndex(text); at != nil {
		return nil, errorAt(userfile.LineAt(text, at[0]), "there is a no-break space next to the key; replace it with a normal space")
	}
	d := yaml.NewDecoder(strings.NewReader(version12().ReplaceAllString(text, "%YAML 1.1")))
	var all []*yaml.Node
	for {
		var doc yaml.Node
		err := d.Decode(&doc)
		switch {
		case err == io.EOF && all == nil:
			return nil, ErrEmpty
		case err == io.EOF:
			return all, nil
		case err != nil:
			return nil, yamlError(text, err)
		case len(doc.Content) > 0 && doc.Content[0].ShortTag() != "!!null":
			all = append(all, &doc)
		}
	}
}

// version12 matches a line that some programs write at the start. The library rejects it, but can parse what follows.
var version12 = lazy.Regexp(`(?m)^%YAML 1\.2\b`)

// noBreak matches keys with no-break spaces, as in text copied from a web page. YAML wouldn't recognize these keys, or
// would put them at the wrong level.
var noBreak = lazy.Regexp(`(?m)^[ \x{a0}]*(?:- )?[\w."'/-]+:\x{a0}|^ *\x{a0}[ \x{a0}]*[\w."'/-]+:(?:\s|$)`)

var (
	yamlLine     = lazy.Regexp(`^yaml: (?:line (\d+): )?`)
	unknownAlias = lazy.Regexp(`unknown anchor '(.*)' referenced`)
)

// yamlError returns an error with its line. The library's error has no line if it is the first one, or if a character
// isn't allowed in YAML.
func yamlError(text string, err error) error {
	m := yamlLine().FindStringSubmatch(err.Error())
	if m == nil {
		return errorAt(0, "it is not YAML: %v", err)
	}
	if alias := unknownAlias().FindStringSubmatch(err.Error()); alias != nil { // its name may be a password
		return errorAt(userfile.LineAt(text, max(0, strings.Index(text, "*"+alias[1]))), "unknown alias; put quotes around a value that begins with *")
	}
	line, _ := strconv.Atoi(m[1])
	if line == 0 {
		line = 1
		control := func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' && r != '\u0085' }
		if at := strings.IndexFunc(text, control); at >= 0 {
			line = userfile.LineAt(text, at)
		}
	}
	if lines := strings.Split(text, "\n"); line <= len(lines) && strings.HasPrefix(strings.TrimLeft(lines[line-1], " "), "\t") {
		return errorAt(line, "it is indented with a tab; YAML allows only spaces")
	}
	return errorAt(line, "it is not YAML: %s", strings.TrimPrefix(err.Error(), m[0]))
}

// JSON converts a JSON file to standard JSON: it removes the comments and trailing commas that editors allow.
func JSON(raw []byte) ([]byte, error) {
	text, err := userfile.Text(raw)
	if err != nil {
		return nil, err
	}
	if strings.TrimSpace(text) == "" {
		return nil, ErrEmpty
	}
	v, err := parseJSON(text)
	if err != nil {
		return nil, err
	}
	v.Standardize()
	return v.Pack(), nil
}

// fromJSON parses JSON with the YAML parser. The results differ only for some escapes in strings, which it replaces
// first. Line numbers stay the same.
func fromJSON(text string) ([]*yaml.Node, error) {
	v, err := parseJSON(text)
	if err != nil {
		return nil, err
	}
	v.Standardize()
	for x := range v.All() {
		if s, ok := x.Value.(hujson.Literal); ok && s.Kind() == '"' {
			x.Value = hujson.Literal(strconv.QuoteToASCII(s.String()))
		}
	}
	for x := range v.All() {
		if o, ok := x.Value.(*hujson.Object); ok {
			for i := range o.Members { // without the mark, YAML limits a key to 1024 characters, on the line of its colon
				o.Members[i].Name.BeforeExtra = append(slices.Clip(o.Members[i].Name.BeforeExtra), "? "...)
			}
		}
	}
	return fromYAML(strings.ReplaceAll(string(v.Pack()), "\t", " "))
}

var jsonPlace = lazy.Regexp(`^hujson: line (\d+), column \d+: `)

func parseJSON(text string) (hujson.Value, error) {
	if line := tooDeep(text); line > 0 {
		return hujson.Value{}, errorAt(line, "it has more than %d levels", maxDepth)
	}
	v, err := hujson.Parse([]byte(text))
	if err != nil {
		return v, jsonError(err)
	}
	for x := range v.All() {
		if s, ok := x.Value.(hujson.Literal); ok && halfSurrogate(s) {
			return v, errorAt(userfile.LineAt(text, x.StartOffset), "a string has half of a surrogate pair (\\uD800 to \\uDFFF)")
		}
	}
	return v, nil
}

func jsonError(err error) error {
	m := jsonPlace().FindStringSubmatch(err.Error())
	if m == nil {
		return errorAt(0, "it is not JSON: %v", err)
	}
	line, _ := strconv.Atoi(m[1])
	what := strings.TrimPrefix(err.Error(), m[0])
	if strings.HasPrefix(what, `invalid literal: "`) { // the literal may be a secret
		what = "a string has a line break, a control character or an unknown escape"
	}
	return errorAt(line, "it is not JSON: %s", what)
}

// halfSurrogate reports whether a string has an invalid escape, which the standard library replaces without an error.
func halfSurrogate(s hujson.Literal) bool {
	if s.Kind() != '"' || !strings.Contains(string(s), `\u`) {
		return false
	}
	written := strings.Count(string(s), "\ufffd") + strings.Count(strings.ToLower(string(s)), `\ufffd`)
	return strings.Count(s.String(), "\ufffd") > written
}

// maxDepth is the maximum number of levels in JSON. The library has no limit, and would overflow the stack.
const maxDepth = 1000

// tooDeep returns the line where a text exceeds maxDepth, or 0.
func tooDeep(text string) int {
	depth, quoted := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case quoted && c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			depth++
			if depth > maxDepth {
				return userfile.LineAt(text, i)
			}
		case c == '}' || c == ']':
			depth--
		}
	}
	return 0
}
