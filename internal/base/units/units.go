// Package units reads durations, sizes and counts as people write them, for flags, variables, files
// and routes alike. It guesses nothing: if a text has two meanings, the error has the spelling to
// use. An error is the end of a sentence whose subject is the value, as in "needs a unit".
package units

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/base/lazy"
)

// maxText keeps the cost of a long text low, and the text out of an error.
const maxText = 100

const decimal = `\d+(?:\.\d+)?`

var (
	errTooLarge = errors.New("is too large")
	errDuration = errors.New("must be a duration such as 500ms, 15s, 1h30m or 7d")
	errSize     = errors.New("must be a size such as 512KiB, 64MiB or 1GiB")
	errInt      = errors.New("must be a whole number")

	// quantity matches a number and its unit, which may be empty.
	quantity     = lazy.Regexp(`^(-?` + decimal + `) *([a-zA-Z]*)$`)
	durationPart = lazy.Regexp(`^(` + decimal + `) *(\pL+) *`)
)

const day = 24 * time.Hour

var timeUnits = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond,
	"ms": time.Millisecond, "millisecond": time.Millisecond,
	"s": time.Second, "sec": time.Second, "second": time.Second,
	"m": time.Minute, "min": time.Minute, "minute": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hour": time.Hour,
	"d": day, "day": day, "w": 7 * day, "week": 7 * day,
}

// Duration reads all that [time.ParseDuration] does, and also days, weeks, words and spaces, as in
// "1d12h" or "5 min". A day has 24 hours.
func Duration(s string) (time.Duration, error) {
	s = strings.TrimSpace(s)
	if d, err := time.ParseDuration(s); err == nil {
		return d, nil
	}
	if s == "" || len(s) > maxText {
		return 0, errDuration
	}
	if m := quantity().FindStringSubmatch(s); m != nil && m[2] == "" {
		return 0, fmt.Errorf("needs a unit, such as %ss or %[1]sms", s)
	}

	var sum time.Duration
	for s != "" {
		m := durationPart().FindStringSubmatch(s)
		if m == nil {
			return 0, errDuration
		}
		unit, err := timeUnit(m[1], m[2])
		if err != nil {
			return 0, err
		}

		part, _ := times(m[1], int64(unit))
		if !part.IsInt64() || time.Duration(part.Int64()) > math.MaxInt64-sum {
			return 0, errTooLarge
		}
		sum, s = sum+time.Duration(part.Int64()), s[len(m[0]):]
	}
	return sum, nil
}

func timeUnit(number, word string) (time.Duration, error) {
	if word == "M" { // months for systemd, minutes for others
		return 0, fmt.Errorf("can mean minutes or months: write %sm, or days such as 30d", number)
	}

	word = strings.ToLower(word)
	singular := strings.TrimSuffix(word, "s")
	for _, name := range []string{word, singular} {
		if unit, ok := timeUnits[name]; ok {
			return unit, nil
		}
	}

	switch singular {
	case "mo", "month", "y", "yr", "year":
		return 0, errors.New("has no fixed length: write days, such as 30d or 365d")
	}
	return 0, errDuration
}

// times multiplies a decimal number without the rounding errors of floats. It drops a fraction of
// the product, and reports whether there was none.
func times(number string, unit int64) (product *big.Int, whole bool) {
	r, _ := new(big.Rat).SetString(number)
	r.Mul(r, big.NewRat(unit, 1))
	return new(big.Int).Quo(r.Num(), r.Denom()), r.IsInt()
}

// FormatDuration leaves out the zeros that Go adds: 2m, not 2m0s.
func FormatDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

var sizeUnits = [...]string{"B", "KiB", "MiB", "GiB", "TiB"}

// Size reads a number of bytes with a unit, such as 64MiB, 64Mi or 1.5gib.
func Size(s string) (int64, error) {
	s = strings.TrimSpace(s)
	if len(s) > maxText {
		return 0, errSize
	}
	m := quantity().FindStringSubmatch(s)
	if m == nil || s[0] == '-' {
		return 0, errSize
	}
	number, typed := m[1], strings.ToUpper(m[2])
	if typed == "" {
		return 0, fmt.Errorf("needs a unit, such as %sMiB or %[1]sB", s)
	}

	for power, unit := range sizeUnits {
		switch strings.TrimSuffix(typed, "B") {
		case strings.TrimSuffix(strings.ToUpper(unit), "B"):
			n, whole := times(number, 1<<(10*power))
			if !n.IsInt64() {
				return 0, errTooLarge
			}
			if !whole {
				return 0, errors.New("must be a whole number of bytes")
			}
			return n.Int64(), nil
		case unit[:1]:
			if power > 0 {
				return 0, fmt.Errorf("can mean powers of 1000 or 1024: write %s%s", number, unit)
			}
		}
	}
	return 0, errSize
}

// FormatSize uses the largest unit that needs no fraction.
func FormatSize(n int64) string {
	power := 0
	for power < len(sizeUnits)-1 && n != 0 && n%1024 == 0 {
		n, power = n/1024, power+1
	}
	return fmt.Sprint(n, sizeUnits[power])
}

// Bytes is like Size, but a number without a unit counts bytes.
func Bytes(s string) (int64, error) {
	n, err := Int[int64](s)
	if err == nil || err == errTooLarge {
		return n, err
	}
	return Size(s)
}

// Limit is like Bytes, for a size above which writes are refused. Below 1KiB it needs a unit: such
// a limit stops nearly all writes, so the unit was probably forgotten.
func Limit(s string) (int64, error) {
	if n, err := Int[int64](s); err == nil && n > 0 && n < 1<<10 {
		return 0, fmt.Errorf("needs a unit, such as %dMiB or %[1]dB", n)
	}
	return Bytes(s)
}

var (
	leadingZeros = lazy.Regexp(`^([-+]?)0[0_]*(\d)`)
	thousands    = lazy.Regexp(`^\d{1,3}(,\d{3})+$`)
)

// Int reads a whole number. It is decimal unless it begins with 0x, 0o or 0b: 010 is ten, because
// date(1) and file names pad numbers with zeros.
func Int[T int | int32 | int64 | uint32 | uint64](s string) (T, error) {
	s = leadingZeros().ReplaceAllString(strings.TrimSpace(s), "$1$2")
	if len(s) > maxText {
		return 0, errInt
	}
	n, ok := new(big.Int).SetString(s, 0)
	if !ok {
		return 0, notInt(s)
	}

	v := T(n.Int64())
	if n.IsUint64() {
		v = T(n.Uint64())
	}
	switch unsigned := T(0)-1 > 0; {
	case fmt.Sprint(v) == n.String():
		return v, nil
	case n.Sign() > 0:
		return 0, errTooLarge
	case unsigned:
		return 0, errors.New("must be 0 or more")
	}
	return 0, errors.New("is too small")
}

func notInt(s string) error {
	if thousands().MatchString(s) {
		return fmt.Errorf("%w without commas: write %s", errInt, strings.ReplaceAll(s, ",", ""))
	}
	if m := quantity().FindStringSubmatch(s); m != nil {
		if unit, ok := map[string]int64{"k": 1e3, "K": 1e3, "M": 1e6}[m[2]]; ok {
			n, _ := times(m[1], unit)
			return fmt.Errorf("%w without a unit, such as %s", errInt, n)
		}
	}
	return errInt
}

// IsSize reports whether a field or flag with this name counts bytes.
func IsSize(name string) bool {
	return strings.HasSuffix(name, "bytes") || strings.HasSuffix(name, "results") || name == "byte_rate"
}

// Named reads a size or a count, whichever a field or flag with this name is.
func Named(name, s string) (int64, error) {
	if IsSize(name) {
		return Bytes(s)
	}
	return Int[int64](s)
}
