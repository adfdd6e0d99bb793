package command

import (
	"fmt"
	"reflect"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/base/units"
)

// ReadUnits makes the flags of c and its subcommands read durations and counts with package units.
// The library knows no days, and takes 010 for 8. Doing this for the whole tree lets a new command
// use the library's ordinary functions.
func ReadUnits(c *cobra.Command) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if read := readers[f.Value.Type()]; read != nil && ofLibrary(f.Value) {
			f.Value = respelled{f.Value, read}
		}
	})

	for _, sub := range c.Commands() {
		ReadUnits(sub)
	}
}

// readers is keyed by the type of a flag. Each function returns a spelling that the library reads.
var readers = map[string]func(string) (string, error){
	"duration": spelled(units.Duration),
	"int":      spelled(units.Int[int]),
	"int32":    spelled(units.Int[int32]),
	"int64":    spelled(units.Int[int64]),
	"uint32":   spelled(units.Int[uint32]),
	"uint64":   spelled(units.Int[uint64]),
}

func spelled[T any](read func(string) (T, error)) func(string) (string, error) {
	return func(s string) (string, error) {
		v, err := read(s)
		return fmt.Sprint(v), err
	}
}

// ofLibrary is false for our own values, which use package units already.
func ofLibrary(v pflag.Value) bool {
	t := reflect.TypeOf(v)
	return t.Kind() == reflect.Pointer && t.Elem().PkgPath() == reflect.TypeFor[pflag.Flag]().PkgPath()
}

type respelled struct {
	pflag.Value
	read func(string) (string, error)
}

func (v respelled) Set(s string) error {
	s, err := v.read(s)
	if err != nil {
		return err
	}
	return v.Value.Set(s)
}
