package valuefile

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/coord-kv/coord/internal/base/datafile"
)

// show returns the values of a file, or its error with the proposal.
func show(name, text string, o Options) string {
	values, err := Read(name, []byte(text), o)
	if choice, ok := errors.AsType[*ChoiceError](err); ok {
		return fmt.Sprintf("ERROR %v; --%s %s", err, choice.Option, choice.Value)
	}
	if err != nil {
		return "ERROR " + err.Error()
	}
	var words []string
	for _, key := range slices.Sorted(maps.Keys(values)) {
		words = append(words, fmt.Sprintf("%s=%q", key, values[key]))
	}
	return strings.Join(words, " ")
}

// check compares the results for files with one name.
func check(t *testing.T, name string, o Options, results map[string]string) {
	t.Helper()
	for text, want := range results {
		if got := show(name, text, o); got != want {
			t.Errorf("%s %+v %.80q:\ngot  %s\nwant %s", name, o, text, got, want)
		}
	}
}

func TestProperties(t *testing.T) {
	check(t, "application.properties", Options{}, map[string]string{
		"# a\n! b\na=1\n b = 2 \nc:3\nd 4\ne\nf=\ng==\n":       `a="1" b="2 " c="3" d="4" e="" f="" g="="`,
		"a=\"x\" # y\nb=${a}\nc[0]=${d:e}":                     `a="\"x\" # y" b="${a}" c[0]="${d:e}"`,
		"a=1,\\\n   2,\\\n#3\nb\\\n c=4\nd=\\\\\ne=5\\":        `a="1,2,#3" bc="4" d="\\" e="5"`,
		"a=1\\\n\nb=2\n# c\\\nd=3\n":                           `a="1" b="2" d="3"`,
		`a\ b\:c=\t\u00e9\ud83d\ude00\x\\u00e9`:                `a b:c="\té😀x\\u00e9"`,
		"a=1\na=2\n":                                           `a="2"`,
		"a=1\r\nb=5 \x80\r\n":                                  "ERROR line 2: a character is neither UTF-8 nor UTF-16; save the file as UTF-8",
		"\ufeffa=café\r\n":                                     `a="café"`,
		"\xff\xfea\x00=\x00\xe9\x00":                           `a="é"`,
		"a=1\n# rule\n#---\nb=2\n#----\nc=3\n #---\nd=4\n#---": `a="1" b="2" c="3" d="4"`,
		"a=1\nb=C:\\users\n":                                   `ERROR line 2: \u needs four hexadecimal digits; write \\ for a backslash`,
		`a=\ud83d`:                                             `ERROR line 1: there is half of a surrogate pair (\uD800 to \uDFFF)`,
		"a=1\\\n2\n =secret\n":                                 `ERROR line 3: the key is missing`,
		"# a=1\n":                                              "ERROR " + errNoValues.Error(),
	})
}

func TestDoubtfulFormat(t *testing.T) {
	const etcd = `{"header":{"revision":1},"kvs":[1]}`
	check(t, "-", Options{}, map[string]string{
		"a.b=x # y\n": "ERROR its name doesn't tell its format, and its values depend on it: " +
			"--format properties keeps quotes and what follows a #, and --format env removes them; --format ",
		"a.b=x\n":   `a.b="x"`,
		"A=x # y\n": `A="x"`,
		etcd:        "ERROR it looks like the output of etcdctl; load it with coord import, or add --format json to store it as it is",
	})
	check(t, "-", Options{Format: "env"}, map[string]string{"a.b=x # y\n": `a.b="x"`})
	check(t, "-", Options{Format: "json"}, map[string]string{etcd: `header.revision="1" kvs="[1]"`})
	check(t, "a.env", Options{}, map[string]string{"": "ERROR " + errNoValues.Error()})
}

func TestTOML(t *testing.T) {
	check(t, "shop.toml.example", Options{}, map[string]string{
		"a = 'C:\\x' # c\n[db.pool]\nmax = 1_000\nmask = 0x10\non = true\n[api]\n": `a="C:\\x" api="{}" db.pool.mask="16" db.pool.max="1000" db.pool.on="true"`,
		"a = 1.10\nb = 2.0\nc = 1e30\nd = +inf\ne = [nan, -inf, 3.0]\n":            `a="1.1" b="2.0" c="1e+30" d="inf" e="[\"nan\",\"-inf\",3.0]"`,
		"a = 2026-01-02\nb = 03:04:05\nc = 2026-01-02 03:04:05.5+01:00\n":          `a="2026-01-02" b="03:04:05" c="2026-01-02T03:04:05.5+01:00"`,
		"a = []\n[[b]]\nx = '<'\n[[b]]\ny = {z = 9223372036854775807}\n":           `a="[]" b="[{\"x\":\"<\"},{\"y\":{\"z\":9223372036854775807}}]"`,
		"\ufeffa = \"\"\"\r\n1\r\n2\"\"\"\r\n":                                     `a="1\n2"`,
		"a =\u00a01\n":                                                             "ERROR line 1: there is a no-break space outside of quotes; replace it with a normal space",
		"a = 1\na = 2\n":                                                           `ERROR line 2: it is not TOML: key a is already defined`,
		"a.b = 1\n'a.b' = 2\n":                                                     `ERROR two keys become "a.b", because the keys of tables are joined by dots`,
		"# a = 1\n":                                                                "ERROR " + errNoValues.Error(),
		strings.Repeat("a.", 200) + "a = 1":                                        `ERROR the key "` + strings.Repeat("a.", 32) + `"… is longer than 255 bytes`,
		strings.Repeat("a.", maxTOML) + "a = 1":                                    `ERROR a TOML file can have at most 1 MiB`,
	})
}

func TestKeysWithoutValues(t *testing.T) {
	check(t, "a.yaml", Options{}, map[string]string{
		"a:\nb: ~\nc: null\nd: # none\ne: {}\nf: 'null'\n": `a="" b="" c="" d="" e="{}" f="null"`,
		"a: #f00\nb: 1\n": `ERROR line 1: "#f00" is a comment, so "a" has no value; put it in quotes, or write null before it`,
		"null\n":          "ERROR " + datafile.ErrEmpty.Error(),
	})
	check(t, "a.json", Options{}, map[string]string{`{"a": {"b": null}}`: `a.b=""`})
}

func TestKeyInTwoSpellings(t *testing.T) {
	check(t, "a.yaml", Options{}, map[string]string{
		"a.b: 1\na: {b: '1'}\n": `a.b="1"`,
		"a.b: 1\na: {b: 2}\n":   `ERROR line 2: duplicate key "a.b"; it is also in line 1`,
	})
}

func TestVariables(t *testing.T) {
	t.Setenv("SECRET", "from the environment")
	const unset = " isn't set in an earlier line, and the environment isn't used; set it above, or to use it literally, put the value in single quotes"
	doubling := "A0=12345678\n"
	for i := range 40 {
		doubling += fmt.Sprintf("A%d=$A%d$A%[2]d\n", i+1, i)
	}
	check(t, ".env", Options{}, map[string]string{
		"A=1\nB=$A.${A}x\nC=\"$B\\n\\$A $ $1\"\nD='$A'\nE=$D": `A="1" B="1.1x" C="1.1x\n$A $ $1" D="$A" E="$A"`,
		"A=\nB=${A:-x},${A-x},${A:+x},${A+x},${A?}":           `A="" B="x,,,x,"`,
		"A=${SECRET:-x},${SECRET-y},${SECRET:+z},${SECRET+z}": `A="x,y,,"`,
		"A=1\nB=${C:-${D:-$A}{}}}\nE=${A:-$SECRET}":           `A="1" B="1{}}" E="1"`,
		"A=${SECRET}":                      "ERROR line 1: A: ${SECRET}" + unset,
		"A=pa$word":                        "ERROR line 1: A: a variable of the form $NAME" + unset,
		"A=${B}\nB=1":                      "ERROR line 1: A: ${B}" + unset,
		"A=\nB=${A:?why}":                  "ERROR line 2: B: ${A} is required, but no earlier line gives it a value",
		"A=$(date)":                        "ERROR line 1: A: the command in $( isn't run; to use it literally, put the value in single quotes",
		"A=${B:x}":                         "ERROR line 1: A: a ${ doesn't begin ${NAME} or ${NAME:-default}; to use it literally, put the value in single quotes",
		"A=${B:-x":                         "ERROR line 1: A: a ${ isn't closed; to use it literally, put the value in single quotes",
		"A=1\nB=\\$A":                      `ERROR line 2: B: only some tools accept \$ outside of quotes; put the value in quotes`,
		doubling:                           "ERROR line 16: A15: the variables up to here expand to more than 262144 bytes",
		"A=" + strings.Repeat("${B-", 200): "ERROR line 1: A: defaults are nested more than 100 levels deep",
	})
}

func TestDocuments(t *testing.T) {
	const choose = "choose one with --document, or several such as 1,2, of which later ones override earlier ones; --document 1"
	for name, text := range map[string]string{
		"a.yml":        "a: 1\nb: 1\n---\nspring.profiles: dev\n---\nspring.config.activate.on-profile: prod\nb: 3\n---\n",
		"a.properties": "a=1\nb=1\n#---\nspring.profiles=dev\n!---\nspring.config.activate.on-profile=prod\nb=3\n#---\n",
	} {
		list := "ERROR it has 3 documents:\n  1: from line 1, 2 keys\n  2: from line 4, 1 key, for the profile \"dev\"\n" +
			"  3: from line 6, 2 keys, for the profile \"prod\"\n" + choose
		for _, numbers := range [][]int{nil, {0}, {1, 4}} {
			check(t, name, Options{Documents: numbers}, map[string]string{text: list})
		}
		check(t, name, Options{Documents: []int{2}}, map[string]string{text: `spring.profiles="dev"`})
		check(t, name, Options{Documents: []int{1, 3}}, map[string]string{text: `a="1" b="3" spring.config.activate.on-profile="prod"`})
	}
	const flawed = "a: 1\n---\n- b\n"
	check(t, "a.yml", Options{Documents: []int{1}}, map[string]string{flawed: `a="1"`})
	check(t, "a.yml", Options{Documents: []int{1, 2}}, map[string]string{flawed: `ERROR line 3: it must be a mapping of keys to values`})
}

func TestChoiceOfFormat(t *testing.T) {
	const toml = "ERROR its name doesn't tell its format, and it looks like TOML; --format toml"
	check(t, "server.conf", Options{}, map[string]string{
		"a: 1\n":              `a="1"`,
		"[a]\nb = 1\n":        toml,
		"A='1'\nB_C='x\ny'\n": "ERROR its name doesn't tell its format, and it looks like .env; --format env",
		"a=x y\n":             "ERROR its name doesn't tell its format; it looks like Java's properties, or like .env (--format env); --format properties",
	})
	check(t, "-", Options{}, map[string]string{
		"a = 1\n[b]\nc = 2\n": toml,
		"a=1\nb[0]=2\n":       "ERROR line 2: it is not NAME=value\nit is read as .env; for another format, add --format",
	})
	for format, want := range map[string]string{"env": `a="x\\y"`, "toml": `a="x\\y"`, "properties": `a="'xy'"`} {
		check(t, "a.yaml", Options{Format: format}, map[string]string{`a='x\y'`: want})
	}
	check(t, "a.env", Options{Format: "yaml"}, map[string]string{"a: 1": `a="1"`})
	check(t, "a.toml.json", Options{}, map[string]string{`{"a": null}`: `a=""`})
}

func TestNameDecidesFormat(t *testing.T) {
	for _, name := range []string{"a.properties", "A.PROPERTIES", "env.properties", "my app.properties.txt", "a.properties~", "a.properties "} {
		check(t, name, Options{}, map[string]string{"a: x #1\n": `a="x #1"`, "a='x'\n": `a="'x'"`})
	}
	check(t, "env.Toml", Options{}, map[string]string{"a=0x10\n": `a="16"`})
	if got := show("a.toml", "a: 1\n", Options{}); !strings.HasPrefix(got, "ERROR line 1: it is not TOML") {
		t.Errorf("YAML in a.toml: got %s, want an error", got)
	}
	check(t, "a.toml", Options{Format: "yaml"}, map[string]string{"a: 1\n": `a="1"`})
	check(t, "a.toml", Options{Format: "export"}, map[string]string{"a/b: 1\n": `a.b="1"`})
}

func TestEnvKeepsValuesOrRefuses(t *testing.T) {
	const doubled = "ERROR line 1: A: some tools read $$ as one $, and others as two; put the intended value in single quotes"
	const lost = `ERROR the value of A has a carriage return, which would be lost; remove it, write it as \r in double quotes, or use YAML`
	check(t, ".env", Options{}, map[string]string{
		"A=pa$$word":          doubled,
		`A="pa$$word"`:        doubled,
		"A=1$$":               doubled,
		"A='pa$$word'":        `A="pa$$word"`,
		`A="pa\$\$word"`:      `A="pa$$word"`,
		"A=1$ # 2$$":          `A="1$"`,
		"A=1\nA=2":            `A="2"`,
		"A='1\r\n2'\n":        lost,
		"A='$'\\''\r'\n":      lost,
		"A='1\r\n2'\r\nB=3\n": `A="1\n2" B="3"`,
	})
}

// FuzzRead: values are text, and agree with those of datafile.Values.
func FuzzRead(f *testing.F) {
	for _, s := range []string{"a: 1\n---\nb:", "A=1\nB=\"${A:-$C}\\$\"", "a\\\n b=\\ud83d\\ude00\n#---\nc", "[[a]]\nb = [1.0, 2026-01-02]", "a: 'x'"} {
		for _, name := range []string{"a.yaml", "a.env", "a.properties", "a.toml", "a.conf", "-"} {
			f.Add(name, []byte(s))
		}
	}
	f.Fuzz(func(t *testing.T, name string, raw []byte) {
		values, err := Read(name, raw, Options{})
		if old, errOld := datafile.Values(name, raw); errOld == nil && err == nil && !maps.Equal(old, values) {
			t.Fatalf("got %q, %v; want %q", values, err, old)
		}
		for key, value := range values {
			if err == nil && !utf8.ValidString(key+"="+value) {
				t.Fatalf("%q=%q is not UTF-8", key, value)
			}
		}
	})
}
