package command

import (
	"errors"
	"fmt"
	"math/big"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/base/suggest"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/server/config"
)

// wanted describes the valid values of a flag, by the name of its type.
var wanted = map[string]string{
	"bool":     "true or false",
	"duration": "a duration, such as 30s or 1h30m",
	"int":      "a whole number",
	"int32":    "a whole number",
	"int64":    "a whole number",
	"uint32":   "a whole number, 0 or more",
	"uint64":   "a whole number, 0 or more",
}

// FlagError returns the usage error for an invalid flag, with our own text instead of the library's.
func FlagError(c *cobra.Command, err error) error {
	e := UsageError(c, err).(*Error)
	if bad, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		f := bad.GetFlag()
		if want := wants(f.Value.Type(), bad); want != "" {
			e.Err = fmt.Errorf("--%s %q: it is %s", f.Name, bad.GetValue(), want)
		}
	}
	if meant := meantFlag(c, err); meant != "" {
		e.Why = "did you mean --" + meant + "?"
	}
	return e
}

// wants describes the valid values of a flag of this type if the library has refused the value. It returns "" for flags
// that check their values themselves, because their errors are more precise.
func wants(kind string, bad *pflag.InvalidValueError) string {
	// The library's errors have no type, and are the same for a number that is too large as for a word.
	_, optional := bad.GetFlag().Value.(optionalFlag[int64])
	if !strings.HasPrefix(bad.Unwrap().Error(), "must be ") && (!optional || kind != "int64") {
		return ""
	}
	n, whole := new(big.Int).SetString(bad.GetValue(), 0)
	if whole && (strings.HasPrefix(kind, "int") || (strings.HasPrefix(kind, "uint") && n.Sign() > 0)) {
		return "a number that isn't so large"
	}
	return wanted[kind]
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

// DashError is like FlagError, for a command whose arguments may begin with a dash and then look like flags. help says
// how to pass them.
func DashError(c *cobra.Command, err error, help string) error {
	e := FlagError(c, err).(*Error)
	if _, ok := errors.AsType[*pflag.NotExistError](err); ok && meantFlag(c, err) == "" {
		e.Why = help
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

// PathVar adds a flag for the name of a file or directory. A leading ~/ stands for the home directory.
func PathVar(f *pflag.FlagSet, p *string, name, letter, value, help string) {
	*p = value
	f.VarP(&pathFlag{p: p}, name, letter, help)
}

// FileVar is like PathVar, for a file that is read or written. It refuses a second value. Other tools accept several
// files; here, all but the last would be ignored silently.
func FileVar(f *pflag.FlagSet, p *string, name, letter, value, help string) {
	*p = value
	f.VarP(&pathFlag{p: p, once: true}, name, letter, help)
}

// ValueFlagError returns the error for a value that begins with a dash and looks like a flag.
func ValueFlagError(c *cobra.Command, err error) error {
	return DashError(c, err, "put -- before a value that begins with -, such as: "+c.CommandPath()+" /x -- -5")
}

// FromEnvironment sets the flags that aren't on the command line from environment variables: COORD_ and the flag's name
// in capitals. It ignores empty variables.
func FromEnvironment(flags *pflag.FlagSet) error {
	var errs []error
	flags.VisitAll(func(f *pflag.Flag) {
		name := config.EnvName(f.Name)
		v := os.Getenv(name)
		if v == "" || f.Changed {
			return
		}
		if err := flags.Set(f.Name, v); err != nil {
			errs = append(errs, fmt.Errorf("%s=%q: %w", name, v, err))
		}
	})
	return errors.Join(errs...)
}
