package cli

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/pelletier/go-toml/v2"
	"go.yaml.in/yaml/v3"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/config"
	"github.com/coord-kv/coord/test/testenv"
)

// shopSettings has a field of each shape. YAML's library names a field in lower case by itself.
type shopSettings struct {
	Name    string                `config:"name"`
	Limit   int64                 `config:"limit"`
	Share   float64               `config:"share"`
	Most    *int                  `config:"most"`
	Hosts   []string              `config:"hosts"`
	Grid    [][]int               `config:"grid"`
	Flags   map[string]bool       `config:"flags"`
	Groups  map[string][]string   `config:"groups"`
	Main    shopServer            `config:"main"`
	Spare   *shopServer           `config:"spare"`
	Servers []shopServer          `config:"servers"`
	Regions map[string]shopServer `config:"regions"`
}

type shopServer struct {
	Host   string            `config:"host"`
	Ports  []int             `config:"ports"`
	Labels map[string]string `config:"labels"`
}

// shopMaker makes random settings and files.
type shopMaker struct{ *rand.Rand }

func (r shopMaker) text() string {
	texts := []string{
		"", "a", " b ", "a,b", "no", "null", "true", "010", "1.10", "80", "{}", "[]", "[1]", "it's", `"q"`,
		`C:\x\`, "$HOME", "a #b", "k: v", "k=v", "one\ntwo\n", "é😀", "<b>&", "{{.}}",
	}
	return texts[r.IntN(len(texts))]
}

func (r shopMaker) number() int { return r.IntN(3) * 1_000_000 }

func randomList[T any](r shopMaker, item func() T) (list []T) {
	for range []int{0, 0, 1, 2, 3, 11}[r.IntN(6)] {
		list = append(list, item())
	}
	return list
}

func randomMap[T any](r shopMaker, names []string, entry func() T) map[string]T {
	m := map[string]T{}
	for _, name := range names[:r.IntN(len(names)+1)] {
		m[name] = entry()
	}
	return m
}

func (r shopMaker) server() shopServer {
	return shopServer{r.text(), randomList(r, r.number), randomMap(r, []string{"k8s.io"}, r.text)}
}

func (r shopMaker) settings() shopSettings {
	names := []string{"eu", "example.com"}
	s := shopSettings{
		Name: r.text(), Limit: r.Int64(), Share: r.NormFloat64(), Main: r.server(),
		Hosts:   randomList(r, r.text),
		Grid:    randomList(r, func() []int { return randomList(r, r.number) }),
		Flags:   randomMap(r, names, func() bool { return r.IntN(2) == 0 }),
		Groups:  randomMap(r, names, func() []string { return randomList(r, r.text) }),
		Servers: randomList(r, r.server),
		Regions: randomMap(r, names, r.server),
	}
	if r.IntN(2) == 0 {
		s.Most, s.Spare = new(r.number()), new(r.server())
	}
	return s
}

// file writes the settings. An empty field is written as it is, as null, or not at all.
func (r shopMaker) file(t *testing.T, s shopSettings, format string) []byte {
	tree := asTree(t, s)
	for _, key := range slices.Sorted(maps.Keys(tree)) {
		v := reflect.ValueOf(tree[key])
		isCollection := v.Kind() == reflect.Slice || v.Kind() == reflect.Map
		if v.IsValid() && (!isCollection || v.Len() > 0) {
			continue
		}
		switch r.IntN(3) {
		case 0:
			tree[key] = nil
		case 1:
			delete(tree, key)
		}
	}

	marshal := map[string]func(any) ([]byte, error){"yaml": yaml.Marshal, "json": json.Marshal, "toml": toml.Marshal}[format]
	if marshal == nil {
		return []byte(assignments(t, format, "", tree))
	}
	text, err := marshal(tree)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// asTree returns the settings as maps and lists, in which nil and empty ones are the same.
func asTree(t *testing.T, s shopSettings) (tree map[string]any) {
	text, err := yaml.Marshal(s)
	if err == nil {
		err = yaml.Unmarshal(text, &tree)
	}
	if err != nil {
		t.Fatal(err)
	}
	return tree
}

// assignments writes a value as properties, or as .env with JSON for lists. key begins with a dot.
func assignments(t *testing.T, format, key string, value any) string {
	lines, text := "", ""
	switch v := value.(type) {
	case nil:
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			lines += assignments(t, format, key+"."+name, v[name])
		}
	case []any:
		if format == "env" {
			list, err := json.Marshal(v)
			if err != nil {
				t.Fatal(err)
			}
			text = string(list)
			break
		}
		for i, item := range v {
			lines += assignments(t, format, fmt.Sprintf("%s[%d]", key, i), item)
		}
	default:
		text = fmt.Sprint(v)
	}
	if lines != "" {
		return lines
	}

	if format == "env" {
		return key[1:] + "='" + strings.ReplaceAll(text, "'", `'\''`) + "'\n"
	}
	escaped := ""
	for _, unit := range utf16.Encode([]rune(text)) {
		escaped += fmt.Sprintf(`\u%04x`, unit)
	}
	return key[1:] + "=" + escaped + "\n"
}

const shopTemplate = `{{value "name"}}|{{valueOr "hosts" "" | parseJSON | join ";"}}|` +
	`{{range valueOr "servers" "" | parseJSON}}{{.host}}:{{join "," .ports}};{{end}}` +
	`{{range tree "flags"}}{{.Key}}={{.Value}};{{end}}`

// rendered returns what shopTemplate must give.
func (s shopSettings) rendered() string {
	text := s.Name + "|" + strings.Join(s.Hosts, ";") + "|"
	for _, x := range s.Servers {
		text += x.Host + ":" + strings.NewReplacer("[", "", "]", "", " ", ",").Replace(fmt.Sprint(x.Ports)) + ";"
	}
	for _, name := range slices.Sorted(maps.Keys(s.Flags)) {
		text += fmt.Sprintf("%s=%t;", name, s.Flags[name])
	}
	return text
}

// succeed runs a command that must succeed.
func succeed(t *testing.T, stdin string, args ...string) result {
	t.Helper()
	r := execute(t.Context(), stdin, args...)
	if r.code != 0 {
		t.Fatalf("coord %q: %s", args, r.show())
	}
	return r
}

// TestFileReachesProgram: a value that is written in any format arrives through Bind, variables and
// templates, also after a change of single keys.
func TestFileReachesProgram(t *testing.T) {
	testenv.NeedProcesses(t)
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	client, err := coord.Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	seeds := uint64(40)
	if testenv.Sample(t) {
		seeds = 1
	}
	for seed := range seeds {
		for _, format := range []string{"yaml", "json", "toml", "properties", "env"} {
			t.Run(fmt.Sprint(format, "/", seed), func(t *testing.T) {
				r := shopMaker{rand.New(rand.NewPCG(seed, 0))}
				want := r.settings()
				file := string(r.file(t, want, format))
				succeed(t, file, "config", "set", "shop", "-f", "-", "--format", format, "--replace")
				checkBound(t, client, want)

				want.Flags["late"], want.Main.Labels["late"] = true, r.text()
				if want.Spare == nil {
					want.Spare = &shopServer{}
				}
				want.Spare.Host = r.text()
				succeed(t, "", "config", "set", "shop", "flags.late=true",
					"main.labels.late="+want.Main.Labels["late"], "spare.host="+want.Spare.Host)
				checkBound(t, client, want)
				checkRun(t, want)
			})
		}
	}
}

func checkBound(t *testing.T, client *coord.Client, want shopSettings) {
	t.Helper()
	for _, options := range [][]config.Option{nil, {config.IgnoreUnknown()}} {
		v, err := config.Bind[shopSettings](t.Context(), client, "shop", append(options, config.Timeout(slowest))...)
		if err != nil {
			t.Fatal(err)
		}
		v.Close()

		if got, want := asTree(t, v.Get()), asTree(t, want); !reflect.DeepEqual(got, want) {
			t.Fatalf("Bind:\n got %#v\nwant %#v", got, want)
		}
	}
}

func checkRun(t *testing.T, want shopSettings) {
	t.Helper()
	dest := filepath.Join(t.TempDir(), "shop.conf")
	if err := os.WriteFile(dest+".tmpl", []byte(shopTemplate), 0o600); err != nil {
		t.Fatal(err)
	}

	got := succeed(t, "", "config", "run", "shop", "--template", dest+".tmpl:"+dest, "--",
		"sh", "-c", `printf '%s|' "$name" "$NAME" "$LIMIT" "$SPARE_HOST"; cat "$0"`, dest).out
	if want := fmt.Sprintf("%s|%[1]s|%d|%s|%s", want.Name, want.Limit, want.Spare.Host, want.rendered()); got != want {
		t.Fatalf("config run:\n got %q\nwant %q", got, want)
	}
}

// TestNestedKeysOfImport: the commands that the import advises give a program all its keys.
func TestNestedKeysOfImport(t *testing.T) {
	var consul, etcd []map[string]any
	for key, value := range map[string]string{"": "", "limit": "20", "db/": "", "db/url": "pg://x", "db/pool/name": ""} {
		key = "config/orders/" + key
		consul = append(consul, map[string]any{"key": key, "flags": 0, "value": []byte(value)})
		etcd = append(etcd, map[string]any{"key": []byte("/" + key), "value": []byte(value)})
	}

	for _, export := range []any{consul, map[string]any{"header": map[string]int{"revision": 1}, "kvs": etcd}} {
		t.Setenv("COORD_ENDPOINTS", startMember(t))
		file, err := json.Marshal(export)
		if err != nil {
			t.Fatal(err)
		}
		warnings := succeed(t, string(file), "import", "/", "-", "-y", "-q").err
		_, advice, _ := strings.Cut(strings.ReplaceAll(warnings, "APP", "orders"), ": coord ")
		read, write, ok := strings.Cut(advice, " | coord ")
		if !ok || !strings.Contains(warnings, "2 keys: /config/orders/db/pool/name, /config/orders/db/url") {
			t.Fatalf("the import doesn't name the nested keys and a command:\n%s", warnings)
		}

		for range 2 { // the second export has a history
			succeed(t, succeed(t, "", words(read)...).out, words(write)...)
			const want = "DB_POOL_NAME=''\nDB_URL='pg://x'\nLIMIT='20'\n"
			if got := succeed(t, "", "config", "get", "orders", "-o", "env").out; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	}
}

// TestWatchShowsEachChange: the second of two changes in a long value isn't cut off.
func TestWatchShowsEachChange(t *testing.T) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	middle := strings.Repeat("&a=b", 30)
	succeed(t, "", "config", "set", "shop", "url", "west"+middle+"&tls=on")
	p := start(t, "config", "watch", "shop")
	until(t, "the first version is printed", func() bool { return strings.Contains(p.out.String(), "west") })

	succeed(t, "", "config", "set", "shop", "url", "east"+middle+"&tls=off")
	until(t, "the second version is printed", func() bool { return strings.Contains(p.out.String(), "east") })
	p.interrupt()
	if code := p.wait(t); code != 0 || !strings.Contains(p.out.String(), "tls=off") {
		t.Errorf("exit code %d; want 0, and tls=off in:\n%s", code, p.out.String())
	}
}

// TestTemplateWithoutLists: a template without parseJSON gets no JSON for keys such as hosts[0].
func TestTemplateWithoutLists(t *testing.T) {
	testenv.NeedProcesses(t)
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	succeed(t, "", "config", "set", "shop", "hosts[0]=a", "gap[0]=a", "gap[5]=b", "empty=", "empty[0]=a")

	dest := filepath.Join(t.TempDir(), "shop.conf")
	const text = `{{valueOr "hosts" "local"}}|{{valueOr "gap" "none"}}|{{value "empty"}}`
	if err := os.WriteFile(dest+".tmpl", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	got := succeed(t, "", "config", "run", "shop", "--template", dest+".tmpl:"+dest, "--", "cat", dest).out
	if want := "local|none|"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
