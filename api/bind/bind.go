// Package bind reads the parameters of requests, from a query, headers or a JSON object.
//
// It is stricter than net/url and encoding/json: a request that says something else than its client believes must not take
// effect. Unknown, repeated and contradictory parameters are errors, and one response reports all of them.
package bind

import (
	"reflect"
	"strings"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/op"
)

// Source has the parameters of a request: a [Query] or an [Object]. Each method removes a parameter and records what is wrong
// with it. What is left at the end is unknown and refused.
type Source interface {
	Has(name string) bool
	Text(name string) string
	Strings(name string) []string
	Flag(name string) bool
	Number(name string, lo, hi, def int64) int64
	Zxid(name string) op.Zxid
	Duration(name string) time.Duration
	Patience(name string) *time.Duration
	Fault(name, format string, args ...any)
}

var bytesType = reflect.TypeFor[[]byte]()

// Fill sets the fields of in, a structure of package spec, to the parameters of a request.
func Fill(in any, fields []spec.Field, p Source) {
	v := reflect.ValueOf(in).Elem()
	for i := range fields {
		f := &fields[i]
		if !p.Has(f.Name) && f.Default == 0 && f.Type != bytesType { // bytes have a second name
			p.Flag(f.Name) // removes a null
			if f.Required {
				p.Fault(f.Name, "is required: %s", f.Doc())
			}
			continue
		}
		switch to := v.FieldByIndex(f.Index); ptr := to.Addr().Interface().(type) {
		case *string:
			*ptr = p.Text(f.Name)
			if f.Required && *ptr == "" {
				p.Fault(f.Name, "is required: %s", f.Doc())
			}
		case **string:
			*ptr = new(p.Text(f.Name))
		case *[]string:
			*ptr = p.Strings(f.Name)
		case *map[string]string:
			*ptr = p.(*Object).texts(f.Name)
		case *map[string]*string:
			*ptr = p.(*Object).textsOrNull(f.Name)
		case *[]byte:
			*ptr = p.(*Object).Value(f.Name)
		case *spec.Secret:
			*ptr = spec.Secret(p.(*Object).Secret(f.Name, new(op.Hash)))
		case *op.SessionID:
			if ptr.UnmarshalText([]byte(p.Text(f.Name))) != nil || *ptr == 0 {
				p.Fault(f.Name, "must be a session id")
			}
		case *spec.Path:
			*ptr = spec.Path(p.(*Object).Path(f.Name))
		case *spec.Dir:
			*ptr = spec.Dir(p.Text(f.Name))
			if op.CheckPath(ptr.In(recipe.LocksDir)) != nil {
				p.Fault(f.Name, "must be a name or a path")
			}
		case *spec.ACL:
			*ptr = p.(*Object).ACL(f.Name)
		case *op.NodeKind:
			*ptr = p.(*Object).kind(f.Name)
		case *[]spec.Operation:
			*ptr = p.(*Object).operations(f.Name, f.Tag.Get("schema") == "Conditions")
		case **bool:
			*ptr = new(p.Flag(f.Name))
		case *bool:
			*ptr = p.Flag(f.Name)
		case *op.Zxid:
			// In JSON, these fields are tokens. An empty one would let a release end any grant.
			if o, ok := p.(*Object); ok && !f.Required && !f.Only("ws") {
				o.RefuseEmptyGuard(f.Name)
			}
			*ptr = p.Zxid(f.Name)
		case **op.Zxid:
			*ptr = new(p.Zxid(f.Name))
		case **int64:
			*ptr = new(p.Number(f.Name, f.Min, f.Max, 0))
		case *spec.Duration:
			*ptr = spec.Duration(p.Duration(f.Name))
		case *time.Duration:
			*ptr = p.Duration(f.Name)
		case **time.Duration:
			*ptr = p.Patience(f.Name)
		default: // an integer of any size
			to.SetInt(p.Number(f.Name, f.Min, f.Max, f.Default))
		}
	}
}

// Binding says where a route gets its parameters from.
type Binding struct {
	Args  []spec.Field // the variables of the URL path
	Query []spec.Field
	Body  []spec.Field
	JSON  []spec.Field // over WebSocket

	optionalBody bool
}

// NewBinding returns the binding of a route.
func NewBinding(i *spec.Info) (b Binding) {
	b.optionalBody = i.OptionalBody
	for _, f := range i.In {
		switch {
		case f.Arg > 0:
			b.Args = append(b.Args, f)
		case f.Tag.Get("in") == "body":
			b.Body = append(b.Body, f)
		case !f.Only("ws"):
			b.Query = append(b.Query, f)
		}
		if !f.Only("http") {
			b.JSON = append(b.JSON, f)
		}
	}
	return b
}

// Read fills the structure that in points to from an HTTP request. args are the variables of the URL path, joined by slashes.
// Errors in the query are recorded in q, which may have more parameters to read.
func (b *Binding) Read(in any, args string, q *Query, body []byte) error {
	for i := range b.Args {
		value := args // the path of a node has slashes, but is the only variable
		if len(b.Args) > 1 {
			value = strings.Split(args, "/")[b.Args[i].Arg-1]
		}
		reflect.ValueOf(in).Elem().FieldByIndex(b.Args[i].Index).SetString(value)
	}
	if x, ok := in.(interface{ Body() *[]byte }); ok {
		*x.Body() = body
	}
	Fill(in, b.Query, q)
	if len(b.Body) == 0 || (len(body) == 0 && b.optionalBody) {
		Check(in, q)
		return nil
	}
	o, err := ParseObject(body)
	if err != nil {
		return err
	}
	Fill(in, b.Body, o)
	Check(in, o)
	return o.Finish()
}

// Check records which of the parameters can't be combined.
func Check(in any, p Source) {
	if t, ok := in.(*spec.Txn); ok {
		p.(*Object).refuseEmpty(t)
	}
	if c, ok := in.(spec.Checked); ok {
		c.Check(func(name, reason string) { p.Fault(name, "%s", reason) })
	}
}
