package recipecmd

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
)

// valuesToSet reads the values from the arguments, a file or standard input.
func valuesToSet(a *command.Invocation, args []string, file string) (map[string]*string, error) {
	values := map[string]*string{}
	single := len(args) > 0 && !strings.Contains(args[0], "=")
	switch {
	case file != "" && len(args) == 0:
		text, err := a.File(file, command.MaxValue)
		if err != nil {
			return nil, err
		}
		all, err := userfile.Values(file, text)
		if err != nil {
			name := file
			if name == "-" {
				name = "standard input"
			}
			return nil, &command.Error{
				Code: command.ExitUsage, Err: fmt.Errorf("couldn't read the values in %s", name), Why: err.Error(), Next: a.Cmd.CommandPath() + " --help",
			}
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
		if err == nil && len(text) == 0 && args[1] == "-" {
			err = emptyInput(a)
		}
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
