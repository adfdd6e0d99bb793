package cli

import (
	"encoding/json"
	"net/http"
	"net/url"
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

// TestMessagesArePlain: names chosen by other clients can't control the user's terminal.
func TestMessagesArePlain(t *testing.T) {
	service := startMember(t)
	name := url.QueryEscape("x\x1b]0;title\x07\nfake: line\x1b[31m")
	for _, path := range []string{"locks/l?ttl=5m&owner=", "elections/e?ttl=5m&candidate=", "once/o?ttl=5m&every=1h&owner="} {
		answer, err := http.Post(service+"/v1/"+path+name, "", nil)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode >= 300 {
			t.Fatalf("%s is answered %s", path, answer.Status)
		}
	}
	for _, command := range []string{
		"lock l --try -- true", "elect e --wait 10ms -- true", "once o -- true", "locks acquire l", "locks release l",
		"lock l -v --wait 10ms -- true",
	} {
		r := execute(t.Context(), "", append([]string{"-e", service}, strings.Fields(command)...)...)
		if strings.ContainsAny(r.err, "\x1b\x07") || strings.Contains(r.err, "\nfake: line") {
			t.Errorf("coord %s says %q", command, r.err)
		}
	}
}

// TestLogsArePlain: names chosen by clients can't control a terminal that shows the log. The JSON stays valid.
func TestLogsArePlain(t *testing.T) {
	const name = "x\x1b[31m\nlevel=ERROR \u202e\u009b31m\U000e0001 \"q\""
	for _, format := range []string{"text", "json"} {
		var out strings.Builder
		log, err := newLogger(stdio{err: &out}, "info", format)
		if err != nil {
			t.Fatal(err)
		}
		log.Info(name, "name", name)
		if strings.ContainsAny(out.String(), "\x1b\u202e\u009b\U000e0001") || strings.Count(out.String(), "\n") != 1 {
			t.Errorf("%s: %q", format, out.String())
		}
		var line struct{ Msg, Name string }
		if format == "json" && (json.Unmarshal([]byte(out.String()), &line) != nil || line.Msg != name || line.Name != name) {
			t.Errorf("%s has become %+v", out.String(), line)
		}
	}
}

// A long name doesn't move the other columns of a table out of sight.
func TestLongCells(t *testing.T) {
	var out strings.Builder
	p := newPrinter(&globals{io: stdio{out: &out}})
	p.table([][]string{{"NAME", "HOLDER"}, {strings.Repeat("ä", 5000), "ann"}, {"b", strings.Repeat("n", 5000)}})
	if p.flush(); strings.Index(out.String(), "HOLDER") > 300 || !strings.Contains(out.String(), "ä… (10000 bytes)  ann\n") ||
		!strings.Contains(out.String(), strings.Repeat("n", 5000)) {
		t.Errorf("%.1000s", out.String())
	}
}
