package spec

import "github.com/coord-kv/coord/op"

// RunTxn executes a transaction.
var RunTxn = newRoute[Txn, TxnAnswer](Info{
	Method: "POST", Path: "/v1/txn", ID: "txn", Group: "transactions", Headers: WritingOnce,
	Summary: "Execute several operations at one zxid: all of them or none",
	Detail: "Each operation sees the effects of the ones before it. If one fails, none has an effect, and the error names it in " +
		"`operation`. A transaction needs at least one check or operation.",
	Answer: "The results of the operations, in their order.",
})

// Txn has the parameters of RunTxn.
type Txn struct {
	Checks []Operation `json:"checks" in:"body" schema:"Conditions" doc:"conditions: check (the default of op), holder or term"`
	Ops    []Operation `json:"ops" in:"body" doc:"executed if all checks hold"`
	Else   []Operation `json:"else" in:"body" doc:"executed otherwise; without it, a failed check fails the transaction"`
}

// Op returns the transaction as the state machine takes it.
func (t *Txn) Op() *op.Txn {
	convert := func(list []Operation) (ops []op.Op) {
		for _, o := range list {
			ops = append(ops, o.Op())
		}
		return ops
	}
	return &op.Txn{If: convert(t.Checks), Then: convert(t.Ops), Else: convert(t.Else)}
}

// TxnAnswer is the result of a transaction.
type TxnAnswer struct {
	Zxid    op.Zxid    `json:"zxid"`
	Branch  string     `json:"branch" enum:"ops,else"`
	Results []OpResult `json:"results"`
}

// OpResult is the result of one operation. Its fields depend on the operation.
type OpResult struct {
	Op   string `json:"op"`
	Path string `json:"path,omitempty"`
	NodeValue
	Exists   *bool     `json:"exists,omitempty"`
	Stat     *Stat     `json:"stat,omitempty"`
	Children []Child   `json:"children,omitempty"`
	Nodes    []Node    `json:"nodes,omitempty"`
	Next     string    `json:"next,omitempty" doc:"there are more nodes: send this as after"`
	ACL      ACL       `json:"acl,omitempty"`
	Deleted  *int64    `json:"deleted,omitempty" doc:"number of nodes"`
	Rank     *RankInfo `json:"rank,omitempty"`
}

// RankInfo is the position of a sequence node among its siblings.
type RankInfo struct {
	Position    int     `json:"position" doc:"number of nodes before it"`
	Exclusive   int     `json:"exclusive" doc:"how many of these are exclusive"`
	Len         int     `json:"len" doc:"number of all nodes"`
	Token       op.Zxid `json:"token" doc:"its czxid"`
	Predecessor string  `json:"predecessor" doc:"the node directly before it"`
	Writer      string  `json:"writer" doc:"the nearest exclusive node before it"`
	First       string  `json:"first"`
}
