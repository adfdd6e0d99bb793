package command

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/server/config"
)

// FlagError returns the usage error for an invalid flag.
func FlagError(c *cobra.Command, err error) error {
	if _, isParent := c.Annotations[parentAnnotation]; isParent && c.Flags().NArg() > 0 {
		return NoCommand(c, c.Flags().Args()) // the earlier mistake
	}
	return UsageError(c, err)
}

// DashError is like FlagError, for a command whose arguments may begin with a dash and then look like flags. help says
// how to pass them.
func DashError(c *cobra.Command, err error, help string) error {
	e := FlagError(c, err).(*Error)
	if _, ok := errors.AsType[*pflag.NotExistError](err); ok {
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
