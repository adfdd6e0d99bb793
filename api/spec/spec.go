// Package spec describes each route of the HTTP API once, as Go structures: one for the parameters of a request and one
// for its response. The server reads requests with these structures, and the OpenAPI document, the reference page, the
// flags of the command line and its client are made from them. A request that can also be sent over WebSocket has the
// same parameters there.
//
// The tags of a field say the rest:
//
//	json      the name; a response always has a field without omitempty or omitzero
//	doc       what the field means, as a phrase; it is also the help text of the flag
//	in        "body" if the parameter is a field of a JSON object in the body, and not in the query
//	path      the variable of the URL path that has this parameter; over WebSocket it is a normal field
//	min, max  the range of a number, which the server checks; of a text, max is its longest length, which the recipe checks
//	default   the value of a number that is not given
//	required  "true": a request must have the parameter
//	only      "http" or "ws", if only HTTP or WebSocket has this field
//	route     the IDs of the only routes that have this parameter, separated by commas, if several routes share its structure
//	http      "always": a response over HTTP always has this field, although it has omitempty for WebSocket
//	enum      the values of a text, separated by commas, or "true" or "false" for a flag that is always the same
//	schema    the name of the field's schema in the components of the OpenAPI document, if its type doesn't say it
//
// Embedded structures contribute their fields. If parameters can't be combined, their structure has a method
// Check(fault func(name, reason string)).
package spec

import (
	"math"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/op"
)

// Info is the description of a route, except for its parameters and its response.
type Info struct {
	Method, Path string // such as "POST" and "/v1/locks/{id}"
	Switch       string // the parameter that selects this route if another one has the same method and path
	Message      string // the name of the same request over WebSocket; "" if there is none
	ID           string // operationId of the OpenAPI document
	Group        string // section of the documents, if it isn't the segment after /v1
	Summary      string
	Detail       string // optional, in Markdown
	Needs        Right
	Headers      Headers
	ManualKey    bool          // clients add no idempotency key by themselves
	Data         string        // what the body is, if it is bytes
	OptionalBody bool          // an empty body stands for {}
	Status       int           // of success
	Answer       string        // what success means
	Also         Response      // another kind of success
	Formats      []string      // content types of the response besides JSON
	Location     bool          // a response with status 201 has the URL of what was created
	Event        string        // the first event of a response with hold
	Wait         time.Duration // how long requests wait that don't say it

	In  []Field
	Out reflect.Type
}

// Route is a route whose parameters are an In and whose answer is an Out.
type Route[In, Out any] struct{ *Info }

// Field is one parameter of a request, or one field of a response.
type Field struct {
	Name     string
	Tag      reflect.StructTag
	Index    []int // for reflect.Value.FieldByIndex
	Type     reflect.Type
	Arg      int // which variable of the URL path has it, from 1; 0 for none
	Min, Max int64
	Default  int64
	Required bool
	Optional bool // a response may omit this field
}

// Doc returns what the field means, as a phrase.
func (f *Field) Doc() string { return f.Tag.Get("doc") }

// InQuery reports whether an HTTP request has this parameter in its query.
func (f *Field) InQuery() bool { return f.Arg == 0 && !f.Only("ws") && f.Tag.Get("in") != "body" }

// Only reports whether only that protocol, "http" or "ws", has this field.
func (f *Field) Only(protocol string) bool { return f.Tag.Get("only") == protocol }

// Headers are those that a request can have and its response has, by their names in the components of the OpenAPI document.
type Headers struct {
	Request, Answer []string
	Repeatable      bool // a write with these headers can be repeated without harm
}

var (
	readAnswer  = []string{"Zxid", "MinZxid", "Consistency", "Staleness", "ServedBy", "Leader"}
	writeAnswer = []string{"Zxid", "MinZxid", "ServedBy", "Leader", "IdempotencyWindow"}

	// InSession is for requests that act in a session, and neither read nor write by themselves.
	InSession = Headers{Request: []string{"inSession", "sessionSecret"}}
	// releasing is InSession for requests that end a grant. A key is needed only to repeat one without a token.
	releasing = Headers{Request: []string{"inSession", "sessionSecret", "idempotencyKey"}}
	// Reading is for requests that read one state.
	Reading = Headers{Request: []string{"consistencyHeader", "consistency", "max", "minZxid"}, Answer: readAnswer}
	// Writing is for writes that can be repeated without harm.
	Writing = Headers{[]string{"inSession", "sessionSecret", "fencingToken"}, writeAnswer, true}
	// WritingOnce is for writes that need an idempotency key to be repeated.
	WritingOnce = Headers{[]string{"inSession", "sessionSecret", "idempotencyKey", "fencingToken"}, writeAnswer, false}
	// removing is Writing for requests that end a grant.
	removing = Headers{WritingOnce.Request, writeAnswer, true}
	// ReadingIf and WritingIf are for what has an ETag.
	ReadingIf = Headers{Request: append(slices.Clip(Reading.Request), "unlessTag"), Answer: append(slices.Clip(readAnswer), "ETag")}
	WritingIf = Headers{
		Request: append(slices.Clip(WritingOnce.Request), "ifTag", "unlessTag"), Answer: append(slices.Clip(writeAnswer), "ETag"),
	}
)

// HasKey reports whether requests can have an idempotency key.
func (h Headers) HasKey() bool { return slices.Contains(h.Request, "idempotencyKey") }

// Response is a kind of success that has a status of its own.
type Response struct {
	Status int
	Answer string
	Out    any // a value of its type; nil for no body
}

// URL returns the path with these values for its variables.
//
//go:noinline
func (i *Info) URL(values ...string) string {
	if resource, ok := strings.CutSuffix(i.Path, "/{path}"); ok && len(values) == 1 {
		return resource + "/" + (&url.URL{Path: strings.TrimPrefix(values[0], "/")}).EscapedPath()
	}
	path := i.Path
	for _, v := range values {
		begin, end := strings.IndexByte(path, '{'), strings.IndexByte(path, '}')
		path = path[:begin] + url.PathEscape(v) + path[end+1:]
	}
	return path
}

// PathHeader is the request header that repeats the path of the URL, from /v1 on. With it, a name stays the same although a proxy
// decodes it. It doesn't begin with Coord-, because members refuse such a header if their release lacks it.
const PathHeader = "X-Coord-Path"

var all []*Info

// All returns the routes in the order of their declarations.
func All() []*Info { return slices.Clone(all) }

// newRoute describes a route, and adds it to All.
func newRoute[In, Out any](i Info) Route[In, Out] {
	return Route[In, Out]{register(i, reflect.TypeFor[In](), reflect.TypeFor[Out]())}
}

// register isn't generic, so that Go compiles it once. For the same reason, Info has no private methods, and its
// methods aren't inlined: Go compiles a wrapper of each method for each Route.
func register(i Info, in, out reflect.Type) *Info {
	i.In, i.Out = fieldsOf(in, i.ID), out
	for n, f := range i.In {
		if before, _, found := strings.Cut(i.Path, "{"+f.Tag.Get("path")+"}"); found {
			i.In[n].Arg = 1 + strings.Count(before, "{")
		}
	}
	i.Detail = strings.TrimSpace(i.Detail + " " + i.Needs.Doc())
	if i.Status == 0 {
		i.Status = 200
	}
	if _, ok := reflect.New(in).Interface().(interface{ Polling() *Poll }); ok {
		i.Wait = PollWait
	}
	all = append(all, &i)
	return &i
}

// Tag returns what the route is about, such as "locks".
//
//go:noinline
func (i *Info) Tag() string {
	if i.Group != "" {
		return i.Group
	}
	return strings.Split(i.Path, "/")[2]
}

// Has reports whether the route has this parameter in its query.
//
//go:noinline
func (i *Info) Has(name string) bool {
	return slices.ContainsFunc(i.In, func(f Field) bool { return f.Name == name && f.InQuery() })
}

// QueryNames returns the names of all parameters in the query, including those of Headers and Switch.
//
//go:noinline
func (i *Info) QueryNames() (names []string) {
	for _, key := range i.Headers.Request {
		if p := sharedParameters[key].(object); p["in"] == "query" {
			names = append(names, p["name"].(string))
		}
	}
	for _, f := range i.In {
		if f.InQuery() {
			names = append(names, f.Name)
		}
	}
	if i.Switch != "" && !i.Has(i.Switch) {
		names = append(names, i.Switch)
	}
	return names
}

// Kind returns the singular of Tag.
//
//go:noinline
func (i *Info) Kind() string { return strings.TrimSuffix(i.Tag(), "s") }

// Waits reports whether requests may wait for as long as their client wants.
//
//go:noinline
func (i *Info) Waits() bool {
	return slices.ContainsFunc(i.In, func(f Field) bool { return f.Type == waitType })
}

// Fields returns the fields of a structure and of those embedded in it.
func Fields(t reflect.Type) []Field { return fieldsOf(t, "") }

// fieldsOf is Fields, with the fields that only the route with this ID has.
func fieldsOf(t reflect.Type, route string) []Field {
	var list []Field
	for _, f := range reflect.VisibleFields(t) {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.Anonymous || !f.IsExported() || name == "" || name == "-" {
			continue
		}
		if only, ok := f.Tag.Lookup("route"); ok && !slices.Contains(strings.Split(only, ","), route) {
			continue
		}
		most := int64(math.MaxInt64)
		if f.Type.Kind() == reflect.Int32 {
			most = math.MaxInt32
		}
		list = append(list, Field{
			Name: name, Tag: f.Tag, Index: f.Index, Type: f.Type,
			Min: number(f, "min", math.MinInt64), Max: number(f, "max", most), Default: number(f, "default", 0),
			Required: f.Tag.Get("required") == "true",
			Optional: strings.HasPrefix(options, "omit") && f.Tag.Get("http") != "always",
		})
	}
	return list
}

func number(f reflect.StructField, tag string, def int64) int64 {
	s, ok := f.Tag.Lookup(tag)
	if !ok {
		return def
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		panic("spec: the tag " + tag + " of " + f.Name + " is not a number")
	}
	return n
}

// Duration is a time.Duration that JSON has as text, such as "15s".
type Duration time.Duration

func (d Duration) String() string { return time.Duration(d).String() }

// MarshalText returns what String does.
func (d Duration) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText reads what MarshalText has written.
func (d *Duration) UnmarshalText(b []byte) error {
	v, err := time.ParseDuration(string(b))
	*d = Duration(v)
	return err
}

// Checked is implemented by parameters that can't all be combined.
type Checked interface {
	Check(fault func(name, reason string))
}

// Page has the parameters of a listing.
type Page struct {
	After string `json:"after" doc:"continue after this name: the next of the previous page"`
	Limit int    `json:"limit" min:"1" max:"1000" default:"1000" doc:"maximum number of entries of a page"`
}

// Patience has the parameter of requests that can wait.
type Patience struct {
	Wait *time.Duration `json:"wait" doc:"maximum time to wait, up to 10m"`
}

// For returns how long to wait; def if the request doesn't say it.
func (p *Patience) For(def time.Duration) time.Duration {
	if p.Wait == nil {
		return def
	}
	return *p.Wait
}

// Observing returns how long to wait for a change; nil for not at all. Structures that embed a Patience implement it.
func (p *Patience) Observing() *Patience { return p }

// PollWait is how long a long poll waits by default.
const PollWait = 30 * time.Second

// Poll has the parameters of requests that can wait for a change.
type Poll struct {
	Since *op.Zxid `json:"since" doc:"wait for a change after this: next of an earlier response; of an election, the term of its leader, or 0"`
	Patience
}

// Check reports a wait for nothing.
func (p *Poll) Check(fault func(name, reason string)) {
	if p.Wait != nil && p.Since == nil {
		fault("wait", "needs since: what to wait for a change after")
	}
}

// Observing implements Patience.Observing.
func (p *Poll) Observing() *Patience {
	if p.Since == nil {
		return nil
	}
	return &p.Patience
}

// Polling is implemented by structures that embed a Poll.
func (p *Poll) Polling() *Poll { return p }

// Claim has the parameters of a request that waits for something and holds it then.
type Claim struct {
	TTL  time.Duration `json:"ttl" only:"http" doc:"timeout of the session that is made if the request has none (default: 15s)"`
	Hold bool          `json:"hold" only:"http" doc:"hold it as long as the connection lives, and respond with a stream of events"`

	// OwnSession is set by the server if the request acts in a session that it has named.
	OwnSession bool `json:"-"`
}

// Claiming is implemented by structures that embed a Claim.
func (c *Claim) Claiming() *Claim { return c }

var waitType = reflect.TypeFor[*time.Duration]()

// Lease is the session of a request that holds something.
type Lease struct {
	Session   op.SessionID `json:"session,omitzero" http:"always"`
	Secret    string       `json:"secret,omitempty" doc:"of the session, if it was made for the request"`
	ExpiresIn Duration     `json:"expires_in,omitzero" http:"always" doc:"when the session expires without a keep-alive"`
	Renew     string       `json:"renew,omitempty" doc:"URL that keeps the session alive and confirms this grant, by PUT"`
	Release   string       `json:"release,omitempty" doc:"URL that ends this grant and no other: by DELETE for a member of a group, otherwise by POST"`
}
