package coord

import (
	"context"
	"slices"

	"github.com/coord-kv/coord/op"
)

// Txn collects operations that take effect together, at one zxid, or not at all. Its methods return the Txn, so that
// calls can be chained. Commit it only once, and use it from one goroutine at a time.
//
// The options Fenced and IdempotencyKey of any operation apply to the whole transaction, and the last
// key counts. With a stale token, neither branch writes: Commit fails with ErrStaleToken, unless there
// is an Else that only reads, which is then executed. The method Fenced is only a check, unless it
// follows Else.
type Txn struct {
	t    tree
	txn  op.Txn
	list *[]op.Op // txn.Then, or txn.Else after a call of Else
	key  string
	err  error

	fences []fence // that also guard the writes after Else
}

// fence is a token, and the position of its check in op.Txn.If.
type fence struct {
	token Token
	index int32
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
// Even after Else, a check only selects the branch; to guard a write there, give it the option.
func (x *Txn) Check(path string, opts ...WriteOption) *Txn {
	cond := x.apply(opts).cond // first, because it may add checks too
	x.txn.If = append(x.txn.If, &op.Check{Path: path, If: cond})
	return x
}

// CheckAbsent adds the condition that the node doesn't exist.
func (x *Txn) CheckAbsent(path string) *Txn {
	x.txn.If = append(x.txn.If, &op.Check{Path: path, If: op.Cond{Version: op.AnyVersion, Absent: true}})
	return x
}

// Fenced adds the condition that the token isn't stale. As with any check, a stale token selects the
// operations after Else. To guard their writes too, call Fenced after Else, or use the option Fenced.
func (x *Txn) Fenced(t Token) *Txn {
	if x.list == &x.txn.Else {
		x.fenceBoth(t)
	} else {
		x.txn.If = append(x.txn.If, t.Check())
	}
	return x
}

// fenceBoth guards the writes of both branches.
func (x *Txn) fenceBoth(t Token) {
	if !slices.ContainsFunc(x.fences, func(f fence) bool { return f.token == t }) {
		x.fences = append(x.fences, fence{t, int32(len(x.txn.If))})
	}
	x.txn.If = append(x.txn.If, t.Check())
}

// IdempotencyKey sets the idempotency key of the transaction. The function IdempotencyKey describes keys.
func (x *Txn) IdempotencyKey(key string) *Txn {
	x.key = key
	return x
}

// Create adds the creation of a node.
func (x *Txn) Create(path string, data []byte, opts ...CreateOption) *Txn {
	w := writing{}
	for _, o := range opts {
		o.applyCreate(&w)
	}
	x.guard(&w)
	return x.add(w.creation(path, slices.Clone(data)))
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
	for _, t := range w.fences {
		x.fenceBoth(t)
	}
	if w.err != nil {
		x.err = w.err
	}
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

	// A stale token among the checks only selects Else, so an Else that writes checks it again.
	txn := x.txn
	var again []op.Op
	if slices.ContainsFunc(txn.Else, func(o op.Op) bool { return !o.Verb().Reads() }) {
		for _, f := range x.fences {
			again = append(again, f.token.Check())
		}
		txn.Else = slices.Concat(again, txn.Else)
	}

	a := x.t.e.do(ctx, &call{o: &txn, key: x.key})
	if len(again) > 0 && a.result != nil && a.result.Else {
		x.hideFences(a.result)
	}
	if a.err != nil {
		return nil, a.err
	}
	res := &TxnResult{Zxid: a.result.Zxid, Else: a.result.Else}
	for _, r := range a.result.Results {
		res.Results = append(res.Results, Result{r.Path, r.Stat, r.Data, r.Count})
	}
	return res, nil
}

// hideFences removes the checks that Commit has added to Else from the results and their positions.
func (x *Txn) hideFences(res *op.Result) {
	n := len(x.fences)
	if res.Err == nil {
		res.Results = res.Results[min(n, len(res.Results)):]
		return
	}

	switch i := int(res.Err.Index) - len(x.txn.If); {
	case i >= n:
		res.Err.Index -= int32(n)
	case i >= 0:
		res.Err.Index = x.fences[i].index
	}
}
