package coord

import (
	"context"
	"slices"

	"github.com/coord-kv/coord/op"
)

// Txn collects operations that take effect together, at one zxid, or not at all. Its methods return the Txn, so that
// calls can be chained. Commit it only once, and use it from one goroutine at a time.
type Txn struct {
	t    tree
	txn  op.Txn
	list *[]op.Op // txn.Then, or txn.Else after a call of Else
	key  string
	err  error
}

// Result is the result of one operation of a transaction.
type Result struct {
	Path    string // of a created node
	Stat    *Stat  // of a created, changed or read node; nil if there is none
	Data    []byte // of a read node
	Deleted int64  // number of deleted nodes
}

// TxnResult is the result of a transaction.
type TxnResult struct {
	Zxid    Zxid
	Else    bool     // a check failed, so the operations after Else were executed
	Results []Result // of the executed operations, in order
}

// Txn begins a transaction. If all of its checks pass, it executes the operations before Else, otherwise those after
// Else.
func (t tree) Txn() *Txn {
	x := &Txn{t: t}
	x.list = &x.txn.Then
	return x
}

// Check adds the condition that the node exists. With IfMatch or IfVersion, the node must also match.
func (x *Txn) Check(path string, opts ...WriteOption) *Txn {
	x.txn.If = append(x.txn.If, &op.Check{Path: path, If: x.apply(opts).cond})
	return x
}

// CheckAbsent adds the condition that the node doesn't exist.
func (x *Txn) CheckAbsent(path string) *Txn {
	x.txn.If = append(x.txn.If, &op.Check{Path: path, If: op.Cond{Version: op.AnyVersion, Absent: true}})
	return x
}

// Fenced adds the condition that the token isn't stale.
func (x *Txn) Fenced(t Token) *Txn {
	x.txn.If = append(x.txn.If, t.Check())
	return x
}

// IdempotencyKey sets the idempotency key of the transaction. The function IdempotencyKey describes keys.
func (x *Txn) IdempotencyKey(key string) *Txn {
	x.key = key
	return x
}

// Create adds the creation of a node. The options Fenced and IdempotencyKey apply to the whole transaction.
func (x *Txn) Create(path string, data []byte, opts ...CreateOption) *Txn {
	w := writing{}
	for _, o := range opts {
		o.applyCreate(&w)
	}
	x.guard(&w)
	create := w.create
	create.Path, create.Data = path, slices.Clone(data)
	return x.add(&create)
}

// Set adds an operation that replaces the data of a node.
func (x *Txn) Set(path string, data []byte, opts ...WriteOption) *Txn {
	return x.add(&op.Set{Path: path, Data: slices.Clone(data), If: x.apply(opts).cond})
}

// Delete adds the deletion of a node.
func (x *Txn) Delete(path string, opts ...WriteOption) *Txn {
	w := x.apply(opts)
	return x.add(&op.Delete{Path: path, If: w.cond, Recursive: w.recursive})
}

// Get adds a read of a node. The read sees the changes of the operations before it.
func (x *Txn) Get(path string) *Txn { return x.add(&op.Get{Path: path}) }

// Else begins the operations that are executed if a check fails. Without them, the transaction then fails with the
// error of the check.
func (x *Txn) Else() *Txn {
	x.list = &x.txn.Else
	return x
}

func (x *Txn) add(o op.Op) *Txn {
	*x.list = append(*x.list, o)
	return x
}

func (x *Txn) apply(opts []WriteOption) *writing {
	w := writingOf(opts)
	x.guard(w)
	return w
}

// guard applies those options of one operation that concern the whole transaction.
func (x *Txn) guard(w *writing) {
	x.txn.If = append(x.txn.If, w.fences...)
	if w.key != "" {
		x.key = w.key
	}
	if w.create.Kind == op.Ephemeral && x.t.e.open == nil {
		x.err = op.Errorf(op.BadRequest, needsSession)
	}
}

// Commit executes the transaction. If it fails because of one operation, the error's Index is the position of that
// operation. Positions start at 0 and include the checks, which come first.
func (x *Txn) Commit(ctx context.Context) (*TxnResult, error) {
	if x.err != nil {
		return nil, x.err
	}
	a := x.t.e.do(ctx, &call{o: &x.txn, key: x.key})
	if a.err != nil {
		return nil, a.err
	}
	res := &TxnResult{Zxid: a.result.Zxid, Else: a.result.Else}
	for _, r := range a.result.Results {
		res.Results = append(res.Results, Result{r.Path, r.Stat, r.Data, r.Count})
	}
	return res, nil
}
