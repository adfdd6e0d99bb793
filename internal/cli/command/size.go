package command

import (
	"fmt"
	"strconv"

	"github.com/spf13/pflag"

	"github.com/coord-kv/coord/internal/server/config"
)

// SizeVar defines a flag that takes a number of bytes, or a size with a unit.
func SizeVar[T int | int64](flags *pflag.FlagSet, p *T, name string, value T, help string) {
	*p = value
	flags.Var(sizeValue[T]{p}, name, help)
}

type sizeValue[T int | int64] struct{ p *T }

func (v sizeValue[T]) Type() string { return "size" }

func (v sizeValue[T]) String() string { return fmt.Sprint(*v.p) }

func (v sizeValue[T]) Set(s string) error {
	n, err := strconv.ParseInt(s, 0, 64) // as a flag of the type int does
	if err != nil {
		n, err = config.ParseSize(s)
	}
	if err == nil && int64(T(n)) != n {
		err = fmt.Errorf("%s is too large", s)
	}

	*v.p = T(n)
	return err
}
