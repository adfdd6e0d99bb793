package command

import (
	"errors"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/base/units"
)

// SizeVar defines a flag that takes a number of bytes, or a size with a unit.
func SizeVar[T int | int64](flags *pflag.FlagSet, p *T, name string, value T, help string) {
	*p = value
	flags.Var(sizeValue[T]{p}, name, help)
}

// OptionalSizeVar defines a flag for a limit on writes, for which 0 is different from not being
// set.
func OptionalSizeVar(flags *pflag.FlagSet, p **int64, name, help string) {
	flags.Var(optionalFlag[int64]{p, units.Limit, "size"}, name, help)
}

type sizeValue[T int | int64] struct{ p *T }

func (v sizeValue[T]) Type() string { return "size" }

func (v sizeValue[T]) String() string { return fmt.Sprint(*v.p) }

func (v sizeValue[T]) Set(s string) error {
	n, err := units.Bytes(s)
	if err == nil && int64(T(n)) != n {
		err = errors.New("is too large")
	}

	*v.p = T(n)
	return err
}
