package appconfig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/coord-kv/coord/internal/recipe/attempt"
	"github.com/coord-kv/coord/internal/schema/recipenode"
	"github.com/coord-kv/coord/op"
)

// Change is a change of a configuration.
type Change struct {
	Values  map[string]*string // nil deletes the key
	Replace bool               // delete all keys that aren't in Values
	Author  string             // for people, up to 512 bytes
	Comment string             // for people, up to 512 bytes
	If      *op.Cond           // condition on the application's node; may be nil
	Exact   bool               // If also fails after a change without a commit; see Config.Tag
	Keys    []string           // of a rollback: restore only these keys; nil for all
	Fences  []op.Op            // checks that must hold

	rolledBack int64
	giveWay    units // in which old versions must make up for the change, because a quota has refused it
}

// units says in how many of a quota's two units, nodes and bytes, a commit must not grow. A refusal
// doesn't tell which one is short.
type units int

const (
	eitherUnit units = iota + 1
	bothUnits
)

// Committed is the result of a commit.
type Committed struct {
	Version
	Tag  op.Stat // see Config.Tag
	Zxid op.Zxid
}

// Commit applies a change as a new version, completely or not at all, and returns the version. A change without an
// effect creates no version; then Commit returns the current one. If Change.If doesn't hold, the error is a *Conflict.
// Other errors are bad_request, bad_path, too_large, denied and quota_exceeded.
func (s *Settings) Commit(ctx context.Context, app string, x Change) (Committed, error) {
	return s.commit(ctx, app, x, func(*current, *Change) error { return nil })
}

// commit is Commit. In each attempt, complete finishes the change for the current configuration.
func (s *Settings) commit(ctx context.Context, app string, x Change, complete func(*current, *Change) error) (Committed, error) {
	if err := cmp.Or(CheckApp(app), x.check()); err != nil {
		return Committed{}, err
	}
	dir := op.Join(Dir, app)
	var c *current
	plan := func() (_ []op.Op, err error) {
		if c, err = s.read(ctx, dir, op.ReadOptions{Level: op.Linearizable}); err != nil {
			return nil, err
		}
		if err := complete(c, &x); err != nil {
			return nil, err
		}
		ops, err := s.plan(ctx, dir, c, x)
		return slices.Concat(x.Fences, ops), err
	}

	res, err := attempt.Do(ctx, s.conn, plan)
	for x.giveWay < bothUnits && c != nil && errors.Is(err, &op.Error{Code: op.QuotaExceeded}) {
		refusal, _ := errors.AsType[*op.Error](err)
		x.giveWay++
		res, err = s.giveWay(ctx, refusal, c, plan)
	}
	if err != nil {
		return Committed{}, err
	}

	done := res.Results[len(res.Results)-1]
	tag := *done.Stat
	if c.changed <= res.Zxid { // otherwise this is a repetition, which has read a later state
		tag.Mzxid = max(tag.Mzxid, c.changed)
	}
	return Committed{versionOf(done.Data, done.Stat), tag, res.Zxid}, nil
}

// giveWay makes a further attempt of a commit that a quota has refused. Its plan deletes old
// versions in the same transaction, so a commit that fails again deletes nothing. c is what the
// refused attempt has read.
func (s *Settings) giveWay(ctx context.Context, refusal *op.Error, c *current, plan func() ([]op.Op, error)) (*op.Result, error) {
	switch repeats := attempt.Repeats(s.conn); {
	// The refusal is that of an earlier request with this key. Fetch the result of its next
	// attempt, if it has made one. A new attempt could overwrite later values.
	case repeats && refusal.Zxid <= c.Zxid:
		plan = func() ([]op.Op, error) { return nil, attempt.Refuse(refusal) }
	case c.Number < 2:
		return nil, refusal
	}

	res, err := attempt.Do(ctx, s.conn, plan)
	if errors.Is(err, &op.Error{Code: op.Denied}) { // the caller may not delete
		return nil, refusal
	}
	return res, err
}

func (x *Change) check() error {
	for _, note := range []string{x.Author, x.Comment} {
		if len(note) > maxNote || !utf8.ValidString(note) {
			return op.Errorf(op.BadRequest, "an author or comment must be UTF-8 text of at most %d bytes", maxNote)
		}
	}
	for key, value := range x.Values {
		if err := checkName(key); err != nil {
			return err
		}
		if value != nil && !utf8.ValidString(*value) {
			return op.Errorf(op.BadRequest, "the value of %s is not UTF-8 text", key)
		}
	}
	return nil
}

// Previous stands for the values before the last change, which may be direct writes.
const Previous = -1

// Rollback restores the values of an earlier version, which may be Previous, as a new version. It ignores Values and Replace of
// the change. The error is no_node if the version isn't stored. See also Commit.
func (s *Settings) Rollback(ctx context.Context, app string, number int64, x Change) (Committed, error) {
	return s.commit(ctx, app, x, func(c *current, x *Change) (err error) {
		var old Config
		if number == Previous {
			old, err = s.previous(ctx, app, c.Config, x.Keys)
		} else {
			old, err = s.At(ctx, app, number, op.ReadOptions{Level: op.Eventual, MinZxid: c.Zxid})
		}
		if errors.Is(err, &op.Error{Code: op.NoNode}) { // the first attempt of this request may have deleted it
			return attempt.Refuse(err)
		}
		if err != nil {
			return err
		}
		x.restore(old)
		return x.check()
	})
}

// previous returns the values before the last change of c. Unless keys names what to restore, it
// keeps the direct writes from before that change; no version has such values, so their number is 0.
func (s *Settings) previous(ctx context.Context, app string, c Config, keys []string) (Config, error) {
	pending, inherited, err := s.Direct(ctx, app, c)
	pending = slices.DeleteFunc(pending, func(d Difference) bool { return keys != nil && !slices.Contains(keys, d.Key) })
	switch {
	case err != nil:
		return Config{}, err
	case c.Number < 2:
		e := &op.Error{Code: op.NoNode, Outcome: op.Decided, Detail: app + " has no version before the current one"}
		if len(pending) > 0 {
			e.Detail += "; to undo the direct writes since, give the version 1"
		}
		return Config{}, e
	}

	o := op.ReadOptions{Level: op.Eventual, MinZxid: c.Zxid}
	old, err := s.At(ctx, app, c.Number-1, o)
	if err == nil && len(pending) > 0 {
		newest, err := s.At(ctx, app, c.Number, o)
		return newest, cmp.Or(err, mayUndo(pending, old, newest, keys))
	}
	if err != nil || keys != nil {
		return old, err
	}
	if inherited.Unnamed {
		return old, attempt.Refuse(op.Errorf(op.BadRequest,
			"the change of version %d can't be told from the direct writes before it; give the number of the version to restore", c.Number))
	}
	for _, key := range inherited.Keys {
		old.Number = 0
		delete(old.Values, key)
		if value, has := c.Values[key]; has {
			old.Values[key] = value
		}
	}
	return old, nil
}

// restore sets the values of the change to those of an earlier version.
func (x *Change) restore(old Config) {
	x.Values, x.Replace = make(map[string]*string, len(old.Values)), x.Keys == nil
	for key, value := range old.Values {
		if x.Replace || slices.Contains(x.Keys, key) {
			x.Values[key] = &value
		}
	}
	for _, key := range x.Keys {
		if _, had := old.Values[key]; !had {
			x.Values[key] = nil
		}
	}
	if x.Replace {
		x.rolledBack = old.Number
	}
}

// plan returns the operations that change the current configuration. The last one reads the application's node after the change.
func (s *Settings) plan(ctx context.Context, dir string, c *current, x Change) (_ []op.Op, err error) {
	if c.hidden != "" { // a rollback to a version without that value would delete it
		return nil, attempt.Refuse(&op.Error{
			Code: op.Denied, Outcome: op.Refused, Path: op.Join(dir, c.hidden),
			Detail: "a version stores all values, and the caller may not read " + c.hidden,
		})
	}
	p := &plan{dir: dir, now: c, values: maps.Clone(c.Values)}
	if err := c.meets(dir, x.If, x.Exact); err != nil {
		return nil, attempt.Refuse(err)
	}
	if no := cmp.Or(p.change(x), p.fits()); no != nil {
		return nil, attempt.Refuse(no)
	}
	version := &op.Get{Path: dir}
	if len(p.ops) == 0 && c.Number > 0 {
		return []op.Op{&op.Check{Path: dir, If: c.cond()}, version}, nil
	}
	if p.acl, err = s.aclOf(ctx, c, dir); err != nil {
		return nil, err
	}
	if p.kept, err = s.kept(ctx, dir, op.ReadOptions{Level: op.Eventual, MinZxid: c.Zxid}); err != nil {
		return nil, err
	}
	inherited, err := s.inherited(ctx, p)
	return append(p.all(x, inherited), version), err
}

// Meets returns a *Conflict if the configuration of app doesn't meet a Change.If.
func (c *Config) Meets(app string, cond *op.Cond) error {
	return c.meets(op.Join(Dir, app), cond, false)
}

// meets checks the caller's condition. The transaction has its own condition that the configuration hasn't changed in
// the meantime.
func (c *Config) meets(dir string, cond *op.Cond, exact bool) error {
	if cond == nil {
		return nil
	}
	exists := c.Node.Czxid != 0
	now := &c.Node
	if exact {
		now = c.Tag()
	}
	e := &op.Error{Outcome: op.Decided, Path: dir, Zxid: c.Zxid}
	switch {
	case cond.Absent && exists:
		e.Code, e.Stat = op.NodeExists, now
	case cond.Absent:
		return nil
	case !exists:
		e.Code = op.NoNode
	case cond.Version != op.AnyVersion && (cond.Version != now.Version || cond.Mzxid > now.Mzxid),
		cond.Mzxid != 0 && now.Mzxid > cond.Mzxid:
		e.Code, e.Stat = op.BadVersion, now
	default:
		return nil
	}
	if e.Stat != nil {
		e.Detail = fmt.Sprintf("%s is at version %d", op.Base(dir), c.Number)
	}
	if now.Mzxid > c.Node.Mzxid {
		e.Detail += ", and its nodes were changed directly since then"
	}
	return &Conflict{e, c.Number}
}

// Conflict is the error if the condition of a change doesn't hold. Its code is bad_version, node_exists or no_node.
type Conflict struct {
	Err    *op.Error
	Number int64 // of the latest version; 0 if there is none
}

// Error returns the text of Err.
func (e *Conflict) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *Conflict) Unwrap() error { return e.Err }

// aclOf returns the ACL for new nodes of the application. It is that of the application's node, or nil for the open
// one.
func (s *Settings) aclOf(ctx context.Context, c *current, dir string) ([]op.ACL, error) {
	if c.Node.Czxid == 0 {
		return nil, nil
	}
	res, err := s.conn.Read(ctx, &op.GetACL{Path: dir}, op.ReadOptions{Level: op.Eventual, MinZxid: c.Zxid})
	switch {
	case errors.Is(err, &op.Error{Code: op.NoNode}):
		return nil, nil // the application was deleted; the transaction will detect that
	case err != nil:
		return nil, err
	case slices.Equal(res.ACL, op.OpenACL), recipenode.ACLCovers(res):
		return nil, nil
	}
	masked := func(a op.ACL) bool { return a.Scheme == "digest" && strings.HasSuffix(a.ID, ":x") }
	if slices.ContainsFunc(res.ACL, masked) {
		return nil, attempt.Refuse(&op.Error{
			Code: op.Denied, Outcome: op.Refused, Path: dir,
			Detail: "a commit copies the access control list to new nodes from " + dir +
				", and reading it needs the admin permission",
		})
	}
	return res.ACL, nil
}

// plan has the parts of a commit.
type plan struct {
	dir          string
	now          *current
	values       map[string]string // after the commit
	set, deleted int
	ops          []op.Op
	acl          []op.ACL
	kept         []keptVersion
}

// change plans the operations on the keys, in order.
func (p *plan) change(x Change) *op.Error {
	want := make(map[string]*string, len(x.Values))
	maps.Copy(want, x.Values)
	if x.Replace {
		for key := range p.now.Values {
			if _, given := want[key]; !given {
				want[key] = nil
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(want)) {
		if _, leftOut := slices.BinarySearch(p.now.LeftOut, key); leftOut && want[key] != nil {
			return &op.Error{
				Code: op.NodeExists, Outcome: op.Refused, Path: op.Join(p.dir, key),
				Detail: fmt.Sprintf("%s exists, but isn't a value: it isn't text, or has children. Delete that node first, or write text to it",
					op.Join(p.dir, key)),
			}
		}
		p.put(key, want[key])
	}
	return nil
}

func (p *plan) put(key string, value *string) {
	old, exists := p.now.Values[key]
	path := op.Join(p.dir, key)
	switch {
	case value == nil && exists:
		p.deleted++
		p.ops = append(p.ops, &op.Delete{Path: path, If: p.now.keys[key]})
		delete(p.values, key)
	case value == nil, exists && old == *value:
	case exists:
		p.set++
		p.ops = append(p.ops, &op.Set{Path: path, Data: []byte(*value), If: p.now.keys[key]})
		p.values[key] = *value
	default:
		p.set++
		p.ops = append(p.ops, &op.Create{Path: path, Data: []byte(*value)})
		p.values[key] = *value
	}
}

func (p *plan) fits() *op.Error {
	if n := len(p.values); n > MaxKeys {
		detail := fmt.Sprintf("the application would have %d keys, and the limit is %d; "+
			"delete some, use a second application, or store a whole file as the value of one key", n, MaxKeys)
		return &op.Error{Code: op.TooLarge, Path: p.dir, Limit: MaxKeys, Have: int64(n), Detail: detail}
	}
	n := 0
	for key, value := range p.values {
		n += len(key) + len(value)
	}
	if n > MaxBytes {
		detail := fmt.Sprintf("the keys and values of the application would have %d bytes, and the limit is %d; store large values elsewhere", n, MaxBytes)
		return &op.Error{Code: op.TooLarge, Path: p.dir, Limit: MaxBytes, Have: int64(n), Detail: detail}
	}
	if n := len(marshal(p.values)); n > maxEncoded {
		return &op.Error{
			Code: op.TooLarge, Path: p.dir, Limit: maxEncoded, Have: int64(n),
			Detail: "the values are too large for the history, where each control character takes six bytes",
		}
	}
	return nil
}

// all returns all operations of the commit. Deletions come first, so that their space counts as free for the quota.
func (p *plan) all(x Change, inherited Inherited) []op.Op {
	values := marshal(p.values)
	rec := record{
		Version: p.number(), Author: x.Author, Comment: x.Comment, Set: p.set, Deleted: p.deleted,
		RolledBack: x.rolledBack, Bytes: int64(len(values)),
	}
	inHistory := marshal(struct { // undo and import accept no further field in the application's node
		record
		Inherited
	}{rec, inherited})

	app := marshal(rec)
	growth := p.growth(len(app) + len(inHistory) + len(values))
	ops := append(p.forget(rec.Bytes, growth, x.giveWay), p.app(app))
	if !p.now.has {
		// Recognised by treefile/recognise.go.
		ops = append(ops, &op.Create{Path: historyOf(p.dir)})
	}
	ops = append(ops, p.ops...)
	path := versionPath(p.dir, rec.Version)
	ops = append(ops, &op.Create{Path: path, Data: inHistory}, &op.Create{Path: op.Join(path, valuesName), Data: values})
	p.guard(ops)
	return ops
}

// number returns the number of the new version.
func (p *plan) number() int64 {
	if n := len(p.kept); n > 0 { // a user may have overwritten the data of the application's node
		return max(p.now.Number, p.kept[n-1].Number) + 1
	}
	return p.now.Number + 1
}

// app writes the application's node, which every commit changes.
func (p *plan) app(data []byte) op.Op {
	if p.now.Node.Czxid == 0 {
		// Recognised by treefile/recognise.go.
		return &op.Create{Path: p.dir, Data: data, Parents: true}
	}
	return &op.Set{Path: p.dir, Data: data, If: p.now.cond()}
}

// cond returns the condition that nobody has committed a change in the meantime.
func (c *current) cond() op.Cond { return op.Cond{Version: c.Node.Version, Mzxid: c.Node.Mzxid} }

// amount is the size of nodes as a quota counts it.
type amount struct{ nodes, bytes int64 }

// needs reports whether more must be deleted to make up for this growth in these units.
func (a amount) needs(u units) bool {
	if u == eitherUnit {
		return a.nodes > 0 && a.bytes > 0
	}
	return u == bothUnits && (a.nodes > 0 || a.bytes > 0)
}

// versionNodes is the number of nodes of a version in the history.
const versionNodes = 2

// growth returns what the commit adds, if its records have that many bytes. No quota refuses a
// transaction that frees as much. The refusal can't tell how much less would do: it has the numbers
// of only one operation, and none if the caller may not read the quota.
func (p *plan) growth(records int) amount {
	size := func(values map[string]string) (bytes int) {
		for _, value := range values {
			bytes += len(value)
		}
		return bytes
	}
	return amount{
		nodes: int64(versionNodes + len(p.values) - len(p.now.Values)),
		bytes: int64(records + size(p.values) - size(p.now.Values) - int(p.now.Node.DataLength)),
	}
}

// forget deletes the oldest versions, so that a new one with this size fits into the limits. It
// also deletes as many as make up for the growth in these units, except the newest, which a
// rollback needs.
func (p *plan) forget(bytes int64, growth amount, giveWay units) []op.Op {
	count := len(p.kept) + 1
	for _, k := range p.kept {
		bytes += k.bytes
	}

	var ops []op.Op
	for i, k := range p.kept {
		givesWay := growth.needs(giveWay) && i < len(p.kept)-1
		if count <= KeptCount && bytes <= KeptBytes && !givesWay {
			break
		}
		ops = append(ops, &op.Delete{Path: k.path, If: op.Always, Recursive: true})
		count--
		bytes -= k.bytes
		growth = amount{growth.nodes - versionNodes, growth.bytes - k.bytes - k.recordBytes}
	}
	return ops
}

// guard sets the application's ACL on all new nodes.
func (p *plan) guard(ops []op.Op) {
	for _, o := range ops {
		if create, ok := o.(*op.Create); ok {
			create.ACL = p.acl
		}
	}
}
