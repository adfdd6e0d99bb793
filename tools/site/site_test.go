package main

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/fstest"
)

var files = fstest.MapFS{
	"CHANGELOG.md": {}, "compose.yaml": {}, "bench/README.md": {},
	"docs/faq.md": {}, "docs/internals/decisions/README.md": {}, "docs/examples/holder.py": {},
}

func TestAdapt(t *testing.T) {
	s := site{files: files, ref: "v1", pages: map[string]bool{"docs/faq.md": true, "docs/internals/decisions/README.md": true, "CHANGELOG.md": true}}
	for _, c := range []struct{ page, text, want string }{
		{"docs/faq.md", "[x](../CHANGELOG.md#new)", "[x](project/CHANGELOG.md#new)"},
		{"CHANGELOG.md", "[`x`](docs/faq.md#keys)", "[`x`](../faq.md#keys)"},
		{"docs/faq.md", "[x](internals/decisions) [y](examples/holder.py)", "[x](internals/decisions/README.md) [y](examples/holder.py)"},
		{"docs/faq.md", "### GET /{a}/b/{c}\n", "### GET /{a}/b/\\{c\\}\n"},
		{"docs/faq.md", "[x](examples)", "[x](" + repository + "/tree/v1/docs/examples)"},
		{"docs/faq.md", "[x](../bench/README.md#run)", "[x](" + repository + "/blob/v1/bench/README.md#run)"},
		{"docs/faq.md", "[x](#b) [y](https://example.com/a) [z](missing.md)", "[x](#b) [y](https://example.com/a) [z](missing.md)"},
		{"docs/faq.md", "`f[x](internals/decisions)`\n```sh no-run: why\nf[x](internals/decisions)\n```\n[x](internals/decisions)", "`f[x](internals/decisions)`\n```sh\nf[x](internals/decisions)\n```\n[x](internals/decisions/README.md)"},
	} {
		if got := s.adapt(c.page, c.text); got != c.want {
			t.Errorf("%q in %s becomes %q; want %q", c.text, c.page, got, c.want)
		}
	}
}

// TestPreprocess: a page outside docs/ moves into the site at any depth, and everything else goes
// back to mdBook unchanged.
func TestPreprocess(t *testing.T) {
	const book = `{"items":["Separator",{"PartTitle":"Start"},{"Chapter":{"path":null,"sub_items":[` +
		`{"Chapter":{"content":"text","number":[1],"path":"../CHANGELOG.md","sub_items":[]}}]}}]}`
	context, err := json.Marshal(map[string]string{"root": t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err = preprocess(strings.NewReader("["+string(context)+","+book+"]"), &out)
	if want := strings.Replace(book, "../", "project/", 1) + "\n"; err != nil || out.String() != want {
		t.Errorf("the book becomes %s (%v); want %s", &out, err, want)
	}
}

func TestCheck(t *testing.T) {
	for element, want := range map[string]string{
		`<a href="adr/b.html#c">`:                                 "",
		`<a id="top" href="#top">`:                                "",
		`<a href="https://example.com/">`:                         "",
		`<a href="` + repository + `/blob/main/compose.yaml#L1">`: "",
		`<code>&lt;a href="missing.html"&gt;</code>`:              "",
		`<a href="adr/b.html#d">`:                                 "no such anchor",
		`<a class="x" href="missing.html">`:                       "no such file",
		`<a href="adr">`:                                          "no such file",
		`<a href="../outside.html">`:                              "no such file",
		`<a href="/adr/b.html">`:                                  "absolute path",
		`<img src="missing.svg">`:                                 "no such file",
		`<script src="https://example.com/a.js">`:                 "offline",
		`<a href="` + repository + `/tree/main/missing">`:         "does not exist",
	} {
		built := fstest.MapFS{"index.html": {Data: []byte(element)}, "adr/b.html": {Data: []byte(`<h2 id="c"><a href="../index.html">`)}}
		err := check(built, files)
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("the check of %s gives %v; want %q", element, err, want)
		}
	}
	if check(fstest.MapFS{}, files) == nil {
		t.Error("an empty directory passes the check")
	}
}
