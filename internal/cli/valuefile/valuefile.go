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
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/datafile"
	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/internal/treefile"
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

// Read returns the values of a file by key.
func Read(name string, raw []byte, o Options) (values map[string]string, err error) {
	text, err := userfile.Text(raw)
	if err != nil {
		return nil, err
	}

	format := cmp.Or(o.Format, datafile.OtherFormat(name))
	sections, err := parse(name, raw, text, format)
	if err == nil {
		values, err = choose(sections, o.Documents)
	}
	switch {
	case format != "":
		return values, err
	case err != nil:
		return nil, withLikelyFormat(err, name, text)
	}
	return values, checkGuess(name, text, values)
}

// IsEnv reports whether Read takes a file for .env, whose names are those of variables.
func IsEnv(name, text string, o Options) bool {
	format := cmp.Or(o.Format, datafile.OtherFormat(name))
	return format == "env" || (format == "" && datafile.IsEnv(name, text))
}

// checkGuess refuses a file that has loaded, but was probably meant as something else.
func checkGuess(name, text string, values map[string]string) error {
	if values["kvs"] != "" && values["header.revision"] != "" {
		return errors.New("it looks like the output of etcdctl; load it with coord import, or add --format json to store it as it is")
	}
	dotted := slices.ContainsFunc(slices.Collect(maps.Keys(values)), func(key string) bool { return strings.Contains(key, ".") })
	if !dotted || datafile.IsEnv(name, "") || !datafile.IsEnv(name, text) {
		return nil
	}
	if sections, err := propertySections(text); err == nil && !maps.Equal(sections[0].Values, values) {
		return &ChoiceError{Option: "format", Why: "its name doesn't tell its format, and its values depend on it: " +
			"--format properties keeps quotes and what follows a #, and --format env removes them"}
	}
	return nil
}

func parse(name string, raw []byte, text, format string) (_ []datafile.Section, err error) {
	var only datafile.Section
	switch {
	case format == "properties":
		return propertySections(text)
	case format == "export":
		only.Values, err = exportValues(raw)
	case format == "toml":
		only.Values, err = tomlValues(text)
	case IsEnv(name, text, Options{Format: format}):
		only.Values, err = envValues(text, raw)
	case format != "":
		return datafile.Sections("."+format, text)
	default:
		return datafile.Sections(name, text)
	}
	return []datafile.Section{only}, err
}

// quotedAssignment matches what coord config get -o env writes for a key. Its line ends without a
// carriage return, so one between the quotes is part of the value.
var quotedAssignment = lazy.Regexp(`(?m)^(\w+)=(?:'[^']*'(?:\\''[^']*')*|"[^"]*")\n`)

func envValues(text string, raw []byte) (map[string]string, error) {
	for _, m := range quotedAssignment().FindAllSubmatch(raw, -1) {
		if slices.Contains(m[0], '\r') {
			return nil, fmt.Errorf(`the value of %s has a carriage return, which would be lost; remove it, write it as \r in double quotes, or use YAML`, m[1])
		}
	}
	values, err := datafile.Env(text, appconfig.MaxBytes)
	if errors.Is(err, datafile.ErrEmpty) {
		err = errNoValues
	}
	return values, err
}

// exportValues reads a file of coord export.
func exportValues(raw []byte) (map[string]string, error) {
	file, err := treefile.Parse("", raw)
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
	tomlTable  = lazy.Regexp(`(?m)^\s*\[+[\w."-]+\]+\s*(#.*)?$`)
	assignment = lazy.Regexp(`(?m)^[ \t]*[\w.\[\]-]+[ \t]*=`)
)

// withLikelyFormat adds a proposal to the error of a file whose name says nothing, such as server.conf. The format isn't
// guessed, because a="x" is valid in three of them, with two meanings.
func withLikelyFormat(err error, name, text string) error {
	if _, ok := err.(*userfile.Error); !ok || datafile.IsEnv(name, "") {
		return err
	}
	if extension := strings.ToLower(filepath.Ext(name)); strings.HasPrefix(extension, ".json") || extension == ".yaml" || extension == ".yml" {
		return err
	}
	_, notTOML := tomlValues(text)
	switch {
	case !assignment().MatchString(text):
	case !datafile.IsEnv(name, text) && hasOnlyVariables(text):
		return &ChoiceError{"its name doesn't tell its format, and it looks like .env", "format", "env"}
	case notTOML == nil && (tomlTable().MatchString(text) || !datafile.IsEnv(name, text)):
		return &ChoiceError{"its name doesn't tell its format, and it looks like TOML", "format", "toml"}
	case datafile.IsEnv(name, text):
		return fmt.Errorf("%w\nit is read as .env; for another format, add --format", err)
	case !tomlTable().MatchString(text):
		return &ChoiceError{"its name doesn't tell its format; it looks like Java's properties, or like .env (--format env)", "format", "properties"}
	default:
		return fmt.Errorf("it looks like an INI file, which can only be stored as one value, with a KEY before -f and without --replace\n%w", notTOML)
	}
	return err
}

// hasOnlyVariables reports whether text is valid as .env, with the names that config get -o env
// writes.
func hasOnlyVariables(text string) bool {
	values, err := datafile.Env(text, appconfig.MaxBytes)
	for name := range values {
		if name != strings.ToUpper(name) || strings.ContainsAny(name, ".-") {
			return false
		}
	}
	return err == nil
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
