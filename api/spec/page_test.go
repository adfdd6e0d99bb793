package spec_test

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/spec"
)

var update = flag.Bool("update", false, "write docs/reference/routes.md again")

// TestPage: docs/reference/routes.md describes the routes as they are.
func TestPage(t *testing.T) {
	const path = "../../docs/reference/routes.md"
	p := &page{answers: map[reflect.Type]bool{}, described: anchors{}, written: map[string]*spec.Info{}}
	p.survey()
	p.line("# HTTP reference: routes and fields\n")
	p.line("<!-- written by: go test ./api/spec -run TestPage -update -->\n")
	p.line("This page has each route of the HTTP (REST) API, as `/openapi.json` of a member has. [The guide](../guide/keys.md) has examples, and")
	p.line("[the rules](http.md) have the headers. WebSocket requests have the same parameters, also those that are part of the URL here.")
	p.line("A parameter or field that several entries share is described once, and the entries link to it, unless their URL shows it.")
	p.line("One without a type is text. By default, `wait` is %s unless the route says otherwise.", spec.PollWait)
	p.line("\n## Who may call a route\n\nThe [rules](access.md#rules) decide, unless the route has one of these marks:\n")
	for _, right := range slices.Sorted(maps.Keys(marks)) {
		p.line("- *%s:* %s", marks[right], right.Doc())
	}
	p.routes()
	p.operations()
	p.responses()
	p.line("\n## Error codes\n\n[Errors and exit codes](errors.md#error-codes) has each code, with its status and what to do.")
	old, _ := os.ReadFile(path)
	if p.String() == string(old) {
		return
	}
	if !*update {
		t.Fatalf("%s is out of date: go test ./api/spec -run TestPage -update", path)
	}
	if err := os.WriteFile(path, []byte(p.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

type page struct {
	strings.Builder
	answers   map[reflect.Type]bool
	order     []reflect.Type
	described anchors               // the entries that the page has so far
	objects   []object              // the objects that it has so far
	written   map[string]*spec.Info // the routes so far, by their titles
	uses      map[reflect.Type]int  // how many routes and fields have each object
	fields    anchors               // the fields that many objects share
	fieldList string                // their descriptions
}

// object is a structure with a section of its own.
type object struct {
	link   string
	fields []entry
}

// elsewhere has the objects whose fields the page leaves out, because another page has them or only coord's own commands need them.
var elsewhere = map[string]string{
	"Limits":         "[Limits](limits.md#the-cluster) has its fields.",
	"HealthVitals":   readBy("coord doctor"),
	"HealthMember":   readBy("coord status"),
	"HealthState":    readBy("coord status"),
	"DeletedSubtree": readBy("coord history"),
	"OpStandby":      readBy("coord zookeeper open"),
}

// explained has the routes whose details the manual has elsewhere, with links to those places.
var explained = map[string]string{
	"POST /v1/cluster/level":                   "[The state version](compatibility.md#the-state-version). If a member runs an older release, the error is `precondition_failed`",
	"PUT /v1/config/{id}":                      "[Application configuration](../clients/http.md#configuration)",
	"POST /v1/elections/{id}":                  held,
	"POST /v1/elections/{id}/transfer":         "[Transfers](elections.md#transfers)",
	"GET /v1/export/{path}":                    "[Export](../operate/export.md#export)",
	"POST /v1/fence/{id}":                      "[Ask a fence register](locks.md#ask-a-fence-register). A lower token gets `stale_token`",
	"PUT /v1/groups/{id}/members/{member}":     held,
	"POST /v1/locks/{id}":                      held + " and [Waiters](grants.md#waiters)",
	"DELETE /v1/locks/{id}":                    "[Renewing and releasing](grants.md#renewing-and-releasing). `force` needs the permission to delete in the lock's directory",
	"POST /v1/once/{id}":                       "[Cron jobs](../clients/http.md#cron-jobs). The status is 201 if the run has begun",
	"POST /v1/queues/{id}/receive":             "[Work queues](../clients/http.md#queues) and " + held,
	"PUT /v1/services/{name}/instances/{id}":   "[Service discovery](../clients/http.md#service-discovery) and " + held,
	"PATCH /v1/services/{name}/instances/{id}": "[Overrides of the status](discovery.md#overrides-of-the-status)",
}

const held = "[Recipes over HTTP](grants.md#recipes-over-http)"

func readBy(command string) string {
	return "`" + command + "` reads this object. `/openapi.json` has its fields."
}

// marks has the short names of the rights.
var marks = map[spec.Right]string{
	spec.Public: "Public", spec.SignedIn: "Signed in", spec.AdministratorIfRules: "Admin if there are rules", spec.Administrator: "Admin",
}

// heading writes the heading of an entry, and returns its anchor.
func (p *page) heading(title string) string {
	p.line("\n### %s", title)
	return anchorOf(title)
}

func anchorOf(title string) string {
	return regexp.MustCompile(`[^\w-]`).ReplaceAllString(strings.ToLower(strings.ReplaceAll(title, " ", "-")), "")
}

func (p *page) line(format string, args ...any) { fmt.Fprintf(p, format+"\n", args...) }

// routes writes the parameters that several sections share, and a section for each tag.
func (p *page) routes() {
	var tags []string
	var all [][]entry
	routes := map[string][]*spec.Info{}
	for _, i := range spec.All() {
		if routes[i.Tag()] == nil {
			tags = append(tags, i.Tag())
		}
		routes[i.Tag()] = append(routes[i.Tag()], i)
		all = append(all, p.entries(i.In, true))
	}
	p.line("\n## Common parameters")
	common := p.share(nil, "common-parameters", "", all, 10)
	for _, tag := range tags {
		p.line("\n## %s%s", strings.ToUpper(tag[:1]), tag[1:])
		var lists [][]entry
		for _, i := range routes[tag] {
			lists = append(lists, p.entries(i.In, true))
		}
		shared := p.share(common, tag, "Shared parameters:", lists, 2)
		for _, i := range routes[tag] {
			p.route(i, shared)
		}
	}
}

func (p *page) operations() {
	p.line("\n## Operations\n")
	p.line("These are the elements of a transaction. The field `op` has the name. Over WebSocket, each is also a request by itself.")
	var lists [][]entry
	for _, o := range spec.Operations() {
		lists = append(lists, p.entries(spec.Fields(reflect.TypeOf(o).Elem()), true))
	}
	shared := p.share(nil, "operations", "Shared parameters:", lists, 2)
	for n, o := range spec.Operations() {
		anchor := p.heading(fmt.Sprint(spec.Verb(o), " operation"))
		p.list(anchor, lists[n], shared)
	}
}

func (p *page) responses() {
	p.line("\n## Responses\n\nThe response to a request that fails is a %s.", p.typeName(reflect.TypeFor[spec.Problem]()))
	p.WriteString(p.fieldList)
	for n := 0; n < len(p.order); n++ { // the fields of a response add more
		t := p.order[n]
		anchor := p.heading(spec.TypeName(t) + " object")
		if text := elsewhere[spec.TypeName(t)]; text != "" {
			p.line("\n%s", text)
			continue
		}
		fields := p.entries(spec.Fields(t), false)
		p.list(anchor, p.inherit(fields), p.fields)
		p.objects = append(p.objects, object{p.typeName(t), fields})
	}
}

// survey counts the uses of each object, and finds the shared fields. A route needs both before the
// objects are written, because it describes a response itself if nothing else has that object.
func (p *page) survey() {
	draft := &page{answers: map[reflect.Type]bool{}, uses: map[reflect.Type]int{}}
	for _, i := range spec.All() {
		draft.entries(i.In, true)
		if i.Out.Kind() == reflect.Struct {
			draft.typeName(i.Out)
		}
	}
	draft.typeName(reflect.TypeFor[spec.Problem]())

	var lists [][]entry
	for n := 0; n < len(draft.order); n++ {
		if t := draft.order[n]; elsewhere[spec.TypeName(t)] == "" {
			lists = append(lists, draft.entries(spec.Fields(t), false))
		}
	}

	p.fields = draft.share(nil, "responses", "Shared fields:", lists, 4)
	p.fieldList = draft.String()
	p.uses = draft.uses
}

// inherit names the largest earlier object of five or more fields that are all among these, and returns the others.
func (p *page) inherit(fields []entry) []entry {
	var base object
	for _, o := range p.objects {
		lacking := slices.ContainsFunc(o.fields, func(e entry) bool { return !slices.Contains(fields, e) })
		if !lacking && len(o.fields) > max(4, len(base.fields)) {
			base = o
		}
	}
	if base.link != "" {
		p.line("\nIt has the fields of %s, and any that follow.", base.link)
	}
	return slices.DeleteFunc(slices.Clone(fields), func(e entry) bool { return slices.Contains(base.fields, e) })
}

func (p *page) route(i *spec.Info, shared anchors) {
	path := i.Path
	if i.Switch != "" {
		path += "?" + i.Switch
	}
	title := i.Method + " " + path
	anchor := p.heading(title)
	if mark := marks[i.Needs]; mark != "" {
		p.line("\n%s. [*%s*](#who-may-call-a-route)", i.Summary, mark)
	} else {
		p.line("\n%s.", i.Summary)
	}
	p.written[title] = i
	twin := strings.Replace(title, "/v1/leases", "/v1/sessions", 1)
	if s := p.written[twin]; twin != title && s != nil && p.alike(s, i) {
		p.line("\nLike [%s](#%s).", twin, anchorOf(twin))
		return
	}
	if link := explained[title]; link != "" {
		p.line("\nSee %s.", link)
	} else if detail := strings.TrimSpace(strings.TrimSuffix(i.Detail, i.Needs.Doc())); detail != "" {
		p.line("\n%s", detail)
	}
	if i.Message != "" {
		p.line("\nOver WebSocket: `{\"op\":%q}`", i.Message)
	}
	if i.Method == "PUT" && i.Out == reflect.TypeFor[spec.Limits]() {
		p.line("\nThe body has fields of the response.")
	} else {
		inURL := func(e entry) bool {
			return i.Message == "" && shared[e] != "" && strings.Contains(e.kind, "in the URL")
		}
		p.list(anchor, slices.DeleteFunc(p.entries(i.In, true), inURL), shared)
	}
	if i.Waits() && i.Wait != spec.PollWait {
		p.line("\nBy default, `wait` is %s.", i.Wait)
	}
	if i.Data != "" {
		p.line("\nThe body is %s.", i.Data)
	}
	if i.Out.Kind() != reflect.Struct || i.Out.NumField() == 0 {
		p.line("\nResponse: %s", i.Answer)
		return
	}
	if p.uses[i.Out] == 1 && elsewhere[spec.TypeName(i.Out)] == "" {
		p.line("\nResponse:\n\n#### %s object", spec.TypeName(i.Out))
		p.list(anchor, p.entries(spec.Fields(i.Out), false), p.fields)
		return
	}
	p.line("\nResponse: %s", p.typeName(i.Out))
}

// alike reports whether two routes have the same parameters and response.
func (p *page) alike(a, b *spec.Info) bool {
	return a.Out == b.Out && slices.Equal(p.entries(a.In, true), p.entries(b.In, true))
}

// entry is a parameter or a field.
type entry struct{ name, kind, meaning string }

func (e entry) String() string {
	return fmt.Sprintf("- `%s`%s: %s", e.name, bracketed(e.kind), e.meaning)
}

// bracketed returns a type with its details in brackets, without the usual type, text.
func bracketed(kind string) string {
	if kind == "text" {
		return ""
	}
	return " (" + strings.TrimPrefix(strings.TrimPrefix(kind, "text, "), "text: ") + ")"
}

// anchors has the section that describes each shared entry.
type anchors map[entry]string

// nextPage matches the words in which the descriptions of the field next differ between listings.
var nextPage = regexp.MustCompile(`^there are more \w+:`)

func (p *page) entries(fields []spec.Field, parameter bool) (list []entry) {
	for _, f := range fields {
		list = append(list, entry{f.Name, p.typeName(f.Type) + details(&f, parameter), nextPage.ReplaceAllString(f.Doc(), "there are more:")})
	}
	return list
}

// share writes the entries that at least atLeast lists have, and returns them together with those of outer. Of several entries
// with one name, it takes only the most frequent one, so that a link to the name is unambiguous.
func (p *page) share(outer anchors, anchor, title string, lists [][]entry, atLeast int) anchors {
	count, best := map[entry]int{}, map[string]entry{}
	for _, e := range slices.Concat(lists...) {
		if e.meaning == "" || outer[e] != "" {
			continue
		}
		count[e]++
		if count[e] >= atLeast && count[e] > count[best[e.name]] {
			best[e.name] = e
		}
	}
	if len(best) == 0 {
		return outer
	}
	if title != "" {
		p.line("\n%s", title)
	}
	p.line("")
	shared := anchors{}
	maps.Copy(shared, outer)
	for _, name := range slices.Sorted(maps.Keys(best)) {
		p.line("%s", best[name])
		shared[best[name]] = anchor
	}
	return shared
}

// list writes the entries of the section with this anchor. The shared ones take one line of links, as do those that an earlier section
// describes in more than a few words. Those without a description take one line for each type.
func (p *page) list(anchor string, entries []entry, shared anchors) {
	if len(entries) == 0 {
		return
	}
	var links, described, kinds []string
	plain := map[string][]string{}
	for _, e := range entries {
		switch {
		case shared[e] != "":
			links = append(links, fmt.Sprintf("[`%s`](#%s)", e.name, shared[e]))
		case p.described[e] != "" && len(strings.Fields(e.meaning)) > 3:
			links = append(links, fmt.Sprintf("[`%s`](#%s)", e.name, p.described[e]))
		case e.meaning != "":
			described = append(described, e.String())
			p.described[e] = anchor
		default:
			if plain[e.kind] == nil {
				kinds = append(kinds, e.kind)
			}
			plain[e.kind] = append(plain[e.kind], "`"+e.name+"`")
		}
	}
	p.line("")
	if len(links) > 0 {
		p.line("- %s", strings.Join(links, ", "))
	}
	for _, kind := range kinds {
		p.line("- %s%s", strings.Join(plain[kind], ", "), bracketed(kind))
	}
	for _, line := range described {
		p.line("%s", line)
	}
}

// details returns where a field is and which values it has.
func details(f *spec.Field, parameter bool) (s string) {
	if v := f.Tag.Get("path"); v != "" {
		s += ", in the URL `{" + v + "}`"
	} else if f.Required {
		s += ", required"
	}
	if parameter && f.Tag.Get("in") == "body" {
		s += ", in the body"
	}
	if v := f.Tag.Get("min"); v != "" && f.Tag.Get("max") == "" {
		s += ", from " + v
	} else if v != "" {
		s += fmt.Sprintf(", %s to %s", v, f.Tag.Get("max"))
	} else if v := f.Tag.Get("max"); v != "" {
		s += fmt.Sprintf(", up to %s bytes", v)
	}
	if v := f.Tag.Get("enum"); v != "" {
		s += ": `" + strings.ReplaceAll(v, ",", "`, `") + "`"
	}
	if parameter && f.Type == reflect.TypeFor[[]byte]() {
		s += ", in `" + f.Name + "_base64` if they aren't text"
	}
	switch f.Tag.Get("only") {
	case "http":
		s += ", not over WebSocket"
	case "ws":
		s += ", only over WebSocket"
	}
	return s
}

// typeName returns a type as the page calls it. Structures are described under Responses.
func (p *page) typeName(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Pointer:
		return p.typeName(t.Elem())
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return "bytes"
		}
		return "list of " + p.typeName(t.Elem())
	case reflect.Map:
		return "map of " + p.typeName(t.Elem())
	case reflect.Struct:
		p.uses[t]++
		if !p.answers[t] {
			p.answers[t], p.order = true, append(p.order, t)
		}
		name := spec.TypeName(t)
		return fmt.Sprintf("[%s](#%s-object)", name, strings.ToLower(name))
	case reflect.Bool:
		return "flag"
	case reflect.String:
		return "text"
	}
	switch t.Name() {
	case "Zxid":
		return "zxid"
	case "SessionID":
		return "session"
	case "Time", "Duration":
		return strings.ToLower(t.Name())
	case "Operation":
		return "[operations](#operations)"
	case "Verdict", "NodeKind":
		return "text"
	}
	return "number"
}
