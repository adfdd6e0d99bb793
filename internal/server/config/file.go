package config

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/coord-kv/coord/internal/base/datafile"
	"github.com/coord-kv/coord/internal/base/suggest"
	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/internal/base/userfile"
)

// maxFile is the maximum size of a file in bytes.
const maxFile = 1 << 20

// file has the settings of a file, one for each key.
type file struct {
	name     string
	settings []setting
}

// setting is a key with its value, in the form that a flag would have.
type setting struct {
	key, value string
	line       int
}

// Mistake is a problem in a configuration.
type Mistake struct {
	Where string // file:line, a flag or a variable
	What  string
}

func (m Mistake) String() string { return m.Where + ": " + m.What }

// Error has all problems in a configuration, so that users can fix them all before they try again. It has at least one.
type Error struct {
	Mistakes []Mistake
	cause    error // why the file couldn't be read; may be nil
}

func (e *Error) Unwrap() error { return e.cause }

// maxMistakes is the maximum number of problems in the message.
const maxMistakes = 20

func (e *Error) Error() string {
	var lines []string
	for i, m := range e.Mistakes {
		if i == maxMistakes {
			lines = append(lines, fmt.Sprintf("and %d more", len(e.Mistakes)-i))
			break
		}
		lines = append(lines, m.String())
	}
	return strings.Join(lines, "\n")
}

// CheckFile returns the options of a configuration file alone, which may lack required ones. The error is an *Error.
func CheckFile(name string) (*Config, error) {
	f, err := readFile(name)
	if err != nil {
		return nil, err
	}
	c := New()
	c.apply(f)
	c.nameIfAlone()
	return c, c.check()
}

func readFile(name string) (*file, error) {
	text, err := readText(name)
	if err != nil {
		return nil, &Error{Mistakes: []Mistake{{name, err.Error()}}, cause: err}
	}
	return parseFile(name, text)
}

// readText reads a regular file. Other files are rejected, because a pipe or a device could block the start forever.
func readText(name string) ([]byte, error) {
	info, err := os.Stat(name)
	if err == nil && !info.Mode().IsRegular() {
		return nil, errors.New("it is not a regular file")
	}
	if err != nil {
		return nil, userfile.WithoutPath(err)
	}
	text, err := userfile.Read(name, maxFile)
	if errors.Is(err, userfile.ErrTooLarge) {
		return nil, fmt.Errorf("it has more than %s", units.FormatSize(maxFile))
	}
	return text, userfile.WithoutPath(err)
}

// parseFile parses the text of a file and checks all values. It doesn't decode the document into Go values, so that
// aliases are rejected before they are expanded.
func parseFile(name string, text []byte) (*file, error) {
	p := &parser{file: &file{name: name}, options: New().Options()}
	root, err := datafile.Document(name, text)
	if err != nil {
		p.unreadable(err)
		return nil, p.err()
	}
	if root.Kind != yaml.MappingNode {
		p.add(root.Line, "it must have lines of the form key: value")
		return nil, p.err()
	}
	first := map[string]int{}
	for i := 0; i+1 < len(root.Content) && len(p.mistakes) <= maxMistakes; i += 2 {
		p.pair(root.Content[i], root.Content[i+1], first)
	}
	return p.file, p.err()
}

// parser parses a document. To check a value, it sets an option of a Config that isn't used otherwise.
type parser struct {
	file     *file
	options  []Option
	mistakes []Mistake
}

func (p *parser) add(line int, format string, args ...any) {
	p.mistakes = append(p.mistakes, Mistake{fmt.Sprintf("%s:%d", p.file.name, line), fmt.Sprintf(format, args...)})
}

func (p *parser) err() error {
	if len(p.mistakes) == 0 {
		return nil
	}
	return &Error{Mistakes: p.mistakes}
}

// unreadable adds the error of a file that can't be parsed.
func (p *parser) unreadable(err error) {
	if e, ok := errors.AsType[*userfile.Error](err); ok && e.Line > 0 {
		p.add(e.Line, "%s", e.What)
		return
	}
	p.mistakes = append(p.mistakes, Mistake{p.file.name, err.Error()})
}

func (p *parser) pair(key, value *yaml.Node, first map[string]int) {
	if key.Kind != yaml.ScalarNode || key.Tag != "!!str" || key.Anchor != "" {
		p.add(key.Line, "a key must be the name of an option")
		return
	}
	i := slices.IndexFunc(p.options, func(o Option) bool { return o.Name == key.Value && !o.FlagOnly })
	if i < 0 {
		p.add(key.Line, "%s", p.unknown(key.Value))
		return
	}
	if line := first[key.Value]; line != 0 {
		p.add(key.Line, "duplicate option %s; it is also in line %d", key.Value, line)
		return
	}
	first[key.Value] = key.Line
	text, err := flagForm(p.options[i], value)
	if err == nil && len(text) > maxText {
		err = fmt.Errorf("has %d bytes; at most %d are allowed", len(text), maxText)
	}
	if err == nil {
		err = p.options[i].Value.Set(text)
	}
	if err != nil {
		p.add(value.Line, "%s %v", key.Value, err)
		return
	}
	p.file.settings = append(p.file.settings, setting{key.Value, text, key.Line})
}

// flagForm returns a value in the form that a flag would have: a list with commas, a mapping as name=value.
func flagForm(o Option, n *yaml.Node) (string, error) {
	kind := o.Value.Type()
	switch {
	case n.Anchor != "" || n.Kind == yaml.AliasNode:
		return "", errors.New("uses an anchor or an alias, which are not allowed here")
	case n.Kind == yaml.ScalarNode:
		return scalar(o, n)
	case n.Kind == yaml.SequenceNode && kind == "list":
		return joined(o, n.Content, 1)
	case n.Kind == yaml.MappingNode && kind == "members":
		return joined(o, n.Content, 2)
	case kind == "members":
		return "", errors.New("must be a mapping of names to addresses, or text such as n1=host:port,n2=host:port")
	}
	return "", fmt.Errorf("must be one %s", kind)
}

// joined joins the values of nodes. Each element consists of the given number of nodes.
func joined(o Option, nodes []*yaml.Node, each int) (string, error) {
	var parts []string
	for i := 0; i+each <= len(nodes); i += each {
		var words []string
		for _, n := range nodes[i : i+each] {
			s, err := scalar(o, n)
			if err == nil && strings.ContainsAny(s, ",=") {
				err = fmt.Errorf("has %q, but an element can't contain a comma or an equals sign", s)
			}
			if err != nil {
				return "", err
			}
			words = append(words, s)
		}
		parts = append(parts, strings.Join(words, "="))
	}
	return strings.Join(parts, ","), nil
}

// scalar returns the text of a single value of the right type. If the option expects text, YAML numbers are rejected:
// 1e3, 0x10 and 1_000 are numbers in YAML, and would be changed.
func scalar(o Option, n *yaml.Node) (string, error) {
	kind := o.Value.Type()
	switch {
	case n.Kind != yaml.ScalarNode || n.Anchor != "":
		return "", errors.New("has an element that is not a single value")
	case n.Tag == "!!null":
		return "", errors.New("has no value; for the default, remove the key")
	case n.Tag == "!!str", kind == "int", kind == "bool":
		return n.Value, nil
	case n.Tag == "!!int" && (kind == "duration" || kind == "size"):
		return n.Value, nil // the type asks for the unit
	}
	return "", fmt.Errorf("%q must be text: put it in quotes", short(n.Value))
}

// unknown returns an error about an unknown key, with the most similar one.
func (p *parser) unknown(key string) string {
	var names []string
	for _, o := range p.options {
		if !o.FlagOnly {
			names = append(names, o.Name)
		}
	}
	name := strings.ToLower(strings.ReplaceAll(key, "_", "-"))
	if best := cmp.Or(renamed[name], suggest.Nearest(name, names)); best != "" {
		return fmt.Sprintf("there is no option %q; did you mean %s?", short(key), best)
	}
	return fmt.Sprintf("there is no option %q; `coord serve --help` lists all", short(key))
}

func short(s string) string {
	if r := []rune(s); len(r) > 64 {
		return string(r[:64]) + "…"
	}
	return s
}
