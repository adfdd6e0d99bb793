package bind

import (
	"cmp"
	"reflect"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
)

// Txn reads a transaction.
func (o *Object) Txn() *op.Txn {
	t := new(spec.Txn)
	Fill(t, spec.RunTxn.In, o)
	Check(t, o)
	return t.Op()
}

// refuseEmpty refuses a transaction without checks and operations, because its client has certainly meant to send something.
func (o *Object) refuseEmpty(t *spec.Txn) {
	if len(t.Checks)+len(t.Ops)+len(t.Else) == 0 {
		o.Faults.whole = &spec.FieldError{Name: "ops", Reason: "has no operation, and there are neither checks nor else: the transaction would do nothing"}
	}
}

// operations reads an array of operations. If only conditions are allowed, the default of "op" is check.
func (o *Object) operations(name string, conditions bool) (list []spec.Operation) {
	o.List(name, func(e *Object) {
		verb, allowed := e.Text("op"), "an operation, such as create, set, delete, check or get"
		if conditions {
			verb, allowed = cmp.Or(verb, "check"), "check, holder or term"
		}
		if IsOperation(verb) && (!conditions || verb == "check" || verb == "holder" || verb == "term") {
			list = append(list, e.Operation(verb))
			return
		}
		e.Fault("op", "must be %s", allowed)
		clear(e.Fields)
	})
	return list
}

type operationType struct {
	reflect.Type
	fields []spec.Field
}

// operationTypes are the structures of the operations, by their verbs.
var operationTypes = func() map[string]*operationType {
	all := map[string]*operationType{}
	for _, o := range spec.Operations() {
		t := reflect.TypeOf(o).Elem()
		all[spec.Verb(o)] = &operationType{t, spec.Fields(t)}
	}
	return all
}()

// IsOperation reports whether a transaction can contain an operation with this verb.
func IsOperation(verb string) bool { return operationTypes[verb] != nil }

// Operation reads an operation. IsOperation must be true for the verb.
func (o *Object) Operation(verb string) spec.Operation {
	t := operationTypes[verb]
	in := reflect.New(t.Type).Interface()
	o.refuseEmptyETag()
	Fill(in, t.fields, o)
	Check(in, o)
	return in.(spec.Operation)
}

// Path reads a node's path. It only checks the slash at the beginning: the state machine reports other errors, in the right
// order with those of other operations.
func (o *Object) Path(name string) string {
	p := o.Require(name)
	if p != "" && p[0] != '/' {
		o.Fault(name, "must be a path: it begins with a slash")
	}
	return p
}

func (o *Object) kind(name string) (k op.NodeKind) {
	s := o.Text(name)
	if s != "" && k.UnmarshalText([]byte(s)) != nil {
		o.Fault(name, "must be persistent, ephemeral, container or ttl")
	}
	return k
}
