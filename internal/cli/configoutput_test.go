package cli

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"
)

// awkwardValues has control characters, and others that YAML forbids or takes for a line break.
func awkwardValues() map[string]string {
	chars := []rune{0x2028, 0x2029, 0xfeff, 0xfffd, 0xfffe, 0xffff, 0x1f600, 0xe0001, 0x10ffff}
	for r := range rune(0xa1) {
		chars = append(chars, r)
	}

	values := map[string]string{}
	for _, r := range chars {
		values[fmt.Sprintf("U%X", r)] = fmt.Sprintf("%[1]c a %[1]c\n%[1]c", r)
	}
	values["KEY \u2028 \u00a0\ufeff"] = "a key needs the same escapes"
	return values
}

// TestOutputLoadsAgain: each file that a command writes gives the same values when it is loaded.
func TestOutputLoadsAgain(t *testing.T) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))

	for i, way := range []struct{ write, load string }{
		{"config get APP -o yaml", "config set COPY -f -"},
		{"config get APP -o env", "config set COPY -f -"},
		{"export /config/APP -o yaml", "config set COPY -f - --format export"},
		{"export /config/APP -o json", "config set COPY -f - --format export"},
		{"export /config/APP -o yaml", "import /config/COPY - -y"},
		{"export /config/APP -o json", "import /config/COPY - -y"},
	} {
		t.Run(way.write+" | "+way.load, func(t *testing.T) {
			want := awkwardValues()
			if strings.HasSuffix(way.write, "env") {
				// Shells have no escapes in quotes, and a reader takes CR for Windows's line end.
				maps.DeleteFunc(want, func(key, value string) bool {
					return strings.ContainsAny(key+value, "\x00\r\ufeff")
				})
			}

			app, copied := fmt.Sprint("app", i), fmt.Sprint("copy", i)
			names := strings.NewReplacer("APP", app, "COPY", copied)
			file, _ := json.Marshal(want)
			succeed(t, string(file), "config", "set", app, "-f", "-")

			written := succeed(t, "", words(names.Replace(way.write))...).out
			succeed(t, written, words(names.Replace(way.load))...)

			var got struct{ Values map[string]string }
			shown := succeed(t, "", "config", "get", copied, "-o", "json").out
			if err := json.Unmarshal([]byte(shown), &got); err != nil {
				t.Fatal(err)
			}
			for key, value := range want {
				if got.Values[key] != value {
					t.Errorf("%q is %q, want %q", key, got.Values[key], value)
				}
			}
		})
	}
}
