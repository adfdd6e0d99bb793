package command

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/units"
	"github.com/coord-kv/coord/op"
)

// ParamFlags adds a flag for each parameter of a request, and stores the values in in. It leaves out parameters in the
// path, those of WebSocket, and those for which the command already has a flag.
func ParamFlags(c *cobra.Command, in any) {
	v, flags := reflect.ValueOf(in).Elem(), c.Flags()
	for _, f := range spec.Fields(v.Type()) {
		name, help := strings.ReplaceAll(f.Name, "_", "-"), f.Doc()
		if f.Tag.Get("path") != "" || f.Name == "hold" || f.Only("ws") || flags.Lookup(name) != nil {
			continue
		}
		switch p := v.FieldByIndex(f.Index).Addr().Interface().(type) {
		case *string:
			flags.StringVar(p, name, *p, help)
		case *[]string:
			flags.StringArrayVar(p, name, *p, help)
		case *[]byte:
			flags.Func(name, help, func(s string) error { *p = []byte(s); return nil })
		case *op.SessionID:
			flags.Func(name, help, func(s string) error { return p.UnmarshalText([]byte(s)) })
		case *bool:
			flags.BoolVar(p, name, *p, help)
		case *int:
			flags.IntVar(p, name, *p, help)
		case *int64:
			flags.Int64Var(p, name, *p, help)
		case *op.Zxid:
			flags.Uint64Var((*uint64)(p), name, 0, help)
		case *time.Duration:
			flags.DurationVar(p, name, *p, help)
		case **time.Duration:
			flags.Var(optionalFlag[time.Duration]{p, units.Duration, "duration"}, name, help)
		case **int64:
			flags.Var(optionalFlag[int64]{p, units.Int[int64], "int64"}, name, help)
		}
	}
}

// optionalFlag is a flag for which 0 is different from not being set.
type optionalFlag[T any] struct {
	p     **T
	parse func(string) (T, error)
	kind  string
}

func (o optionalFlag[T]) Type() string { return o.kind }

func (o optionalFlag[T]) String() string {
	if o.p == nil || *o.p == nil {
		return ""
	}
	return fmt.Sprint(**o.p)
}

func (o optionalFlag[T]) Set(s string) error {
	v, err := o.parse(s)
	*o.p = &v
	return err
}

// CheckParams returns a usage error if parameters are missing or can't be combined.
func CheckParams(c *cobra.Command, in any) error {
	var err error
	fault := func(name, reason string) {
		if err == nil {
			err = UsageError(c, fmt.Errorf("--%s %s", strings.ReplaceAll(name, "_", "-"), reason))
		}
	}
	v := reflect.ValueOf(in).Elem()
	for _, f := range spec.Fields(v.Type()) {
		if f.Required && f.Tag.Get("path") == "" && v.FieldByIndex(f.Index).IsZero() {
			fault(f.Name, "is required: "+f.Doc())
		}
	}
	if x, ok := in.(spec.Checked); ok {
		x.Check(fault)
	}
	return err
}

// Columns returns the names and values of the texts of a structure, for a table.
func Columns(in any) (names, cells []string) {
	v := reflect.ValueOf(in)
	for _, f := range spec.Fields(v.Type()) {
		names, cells = append(names, strings.ToUpper(f.Name)), append(cells, Plain(v.FieldByIndex(f.Index).String()))
	}
	return names, cells
}
