package recipecmd

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/cli/valuefile"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
)

// valuesFile has the flags that name a file, and say how to read and apply it.
type valuesFile struct {
	valuefile.Options
	name    string
	replace bool

	envText string // the text of the file, once it has been read as .env
}

func (f *valuesFile) addTo(c *cobra.Command) {
	command.FileVar(c.Flags(), &f.name, "file", "f", "", `file with values, or with one value; "-" is standard input`)
	c.Flags().StringVar(&f.Format, "format", "", "format of the file: "+phrase.List(valuefile.Formats, "or")+" (default: by its name)")
	c.Flags().IntSliceVar(&f.Documents, "document", nil, "numbers of the file's documents to load, such as 2 or 1,3; later ones override earlier ones")
	c.Flags().BoolVar(&f.replace, "replace", false, "delete all other keys")
}

// read returns the values in the file.
func (f *valuesFile) read(a *command.Invocation) (map[string]string, error) {
	f.Format = strings.ToLower(f.Format)
	if f.Format != "" && !slices.Contains(valuefile.Formats, f.Format) {
		return nil, command.UsageError(a.Cmd, fmt.Errorf("--format must be %s", phrase.List(valuefile.Formats, "or")))
	}
	raw, err := a.File(f.name, command.MaxValue)
	if err != nil {
		return nil, err
	}
	name := f.name
	if name == "-" {
		name = "standard input"
	}
	values, err := valuefile.Read(f.name, raw, f.Options)
	if _, hasTop := values["."]; hasTop {
		err = &valuefile.ChoiceError{Why: "it looks like the output of coord export", Option: "format", Value: "export"}
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if bad := appconfig.CheckKey(key); bad != nil && err == nil {
			err = fmt.Errorf("key %s; rename it, or store the whole file as one value, with a KEY before -f and without --replace", detail(bad))
		}
	}
	if err != nil {
		e := &command.Error{
			Code: command.ExitUsage, Err: fmt.Errorf("couldn't read the values in %s", name), Why: err.Error(), Next: a.Cmd.CommandPath() + " --help",
		}
		if choice, ok := errors.AsType[*valuefile.ChoiceError](err); ok {
			e.Next, e.Again = f.advise(a, choice), true
		}
		return nil, e
	}

	text, err := userfile.Text(raw)
	if valuefile.IsEnv(f.name, text, f.Options) {
		f.envText = text
	}
	return values, err
}

// advise returns the next step. With --replace it is no ready command, because the choice is a
// guess, and a wrong one would delete values.
func (f *valuesFile) advise(a *command.Invocation, choice *valuefile.ChoiceError) string {
	switch {
	case f.replace:
		return "add --" + choice.Option + ", and choose with care: --replace deletes every key that your choice lacks"
	case choice.Value == "":
		return "add --" + choice.Option
	}
	return cmp.Or(a.Again(choice.Option, choice.Value), "add --"+choice.Option+" "+choice.Value)
}

// valuesToSet reads the values from the arguments, a file or standard input.
func valuesToSet(a *command.Invocation, args []string, f *valuesFile) (map[string]*string, error) {
	values, file := map[string]*string{}, f.name
	single := len(args) > 0 && !strings.Contains(args[0], "=")
	switch {
	case (f.Format != "" || f.Documents != nil) && (file == "" || len(args) > 0):
		return nil, command.UsageError(a.Cmd, errors.New("--format and --document are for a file with several values: -f FILE without KEY"))
	case file != "" && len(args) == 0:
		all, err := f.read(a)
		if err != nil {
			return nil, err
		}
		for key, value := range all {
			values[key] = &value
		}
	case file != "" && len(args) == 1 && single:
		text, err := a.File(file, command.MaxValue)
		if err == nil && len(text) == 0 {
			err = emptyInput(a)
		}
		if err != nil {
			return nil, err
		}
		value := string(text)
		values[args[0]] = &value
	case file != "":
		return nil, command.UsageError(a.Cmd, errors.New("-f takes the place of values; with one KEY, the file is its value"))
	case single && len(args) == 2:
		text, err := a.Data(args)
		if err != nil {
			return nil, err
		}
		value := string(text)
		values[args[0]] = &value
	case len(args) == 0, single && len(args) == 1:
		return nil, command.UsageError(a.Cmd, errors.New(`the value is missing; "-" reads it from standard input, KEY= is an empty one`))
	default:
		for _, arg := range args {
			key, value, ok := strings.Cut(arg, "=")
			if !ok {
				return nil, command.UsageError(a.Cmd, fmt.Errorf("%q is not KEY=VALUE", arg))
			}
			if err := a.RefuseFileName(arg, value, command.Pasteable(key)+" -"); err != nil {
				if e, ok := errors.AsType[*command.Error](err); ok && len(args) > 1 {
					e.Why += ", in a command without the other keys"
				}
				return nil, err
			}
			if values[key] != nil {
				return nil, command.UsageError(a.Cmd, fmt.Errorf("the key %q is given twice", key))
			}
			values[key] = &value
		}
	}
	return values, checkValues(a, values)
}

// emptyInput refuses a value that is most likely the output of a program that has failed.
func emptyInput(a *command.Invocation) error {
	return command.UsageError(a.Cmd, errors.New("the input is empty, so nothing was changed; KEY= sets an empty value"))
}

func checkValues(a *command.Invocation, values map[string]*string) error {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if err := appconfig.CheckApp(key); err != nil {
			return command.UsageError(a.Cmd, errors.New("key "+detail(err)))
		}
		if v := values[key]; v != nil && strings.ToValidUTF8(*v, "") != *v {
			return command.UsageError(a.Cmd, fmt.Errorf("the value of %q is not UTF-8 text", key))
		}
	}
	return nil
}
