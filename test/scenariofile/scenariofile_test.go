package scenariofile

import (
	"strings"
	"testing"
)

func TestDiff(t *testing.T) {
	const head = "--- want\n+++ got\n"
	before, after := strings.Repeat(`"a":1,`, 20), strings.Repeat(`"z":1,`, 20)+"\n"

	for _, x := range []struct{ recorded, result, want string }{
		{"a, b\n", "a, b\n", ""},
		{"200 OK\na, b\n", "200 OK\na, c\n", head + "@@ -1,2 +1,2 @@\n 200 OK\n-a, b\n+a, c\n"},
		{before + `"m":1,` + after, before + `"m":2,` + after, head + "@@ -18,7 +18,7 @@\n" +
			strings.Repeat(` …"a":1,`+"\n", 3) + `-…"m":1,` + "\n" + `+…"m":2,` + "\n" + strings.Repeat(` …"z":1,`+"\n", 3)},
	} {
		if got := Diff(x.recorded, x.result); got != x.want {
			t.Errorf("Diff(%q, %q) =\n%swant\n%s", x.recorded, x.result, got, x.want)
		}
	}
}
