package command

import (
	"strings"
	"testing"
)

// TestPlainText: text can't control a terminal, however it is split into writes. Colours still work.
func TestPlainText(t *testing.T) {
	for in, want := range map[string]string{
		"plain\ttext\n":           "plain\ttext\n",
		"größer ∑ 猫 🐈":            "größer ∑ 猫 🐈",
		"\x1b]0;title\x07":        `\u001b]0;title\u0007`,
		"a\rb\bc\x7f":             `a\u000db\u0008c\u007f`,
		"a\u202egnp.exe":          `a\u202egnp.exe`,
		"\u009b31m\U000e0001":     `\u009b31m\udb40\udc01`,
		"broken \xc3":             "broken ",
		"broken \xc3(":            `broken \xc3(`,
		styled + "31mred\u200b":   "\x1b[31m" + `red\u200b`,
		"a real \ufffd character": "a real \ufffd character",
	} {
		for _, size := range []int{len(in), 1} {
			var out strings.Builder
			w := &plainText{w: &out}
			for rest := in; rest != ""; rest = rest[min(size, len(rest)):] {
				if n, err := w.Write([]byte(rest[:min(size, len(rest))])); err != nil || n != min(size, len(rest)) {
					t.Fatal(n, err)
				}
			}
			if out.String() != want {
				t.Errorf("%q in writes of %d: %q, want %q", in, size, out.String(), want)
			}
		}
	}
}

// A long name doesn't move the other columns of a table out of sight.
func TestLongCells(t *testing.T) {
	var out strings.Builder
	p := NewPrinter(&Globals{IO: Stdio{Out: &out}})
	p.Table([][]string{{"NAME", "HOLDER"}, {strings.Repeat("ä", 5000), "ann"}, {"b", strings.Repeat("n", 5000)}})
	p.Flush()
	if strings.Index(out.String(), "HOLDER") > 300 || !strings.Contains(out.String(), "ä… (10000 bytes)  ann\n") ||
		!strings.Contains(out.String(), strings.Repeat("n", 5000)) {
		t.Errorf("%.1000s", out.String())
	}
}
