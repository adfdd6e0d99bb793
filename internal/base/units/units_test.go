package units

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"
)

// check compares the result, or the end of the error, with what each text should give.
func check[T any](t *testing.T, read func(string) (T, error), cases map[string]string) {
	t.Helper()
	for text, want := range cases {
		v, err := read(text)
		if err != nil && strings.HasSuffix(err.Error(), want) && strings.Contains(want, " ") {
			continue
		}
		if err != nil || fmt.Sprint(v) != want {
			t.Errorf("%.40q gives %v and the error %v, want %s", text, v, err, want)
		}
	}
}

func TestDuration(t *testing.T) {
	check(t, Duration, map[string]string{
		"0": "0s", "-5s": "-5s", "1h30m": "1h30m0s", "1d": "24h0m0s", "1d12h": "36h0m0s", "1.5d": "36h0m0s", "2W": "336h0m0s",
		" 5 min\r": "5m0s", "1 hour 30 Minutes": "1h30m0s", "30S": "30s", "100MS": "100ms", "010d": "240h0m0s", "0.1 sec": "100ms",
		"60": "such as 60s or 60ms", "0.5": "such as 0.5s or 0.5ms", "5M": "write 5m, or days such as 30d",
		"1mo": "30d or 365d", "2 years": "30d or 365d", "106752d": "too large", "106751d1d": "too large",
		"": "or 7d", "1h30": "or 7d", "d": "or 7d", "-1d": "or 7d", "1,5h": "or 7d", "1s,2s": "or 7d", "1:30": "or 7d", "PT30S": "or 7d",
		strings.Repeat("1d", 1e6): "or 7d",
	})
}

func TestSize(t *testing.T) {
	check(t, Size, map[string]string{
		"16MiB": "16777216", "16Mi": "16777216", "16mib": "16777216", " 16 MIB ": "16777216", "1.5Ki": "1536", "0B": "0", "010b": "10",
		"16MB": "write 16MiB", "16m": "write 16MiB", "1.5G": "write 1.5GiB", "2kb": "write 2KiB", "16": "16MiB or 16B",
		"0.1KiB": "number of bytes", "8388608TiB": "too large", "-1KiB": "or 1GiB", "": "or 1GiB", "1PiB": "or 1GiB", "1BB": "or 1GiB",
	})
	check(t, Bytes, map[string]string{"010": "10", "0x10": "16", "1Ki": "1024", "1K": "write 1KiB", "9223372036854775808": "too large"})
}

func TestInt(t *testing.T) {
	check(t, Int[int32], map[string]string{
		"010": "10", "08": "8", "-010": "-10", "+7": "7", "000": "0", "0_10": "10", "1_000": "1000", "0x1f": "31", "0o17": "15", " 5\n": "5",
		"2147483648": "too large", "-2147483649": "too small", "1,000": "write 1000", "1.5k": "such as 1500", "2M": "such as 2000000",
		"1.5": "whole number", "1,5": "whole number", "1e3": "whole number", "": "whole number", "5m": "whole number",
	})
	check(t, Int[uint64], map[string]string{
		fmt.Sprint(uint64(math.MaxUint64)): "18446744073709551615", "18446744073709551616": "too large", "-1": "0 or more",
	})
}

// FuzzRead checks that the readers accept what the standard library does, and read what they format.
func FuzzRead(f *testing.F) {
	for _, s := range []string{"1h30m", "1d 2h", "16Mi", "0x10", "-010", "1_0", "1.5k"} {
		f.Add(s)
	}

	f.Fuzz(func(t *testing.T, s string) {
		d, err := Duration(s)
		if want, refused := time.ParseDuration(s); refused == nil && (err != nil || d != want) {
			t.Errorf("Duration(%q) gives %v, %v, want %v", s, d, err, want)
		}
		if again, _ := Duration(FormatDuration(d)); again != d {
			t.Errorf("%v is formatted as %s", d, FormatDuration(d))
		}

		n, err := Int[int64](s)
		if want, refused := strconv.ParseInt(s, 10, 64); refused == nil && (err != nil || n != want) {
			t.Errorf("Int(%q) gives %v, %v, want %v", s, n, err, want)
		}

		size, _ := Size(s)
		if again, _ := Size(FormatSize(size)); again != size {
			t.Errorf("%v is formatted as %s", size, FormatSize(size))
		}
	})
}
