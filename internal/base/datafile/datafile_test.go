package datafile

import (
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/test/testenv"
)

const mark = "\ufeff" // the byte-order mark

// show formats values by key, or an error.
func show(values map[string]string, err error) string {
	if err != nil {
		return "ERROR " + err.Error()
	}
	var b strings.Builder
	for i, key := range slices.Sorted(maps.Keys(values)) {
		if i > 0 {
			b.WriteByte(' ')
		}
		fmt.Fprintf(&b, "%s=%q", key, values[key])
	}
	return b.String()
}

func TestValues(t *testing.T) {
	for _, test := range []struct{ name, text, want string }{
		// YAML: values have the text as written in the file.
		{"a.yaml", "a: 1\nb: no\nc: 0123\nd: 2024-01-02\ne: 12345678901234567890\nf: 1.10\ng: 1_000\nh: ''\ni: 0x1F\n",
			`a="1" b="no" c="0123" d="2024-01-02" e="12345678901234567890" f="1.10" g="1_000" h="" i="0x1F"`},
		{"a.yaml", "on: yes\n7: x\ndb:\n  url: x # of the shop\n  pool: {max: 5}\n", `7="x" db.pool.max="5" db.url="x" on="yes"`},
		{"a.yaml", "a: |\n  1\n  2\nb: >-\n  3\n  4\n", `a="1\n2\n" b="3 4"`},
		{"a.yaml", "{}", ``},
		{"a.yaml", "--- {}\n...\n", ``},
		{"a.yaml", "a: [x, 1, 010, 1_0, True, no, ~, {b: 'c\"'}, 1.50]\nb: []\n", `a="[\"x\",1,\"010\",\"1_0\",true,\"no\",null,{\"b\":\"c\\\"\"},1.50]" b="[]"`},
		{"a.yaml", "base: &b {x: 1, y: 2}\nweb:\n  <<: *b\n  y: 3\nz: &z 4\nw: *z\n", `base.x="1" base.y="2" w="4" web.x="1" web.y="3" z="4"`},
		{"a.yaml", "x: {<<: [{a: 1}, {a: 2, b: 3}]}", `x.a="1" x.b="3"`},
		{"a.yaml", "---\n# made by a template\n---\na: 1\n---\n", `a="1"`},
		{"a.yaml", "%YAML 1.2\n---\na: 1\n", `a="1"`},
		{"a.yaml", "", "ERROR " + ErrEmpty.Error()},
		{"a.yaml", "# made by a template\n", "ERROR " + ErrEmpty.Error()},
		{"a.yaml", "null\n", "ERROR " + ErrEmpty.Error()},
		{"a.yaml", "a: 1\n---\nb: 2\n", "ERROR line 2: a second document starts here; a file can have only one"},
		{"a.yaml", "a: 1\na: 2\n", `ERROR line 2: duplicate key "a"; it is also in line 1`},
		{"a.yaml", "a: {b: 1}\na: {c: 2}\n", `ERROR line 2: duplicate key "a"; it is also in line 1`},
		{"a.yaml", "a: {b: 1}\na.b: 2\n", `ERROR line 2: duplicate key "a.b"; it is also in line 1`},
		{"a.yaml", "a: 1\nb:\n", `ERROR line 2: "b" has no value; remove it, or write "" for an empty string`},
		{"a.yaml", "a: {}\n", `ERROR line 1: "a" is empty; remove it, or write '{}' with quotes for that text`},
		{"a.yaml", "a: !vault x\n", `ERROR line 1: unknown tag; put quotes around a value that begins with !`},
		{"a.yaml", "a: x\nb: *secret\n", `ERROR line 2: unknown alias; put quotes around a value that begins with *`},
		{"a.yaml", "a: !!binary eA==\n", `ERROR line 1: unknown tag; put quotes around a value that begins with !`},
		{"a.yaml", "a: \"x\n", `ERROR line 2: it is not YAML: found unexpected end of stream`},
		{"a.yaml", "a: x\nb: \x07\n", `ERROR line 2: it is not YAML: control characters are not allowed`},
		{"a.yaml", "a:\n\tb: 1\n", `ERROR line 2: it is indented with a tab; YAML allows only spaces`},
		{"a.yaml", "a:\n  b:\u00a01\n", `ERROR line 2: there is a no-break space next to the key; replace it with a normal space`},
		{"a.yaml", "a: 1\n\u00a0 b: 1\n", `ERROR line 2: there is a no-break space next to the key; replace it with a normal space`},
		{"a.yaml", "a: 1\u00a02\n", `a="1\u00a02"`},
		{"a.yaml", "- a\n", `ERROR line 1: it must be a mapping of keys to values`},
		{"a.conf", "a=1\n", `ERROR line 1: it must be a mapping of keys to values; a file with NAME=value lines needs a name such as shop.env`},
		{"a.conf", "a=b: c\n", `ERROR line 1: it must be a mapping of keys to values; a file with NAME=value lines needs a name such as shop.env`},
		{"a.yaml", "a=b: c\n", `a=b="c"`},
		{"a.yaml", "a: &a {b: *a}\n", `ERROR line 1: the key "a` + strings.Repeat(".b", 31) + `."… is longer than 255 bytes`},
		{"a.yaml", "a: &a [*a]\n", `ERROR line 1: its aliases make it larger than 16 MiB`},
		{"a.yaml", "a: &a {<<: *a}\n", `ERROR line 1: its aliases make it larger than 16 MiB`},

		// JSON, with any name.
		{"a.json", `{"v": "http:\/\/db\/shop", "w": "\ud83d\ude00\u00e9", "n": 1e400, "l": [1, "\/"]}`,
			`l="[1,\"/\"]" n="1e400" v="http://db/shop" w="😀é"`},
		{"-", "{\n\t\"a\": 1, // of the shop\n\t/* more */ \"b\": \"x\\ty\\u007f\",\n}\n", `a="1" b="x\ty\x7f"`},
		{"a.yaml", "{a: 1, b: 'x',}", `a="1" b="x"`},
		{"a.json", "{}", ``},
		{"a.json", "null", "ERROR " + ErrEmpty.Error()},
		{"a.json", "\n", "ERROR " + ErrEmpty.Error()},
		{"a.json", "{\"a\": 1,\n\"a\": 2}", `ERROR line 2: duplicate key "a"; it is also in line 1`},
		{"a.json", "{\"a\": 1\n\"b\": 2}", `ERROR line 2: it is not JSON: invalid character '"' after object value (expecting ',' or '}')`},
		{"a.json", "{\n\"a\": \"\\ud83d\"}", `ERROR line 2: a string has half of a surrogate pair (\uD800 to \uDFFF)`},
		{"a.json", `{"a": "\ufffd"}`, "a=\"\ufffd\""},
		{"a.json", "{\"a\": \"secret\n\"}", `ERROR line 1: it is not JSON: a string has a line break, a control character or an unknown escape`},
		{"a.json", `{"a": 1}{"b": 2}`, `ERROR line 1: it is not JSON: invalid character '{' after top-level value`},
		{"a.json", strings.Repeat("[", 100_000), `ERROR line 1: it has more than 1000 levels`},

		// .env, with each kind of name.
		{".env", "A=80 # of the shop\nB=\"80\" # of the shop\nC = 80\nD=80 \nexport E=80\n  F='80'\n#G=1\n\nH=\nI= # none\nJ=\"8\\n0\"",
			`A="80" B="80" C="80" D="80" E="80" F="80" H="" I="" J="8\n0"`},
		{".env.production", "A=a#b\nB=#fff\nC={\"a\": 1}\nD=C:\\new\nE=say \"hi\"\nF=$2a$10$\nG='$x ${y}'\nH=\"\\$x \\d \\\"\"\n",
			`A="a#b" B="#fff" C="{\"a\": 1}" D="C:\\new" E="say \"hi\"" F="$2a$10$" G="$x ${y}" H="$x \\d \""`},
		{".env", "A=1\nB=pa$word\n", `ERROR line 2: B: $NAME isn't expanded here; to use it literally, put the value in single quotes`},
		{"shop.env", "A='1\n2'\nB=\"3\n4\"\nC='it'\\''s'\nD='a\\'\nE=5", `A="1\n2" B="3\n4" C="it's" D="a\\" E="5"`},
		{".env.txt", "A.b-c=1\u00a0\n", `A.b-c="1"`},
		{"-", "# made by hand\nexport A=1\n", `A="1"`},
		{"a.env", "\n# A=1\n", "ERROR " + ErrEmpty.Error()},
		{"a.env", "A=1\nB\n", `ERROR line 2: it is not NAME=value`},
		{"a.env", "A='\n'\nA=2\n", `ERROR line 3: duplicate key "A"; it is also in line 1`},
		{"a.env", "A=1\nB='x\n", `ERROR line 2: B: the quote ' isn't closed`},
		{"a.env", "A='a'b\n", `ERROR line 1: A: there is text after the closing quote; put the whole value in one pair of quotes`},
		{"a.env", "A=1\nB=${A}2\n", `ERROR line 2: B: ${A} isn't expanded here; to use it literally, put the value in single quotes`},
		{"a.env", "A=\"x$(date)\"\n", `ERROR line 1: A: $( isn't expanded here; to use it literally, put the value in single quotes`},
		{"a.env", "A=`x`\n", "ERROR line 1: A: only some tools accept ` as a quote; use ' or \""},
	} {
		if got := show(Values(test.name, []byte(test.text))); got != test.want {
			t.Errorf("%s %.80q:\ngot  %s\nwant %s", test.name, test.text, got, test.want)
		}
	}
}

// All encodings that can be recognized give the same values. Others are rejected, with the line.
func TestOtherFormatsAreRefused(t *testing.T) {
	for _, name := range []string{"users.properties", "env.properties", "coord.TOML", "coord.toml.bak"} {
		_, ofValues := Values(name, []byte("a: b #1\n"))
		_, ofDocument := Document(name, []byte("a: b #1\n"))
		for _, err := range []error{ofValues, ofDocument} {
			if err == nil || !strings.Contains(err.Error(), "ends in .yaml") {
				t.Errorf("%s: got %v, want an error that asks for YAML", name, err)
			}
		}
	}
}

func TestEncodings(t *testing.T) {
	wide := func(text string, order ...int) (b []byte) {
		for _, u := range utf16.Encode([]rune(text)) {
			both := []byte{byte(u), byte(u >> 8)}
			b = append(b, both[order[0]], both[order[1]])
		}
		return b
	}
	for name, text := range map[string]string{
		"a.yaml": "a: é😀\nb: 2\n", "a.json": "{\"a\": \"é😀\",\n \"b\": 2}\n", "a.env": "a=é😀\nb=2\n",
	} {
		windows := strings.ReplaceAll(text, "\n", "\r\n")
		for how, raw := range map[string][]byte{
			"as it is": []byte(text), "with a mark": []byte(mark + text), "Windows": []byte(mark + windows), "old Mac": []byte(strings.ReplaceAll(text, "\n", "\r")),
			"UTF-16LE": wide(mark+windows, 0, 1), "UTF-16BE": wide(mark+text, 1, 0),
		} {
			if got := show(Values(name, raw)); got != `a="é😀" b="2"` {
				t.Errorf("%s %s: %s", name, how, got)
			}
		}
	}
	const (
		invalid = "a character is neither UTF-8 nor UTF-16; save the file as UTF-8"
		zero    = "there is a zero byte, as in binary data, UTF-32, or UTF-16 without a byte-order mark; save text as UTF-8"
	)
	if got := show(Values("a.yaml", []byte("a: \ufffd"))); got != "a=\"\ufffd\"" {
		t.Errorf("a replacement character in valid UTF-8 gives %s; want it kept", got)
	}
	for text, want := range map[string]string{
		"a: 1\r\nb: caf\xe9\r\n":          "line 2: " + invalid,
		mark + "a: 1\nb: caf\xe9\n":       "line 2: " + invalid,
		"\xff\xfea\x00:\x00 \x00\x00\xd8": "line 1: " + invalid,
		"\xff\xfea\x00:\x00 ":             "line 1: " + invalid,
		"a: 1\nb: 1\x00\n":                "line 2: " + zero,
		"\xff\xfe\x00\x00a\x00\x00\x00":   "line 1: " + zero,
		string(wide("a: é", 0, 1)):        "line 1: " + zero,
		string(wide("a: é", 1, 0)):        "line 1: " + zero,
	} {
		if _, err := Values("a.yaml", []byte(text)); err == nil || err.Error() != want {
			t.Errorf("%q: %v", text, err)
		}
	}
	if got := show(Values("a.env", []byte("A=1\n"+mark+"B=2\n"))); got != `A="1" B="2"` {
		t.Errorf("joined files: %s", got)
	}
}

func TestJSON(t *testing.T) {
	for text, want := range map[string]string{
		mark + "{\"a\": \"\\/ \\ud83d\\ude00\", // why\r\n}": "{\"a\": \"\\/ \\ud83d\\ude00\" \n}",
		" ":   ErrEmpty.Error(),
		"{a}": "line 1: it is not JSON: invalid literal: a",
	} {
		got, err := JSON([]byte(text))
		if err != nil {
			got = []byte(err.Error())
		}
		if strings.Join(strings.Fields(string(got)), " ") != strings.Join(strings.Fields(want), " ") {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

// Assignments that only a shell reads in a certain way are read as by a shell.
func TestEnvAsShell(t *testing.T) {
	testenv.NeedProcesses(t)
	text := `A='x y'
B='it'\''s'
C="a \"b\" \\ \$c"
export D='back\'
E='two
lines'
`
	out, err := exec.Command("sh", "-c", text+`printf 'A=%s|B=%s|C=%s|D=%s|E=%s' "$A" "$B" "$C" "$D" "$E"`).Output()
	if err != nil {
		t.Fatal(err)
	}
	v, err := Values("a.env", []byte(text))
	got := fmt.Sprintf("A=%s|B=%s|C=%s|D=%s|E=%s", v["A"], v["B"], v["C"], v["D"], v["E"])
	if err != nil || got != string(out) {
		t.Errorf("%q, want %q: %v", got, out, err)
	}
}

func FuzzValues(f *testing.F) {
	for _, s := range []string{"a: 1", "{\"a\": 1,}", "A='x'\nB=\"y\\n\" # c", "a: &a [*a]", "x: {<<: *b}", "\xff\xfea\x00"} {
		for _, name := range []string{"a.yaml", "a.json", "a.env", "-"} {
			f.Add(name, []byte(s))
		}
	}
	f.Fuzz(func(t *testing.T, name string, raw []byte) {
		_, err := Values(name, raw)
		if e, ok := errors.AsType[*userfile.Error](err); err != nil && err != ErrEmpty && (!ok || e.Line < 1) {
			t.Fatalf("an error without a line: %v", err)
		}
	})
}
