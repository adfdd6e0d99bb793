package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

func TestTemplateLists(t *testing.T) {
	testenv.NeedProcesses(t)
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	t.Chdir(t.TempDir())

	set := execute(t.Context(), "", "config", "set", "shop",
		`numbers=[1000000,1.10,18446744073709551615,null]`, "commas=a, b", "none=",
		`yaml=[{"port":80,"tls":{"on":false},"tags":null}]`, "java[0].port=80", "java[0].tls.on=false",
		"whole[0]=b", "gap[0]=x", "gap[2]=y", "pages[404]=z")
	if set.code != 0 {
		t.Fatalf("coord config set: %s", set.show())
	}
	succeed(t, "", "set", "-p", "/config/shop/whole", `["a"]`) // config set would delete whole[0]

	const item = `{{if eq .port 80}}http{{end}}{{if .tls.on}}s{{end}}{{range index . "tags"}}?{{end}}{{end}}`
	for text, want := range map[string]string{
		`{{value "numbers" | parseJSON | join " "}}`:                           "1000000 1.10 18446744073709551615 ",
		`{{range value "commas" | split ","}}<{{trimSpace .}}>{{end}}`:         "<a><b>",
		`{{value "none" | split "," | len}}{{value "none" | parseJSON | len}}`: "00",
		`{{range value "yaml" | parseJSON}}` + item:                            "http",
		`{{range value "java" | parseJSON}}` + item:                            "http",
		`{{valueOr "pages" "none"}}`:                                           "none",
		`{{value "whole"}} {{value "java[0].port"}}`:                           `["a"] 80`,

		`{{value "gap"}}`:                         `value: the list "gap" has no item [1]; number its items from 0, without gaps`,
		`{{value "commas" | parseJSON}}`:          `parseJSON: the value isn't JSON such as ["a","b"]; for a,b use split ","`,
		`{{value "numbers" | join ","}}`:          "join: it needs a list; use parseJSON or split first",
		`{{value "yaml" | parseJSON | join ","}}`: "join: the items are lists or mappings; use range",
	} {
		// Only a template that uses parseJSON gets indexed keys as lists.
		if err := os.WriteFile("in", []byte(`{{$_ := parseJSON ""}}`+text), 0o600); err != nil {
			t.Fatal(err)
		}

		r := execute(t.Context(), "", "config", "run", "shop", "--template", "in:out", "--", "cat", "out")
		got := r.out
		if r.code != 0 {
			_, got, _ = strings.Cut(r.err, "error calling ")
			got, _, _ = strings.Cut(got, "\n")
		}
		if got != want {
			t.Errorf("%s gives %s\nwant %q", text, r.show(), want)
		}
	}
}
