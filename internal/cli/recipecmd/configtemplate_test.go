package recipecmd

import (
	"strings"
	"testing"
	"text/template"
)

func TestTemplateLists(t *testing.T) {
	values := map[string]string{
		"numbers": `[1000000,1.10,18446744073709551615,null]`, "commas": "a, b", "none": "",
		"yaml": `[{"port":80,"tls":{"on":false},"tags":null}]`, "java[0].port": "80", "java[0].tls.on": "false",
		"whole": `["a"]`, "whole[0]": "b", "gap[0]": "x", "gap[2]": "y", "pages[404]": "z",
	}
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
		var b strings.Builder
		err := template.Must(template.New("").Funcs(renderedFile{parsesJSON: true}.functions(values, nil)).Parse(text)).Execute(&b, nil)
		got := b.String()
		if err != nil {
			_, got, _ = strings.Cut(err.Error(), "error calling ")
		}
		if got != want {
			t.Errorf("%s: got %q, %v; want %q", text, got, err, want)
		}
	}
}
