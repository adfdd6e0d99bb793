// Package valuefile reads the file of coord config set -f. It chooses the format and the documents.
//
// Package datafile has YAML, JSON and .env. TOML and Java's properties are here, so that only the command links their
// libraries, and not the programs that use the client or coordtest.
package valuefile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/datafile"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/protocol/treefile"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
)

// Formats are the names of the formats.
var Formats = []string{"yaml", "json", "toml", "properties", "env", "export"}

// Options say how to read a file.
type Options struct {
	Format    string // one of Formats; if empty, the file's name and text decide
	Documents []int  // from 1; later ones override earlier ones. Empty for a file with one document
}

// ChoiceError is the error if the user has to choose how a file is read.
type ChoiceError struct {
	Why           string
	Option, Value string // the most likely choice; Value is empty if there is none
}

func (e *ChoiceError) Error() string { return e.Why }

// Read returns the values of a file by key, and notes for the user.
func Read(name string, raw []byte, o Options) (values map[string]string, notes []string, err error) {
	named := namedFormat(name)
	sections, notes, err := parse(name, raw, cmp.Or(o.Format, named))
	if err == nil {
		values, err = choose(sections, o.Documents)
	}
	if o.Format != "" || o.Documents != nil {
		return values, notes, err
	}
	if named == "" {
		return values, append(notes, doubts(name, raw, values)...), withLikelyFormat(err, name, raw)
	}
	// Up to release 0.6, such a name didn't select a format, and a file that loaded then must keep its values.
	if old, errOld := datafile.Values(name, raw); errOld == nil && (err != nil || !maps.Equal(old, values)) {
		return old, []string{"it is read as YAML or .env, as in earlier releases; --format " + named + " reads it differently"}, nil
	}
	return values, notes, err
}

// doubts returns notes about a file that has loaded, but was probably meant as something else.
func doubts(name string, raw []byte, values map[string]string) []string {
	if values["kvs"] != "" && values["header.revision"] != "" {
		return []string{"it looks like the output of etcdctl; coord import makes a node of each of its keys"}
	}
	text, _ := userfile.Text(raw)
	dotted := slices.ContainsFunc(slices.Collect(maps.Keys(values)), func(key string) bool { return strings.Contains(key, ".") })
	if !dotted || datafile.IsEnv(name, "") || !datafile.IsEnv(name, text) {
		return nil
	}
	if sections, err := propertySections(text); err == nil && !maps.Equal(sections[0].Values, values) {
		return []string{"it is read as .env; --format properties would keep its quotes, and what follows a #"}
	}
	return nil
}

// namedFormat returns the format for names such as shop.toml and shop.properties.example, or "" if package datafile decides.
func namedFormat(name string) string {
	parts := strings.Split(strings.ToLower(filepath.Base(name)), ".")
	for _, part := range slices.Backward(parts[1:]) {
		switch part {
		case "toml", "properties":
			return part
		case "yaml", "yml", "json", "jsonc", "json5", "env":
			return ""
		}
	}
	return ""
}

func parse(name string, raw []byte, format string) (sections []datafile.Section, notes []string, err error) {
	if format == "properties" {
		raw = fromLatin1(raw)
	}
	text, err := userfile.Text(raw)
	if err != nil {
		return nil, nil, err
	}
	var only datafile.Section
	switch {
	case format == "properties":
		sections, err = propertySections(text)
		return sections, nil, err
	case format == "export":
		only.Values, err = exportValues(name, raw)
	case format == "toml":
		only.Values, err = tomlValues(text)
	case format == "env", format == "" && datafile.IsEnv(name, text):
		only.Values, notes, err = datafile.Env(text, appconfig.MaxBytes)
		if errors.Is(err, datafile.ErrEmpty) {
			err = errNoValues
		}
	default:
		if format != "" {
			name = "." + format
		}
		sections, err = datafile.Sections(name, text)
		return sections, nil, err
	}
	return []datafile.Section{only}, notes, err
}

// exportValues reads a file of coord export.
func exportValues(name string, raw []byte) (map[string]string, error) {
	file, err := treefile.Parse(name, raw)
	if errors.Is(err, datafile.ErrEmpty) {
		return nil, errors.New("it is empty, so the export has probably failed")
	}
	if err != nil {
		return nil, err
	}

	values, err := file.Values()
	if err == nil && len(values) == 0 {
		err = errors.New("no node below the exported path has a value")
	}
	return values, err
}

var (
	tomlTable  = regexp.MustCompile(`(?m)^\s*\[+[\w."-]+\]+\s*(#.*)?$`)
	assignment = regexp.MustCompile(`(?m)^[ \t]*[\w.\[\]-]+[ \t]*=`)
)

// withLikelyFormat adds a proposal to the error of a file whose name says nothing, such as server.conf. The format isn't
// guessed, because a="x" is valid in three of them, with two meanings.
func withLikelyFormat(err error, name string, raw []byte) error {
	if _, ok := err.(*userfile.Error); !ok || datafile.IsEnv(name, "") {
		return err
	}
	text, _ := userfile.Text(fromLatin1(raw))
	if extension := strings.ToLower(filepath.Ext(name)); strings.HasPrefix(extension, ".json") || extension == ".yaml" || extension == ".yml" {
		return err
	}
	_, notTOML := tomlValues(text)
	switch {
	case !assignment.MatchString(text):
	case notTOML == nil && (tomlTable.MatchString(text) || !datafile.IsEnv(name, text)):
		return &ChoiceError{"its name doesn't tell its format, and it looks like TOML", "format", "toml"}
	case datafile.IsEnv(name, text):
		return fmt.Errorf("%w\nit is read as .env; for another format, add --format", err)
	case !tomlTable.MatchString(text):
		return &ChoiceError{"its name doesn't tell its format; it looks like Java's properties, or like .env (--format env)", "format", "properties"}
	default:
		return fmt.Errorf("it looks like an INI file, which can only be stored as one value, with a KEY before -f and without --replace\n%w", notTOML)
	}
	return err
}

// choose merges the documents with these numbers.
func choose(sections []datafile.Section, numbers []int) (map[string]string, error) {
	if len(numbers) == 0 && len(sections) == 1 {
		numbers = []int{1}
	}
	if len(numbers) == 0 || slices.Min(numbers) < 1 || slices.Max(numbers) > len(sections) {
		return nil, &ChoiceError{describe(sections), "document", commonDocuments(sections)}
	}
	values := map[string]string{}
	for _, n := range numbers {
		if err := sections[n-1].Err; err != nil {
			return nil, err
		}
		for _, key := range appconfig.StaleItems(values, sections[n-1].Values) {
			delete(values, key) // Spring replaces a list as a whole
		}
		maps.Copy(values, sections[n-1].Values)
	}
	return values, nil
}

// commonDocuments returns the numbers of the documents that apply without a profile, such as "1,3".
// If no document has a condition, they may be alternatives, so only the first one is returned.
func commonDocuments(sections []datafile.Section) string {
	var numbers []string
	for i, s := range sections {
		if !slices.ContainsFunc(slices.Collect(maps.Keys(s.Values)), isCondition) {
			numbers = append(numbers, fmt.Sprint(i+1))
		}
	}
	if len(numbers) == len(sections) {
		return "1"
	}
	return strings.Join(numbers, ",")
}

func isCondition(key string) bool {
	return key == "spring.profiles" || strings.HasPrefix(key, "spring.config.activate.")
}

// describe lists the documents. It shows no values but the names of profiles, because others may be secret.
func describe(sections []datafile.Section) string {
	const most = 50
	var b strings.Builder
	fmt.Fprintf(&b, "it has %s:\n", phrase.Plural(len(sections), "document"))
	for i, s := range sections[:min(most, len(sections))] {
		what := phrase.Plural(len(s.Values), "key")
		if s.Err != nil {
			what = fmt.Sprintf("invalid (%v)", s.Err)
		}
		if profile := cmp.Or(s.Values["spring.config.activate.on-profile"], s.Values["spring.profiles"]); profile != "" {
			what += fmt.Sprintf(", for the profile %.64q", profile)
		}
		fmt.Fprintf(&b, "  %d: from line %d, %s\n", i+1, s.Line, what)
	}
	if len(sections) > most {
		fmt.Fprintf(&b, "  and %d more\n", len(sections)-most)
	}
	if len(sections) > 1 {
		b.WriteString("choose one with --document, or several such as 1,2, of which later ones override earlier ones")
	}
	return strings.TrimSuffix(b.String(), "\n")
}
