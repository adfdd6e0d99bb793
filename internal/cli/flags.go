package cli

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/base/suggest"
	"github.com/coord-kv/coord/internal/base/userfile"
)

// wanted describes the valid values of a flag, by the name of its type.
var wanted = map[string]string{
	"bool":     "true or false",
	"duration": "a duration, such as 30s or 1h30m",
	"int":      "a whole number",
	"int64":    "a whole number",
	"uint64":   "a whole number, 0 or more",
}

// flagError returns the usage error for an invalid flag, with our own text instead of the library's.
func flagError(c *cobra.Command, err error) error {
	e := usageError(c, err).(*exitError)
	if bad, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		f := bad.GetFlag()
		if want := wants(f.Value.Type(), bad.Unwrap()); want != "" {
			e.err = fmt.Errorf("--%s %q: it is %s", f.Name, bad.GetValue(), want)
		}
	}
	if meant := meantFlag(c, err); meant != "" {
		e.why = "did you mean --" + meant + "?"
	}
	return e
}

// wants describes the valid values of a flag of this type if the library has refused the value. It returns "" for flags
// that check their values themselves, because their errors are more precise.
func wants(kind string, err error) string {
	_, number := errors.AsType[*strconv.NumError](err)
	switch {
	case errors.Is(err, strconv.ErrRange):
		return "a number that isn't so large"
	case number, strings.HasPrefix(err.Error(), "time: "):
		return wanted[kind]
	}
	return ""
}

// meantFlag returns the flag of c with a name similar to the unknown one, or "".
func meantFlag(c *cobra.Command, err error) string {
	none, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok || none.GetSpecifiedShortnames() != "" {
		return ""
	}
	var names []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	return suggest.Nearest(none.GetSpecifiedName(), names)
}

// dashError is like flagError, for a command whose arguments may begin with a dash and then look like flags. help says
// how to pass them.
func dashError(c *cobra.Command, err error, help string) error {
	e := flagError(c, err).(*exitError)
	if _, ok := errors.AsType[*pflag.NotExistError](err); ok && meantFlag(c, err) == "" {
		e.why = help
	}
	return e
}

// pathFlag is a flag for the name of a file or directory. A leading ~/ stands for the home directory.
type pathFlag struct {
	p           *string
	once, given bool
}

func (v *pathFlag) String() string { return *v.p }
func (v *pathFlag) Type() string   { return "path" }
func (v *pathFlag) Set(s string) (err error) {
	if v.once && v.given {
		return fmt.Errorf("%s was given before; only one is allowed", *v.p)
	}
	v.given = true
	*v.p, err = userfile.Path(s)
	return err
}

func pathVar(f *pflag.FlagSet, p *string, name, letter, value, help string) {
	*p = value
	f.VarP(&pathFlag{p: p}, name, letter, help)
}

// fileVar is like pathVar, for a file that is read or written. It refuses a second value. Other tools accept several
// files; here, all but the last would be ignored silently.
func fileVar(f *pflag.FlagSet, p *string, name, letter, value, help string) {
	*p = value
	f.VarP(&pathFlag{p: p, once: true}, name, letter, help)
}
