package guards

import (
	"context"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/config"
	"github.com/coord-kv/coord/coord/counter"
	"github.com/coord-kv/coord/coord/queue"
)

// client is a coord.Client or a coord.Session.
type client interface {
	config.Source
	Create(context.Context, string, []byte, ...coord.CreateOption) (*coord.Node, error)
	Set(context.Context, string, []byte, ...coord.WriteOption) (*coord.Node, error)
	Update(context.Context, string, func(*coord.Node) ([]byte, error), ...coord.AnyWriteOption) (*coord.Node, error)
	Delete(context.Context, string, ...coord.WriteOption) error
	Txn() *coord.Txn
}

// caller has the arguments of a Go call.
type caller struct {
	client
	guard
	ctx context.Context
}

type goCall struct {
	kinds []kind
	scene scene
	call  func(caller) error
}

var (
	ofAnyWrite = []kind{fence, key}
	ofCreate   = []kind{fence, key, ttl}
	ofChange   = []kind{fence, key, etag, version}
	ofCommit   = []kind{fence, etag}
	ofCounter  = []kind{fence}

	data   = []byte("new")
	values = map[string]string{"a": "new"}
)

// goCalls has each function by its name. A variant follows after a space.
var goCalls = map[string]goCall{
	"coord.tree.Create": {ofCreate, nothing, func(c caller) error { return errOf(c.Create(c.ctx, "/x", data, c.creating())) }},
	"coord.tree.Create OrSet": {ofCreate, noNode, func(c caller) error {
		return errOf(c.Create(c.ctx, "/x", data, coord.OrSet(), c.creating()))
	}},
	"coord.tree.Set":    {ofChange, node, func(c caller) error { return errOf(c.Set(c.ctx, "/x", data, c.changing())) }},
	"coord.tree.Delete": {ofChange, node, func(c caller) error { return c.Delete(c.ctx, "/x", c.changing()) }},
	"coord.tree.Update": {ofAnyWrite, node, func(c caller) error {
		return errOf(c.Update(c.ctx, "/x", func(*coord.Node) ([]byte, error) { return data, nil }, c.writing()))
	}},

	"coord.Txn.Create":      txnCall(ofCreate, nothing, func(c caller) *coord.Txn { return c.Txn().Create("/x", data, c.creating()) }),
	"coord.Txn.Create Else": txnCall(ofCreate, nothing, func(c caller) *coord.Txn { return c.inElse().Create("/x", data, c.creating()) }),
	"coord.Txn.Set":         txnCall(ofChange, node, func(c caller) *coord.Txn { return c.Txn().Set("/x", data, c.changing()) }),
	"coord.Txn.Set Else":    txnCall(ofChange, node, func(c caller) *coord.Txn { return c.inElse().Set("/x", data, c.changing()) }),
	"coord.Txn.Delete":      txnCall(ofChange, node, func(c caller) *coord.Txn { return c.Txn().Delete("/x", c.changing()) }),
	"coord.Txn.Delete Else": txnCall(ofChange, node, func(c caller) *coord.Txn { return c.inElse().Delete("/x", c.changing()) }),
	"coord.Txn.Check":       txnCall(ofChange, node, func(c caller) *coord.Txn { return c.Txn().Check("/x", c.changing()).Create("/y", nil) }),
	"coord.Txn.Else": txnCall(ofAnyWrite, node, func(c caller) *coord.Txn {
		return c.Txn().CheckAbsent("/x").Create("/x", data, c.creating()).Else().Set("/x", data)
	}),
	"coord.Txn.Fenced":         txnCall([]kind{fence}, node, func(c caller) *coord.Txn { return c.Txn().Fenced(c.token()).Set("/x", data) }),
	"coord.Txn.Fenced Else":    txnCall([]kind{fence}, node, func(c caller) *coord.Txn { return c.inElse().Fenced(c.token()).Set("/x", data) }),
	"coord.Txn.IdempotencyKey": txnCall([]kind{key}, node, func(c caller) *coord.Txn { return c.inElse().IdempotencyKey(c.value).Set("/x", data) }),

	"config.Set":      {ofCommit, configuration, func(c caller) error { return errOf(config.Set(c.ctx, c, "x", values, c.committing())) }},
	"config.Replace":  {ofCommit, configuration, func(c caller) error { return errOf(config.Replace(c.ctx, c, "x", values, c.committing())) }},
	"config.Delete":   {ofCommit, configuration, func(c caller) error { return errOf(config.Delete(c.ctx, c, "x", []string{"a"}, c.committing())) }},
	"config.Rollback": {ofCommit, configuration, func(c caller) error { return errOf(config.Rollback(c.ctx, c, "x", 1, c.committing())) }},
	"config.RollbackKeys": {ofCommit, configuration, func(c caller) error {
		return errOf(config.RollbackKeys(c.ctx, c, "x", 1, []string{"a"}, c.committing()))
	}},
	"config.Update": {ofCommit, configuration, func(c caller) error {
		change := func(old map[string]string) error {
			maps.Copy(old, values)
			return nil
		}
		return errOf(config.Update(c.ctx, c, "x", change, c.committing()))
	}},

	"counter.Counter.Add":       {ofCounter, number, func(c caller) error { return errOf(c.counter().Add(c.ctx, 1)) }},
	"counter.Counter.AddWithin": {ofCounter, number, func(c caller) error { return errOf(c.counter().AddWithin(c.ctx, 1, 0, 9)) }},
	"counter.Counter.Set":       {ofCounter, number, func(c caller) error { return c.counter().Set(c.ctx, 5) }},
	"counter.Counter.Delete":    {ofCounter, number, func(c caller) error { return c.counter().Delete(c.ctx) }},

	"queue.Queue.Push": {ofAnyWrite, nothing, func(c caller) error {
		option := queue.IdempotencyKey(c.value)
		if c.kind == fence {
			option = queue.Fenced(c.token())
		}
		return errOf(queue.New(c.client, "x").Push(c.ctx, data, option))
	}},
}

// otherCalls only read, or are part of the calls above.
var otherCalls = []string{
	"coord.Txn.Get", "coord.Txn.CheckAbsent", "coord.Txn.Commit",
	"counter.Counter.Get", "counter.Counter.Watch", "counter.Counter.Fenced",
}

func goWrites(t *testing.T) (all []write) {
	for _, name := range guardedFuncs(t) {
		if _, ok := goCalls[name]; !ok && !slices.Contains(otherCalls, name) {
			t.Errorf("%s has no row in goCalls", name)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(goCalls)) {
		all = append(all, goCalls[name].write(name, false), goCalls[name].write(name+" in a session", true))
	}
	return all
}

func (x goCall) write(name string, inSession bool) write {
	except := []string{
		"version empty", // a number can't be empty
		"key empty",     // programs pass an optional key in this way
	}
	if strings.HasPrefix(name, "config.") {
		except = append(except, "etag of a later node") // IfUnchanged means unchanged since a zxid
	}
	if inSession {
		except = append(except, "key raced") // the second writer has another session, with its own keys
	}

	type owner struct {
		writer *writer
		scene  string
	}
	clients := map[owner]client{}

	return write{name: name, kinds: x.kinds, scene: x.scene, except: except, send: func(c *writer, g guard) error {
		of := owner{c, c.vars["session"]}
		if clients[of] == nil {
			clients[of] = c.connect(inSession)
		}
		return x.call(caller{clients[of], g, c.Context()})
	}}
}

func (c *writer) connect(inSession bool) client {
	cl, err := coord.Dial(c.Context(), c.clientOptions()...)
	c.check(err)
	c.clients = append(c.clients, cl)
	if !inSession {
		return cl
	}

	s, err := cl.Session(c.Context())
	c.check(err)
	return s
}

// guardedFuncs returns the functions of the Go client that take the option of a guard, and all
// methods of the types that have a guard as a method.
func guardedFuncs(t *testing.T) (names []string) {
	top, _ := filepath.Glob("../../coord/*.go")
	below, _ := filepath.Glob("../../coord/*/*.go")
	guards := []string{"Fenced", "IdempotencyKey", "IfMatch", "IfVersion", "IfUnchanged", "OrSet"}

	uses := map[string][]string{} // the functions with a type as receiver or parameter
	var guarded []string          // the types that guards return
	for _, path := range slices.Concat(top, below) {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, source, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		typeOf := func(f *ast.Field) string {
			text := source[f.Type.Pos()-file.FileStart : f.Type.End()-file.FileStart]
			name := strings.TrimLeft(string(text), "*.")
			if strings.Contains(name, ".") {
				return name
			}
			return file.Name.Name + "." + name
		}

		for _, d := range file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || !f.Name.IsExported() {
				continue
			}

			scope, params := file.Name.Name, f.Type.Params.List
			if f.Recv != nil {
				scope, params = typeOf(f.Recv.List[0]), slices.Concat(f.Recv.List, params)
			}
			for _, p := range params {
				uses[typeOf(p)] = append(uses[typeOf(p)], scope+"."+f.Name.Name)
			}
			if slices.Contains(guards, f.Name.Name) {
				guarded = append(guarded, typeOf(f.Type.Results.List[0]))
			}
		}
	}

	for _, name := range guarded {
		names = append(names, uses[name]...)
	}
	if !slices.Contains(names, "coord.tree.Set") {
		t.Fatalf("the functions with guards are %q; want Set among them", names)
	}
	return names
}

func errOf[T any](_ T, err error) error { return err }

func txnCall(kinds []kind, s scene, build func(caller) *coord.Txn) goCall {
	return goCall{kinds, s, func(c caller) error { return errOf(build(c).Commit(c.ctx)) }}
}

func (c caller) inElse() *coord.Txn { return c.Txn().Check("/missing").Get("/").Else() }

func (c caller) counter() *counter.Counter { return counter.New(c.client, "x").Fenced(c.token()) }

// The following methods convert a guard to an option. An empty guard becomes the zero value.

func (g guard) token() coord.Token {
	t, _ := coord.ParseToken(g.value)
	return t
}

func (g guard) writing() coord.AnyWriteOption {
	if g.kind == fence {
		return coord.Fenced(g.token())
	}
	return coord.IdempotencyKey(g.value)
}

func (g guard) creating() coord.CreateOption {
	if g.kind == ttl {
		d, _ := time.ParseDuration(g.value)
		return coord.TTL(d)
	}
	return g.writing()
}

func (g guard) changing() coord.WriteOption {
	switch g.kind {
	case etag:
		c, _ := spec.ParseETag(g.value)
		return coord.IfMatch(&coord.Node{Stat: coord.Stat{Mzxid: c.Mzxid, Version: c.Version}})
	case version:
		n, _ := strconv.ParseInt(g.value, 10, 32)
		return coord.IfVersion(int32(n))
	}
	return g.writing()
}

func (g guard) committing() config.CommitOption {
	if g.kind == fence {
		return config.Fenced(g.token())
	}
	c, _ := spec.ParseETag(g.value)
	return config.IfUnchanged(config.Version{Zxid: c.Mzxid})
}
