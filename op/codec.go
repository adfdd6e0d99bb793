package op

import (
	"slices"
	"sync"
	"time"

	"github.com/coord-kv/coord/op/wire"
)

// FormatVersion is the newest version of the encoding of log entries. A member stops at an entry with a higher one, instead of
// skipping it.
const FormatVersion = 2

// plainFormat is the version of a batch without Earliest and Latest.
const plainFormat = 1

// decoder also remembers whether it is inside a transaction. Transactions can't nest, so hostile input can't cause deep
// recursion.
type decoder struct {
	wire.Reader
	inTxn bool
	auth  []Identity // of the previous request
}

func newDecoder(b []byte) *decoder { return &decoder{Reader: *wire.NewReader(b)} }

// Append appends the batch's encoding.
func (x *Batch) Append(b []byte) []byte {
	b = x.AppendHeader(b, len(x.Requests))
	for _, r := range x.Requests {
		b = r.Append(b)
	}
	return b
}

// AppendHeader appends the part of the batch that precedes n requests, so that the caller can append requests that are
// already encoded.
func (x *Batch) AppendHeader(b []byte, n int) []byte {
	format := x.format()
	b = wire.Uint(wire.Int(append(b, format), int64(x.Wall)), x.Age)
	if format != plainFormat {
		b = wire.Int(wire.Int(b, int64(x.Earliest)), int64(x.Latest-x.Wall)) // usually a byte each
	}
	return wire.Uint(b, uint64(n))
}

func (x *Batch) format() uint8 {
	if x.Earliest == 0 && x.Latest == 0 {
		return plainFormat
	}
	return FormatVersion
}

// DecodeBatch decodes a log entry. The batch aliases p. An error other than ErrFormat means that p is damaged.
func DecodeBatch(p []byte) (*Batch, error) {
	d := newDecoder(p)
	format := d.Byte()
	if d.Err() == nil && format != plainFormat && format != FormatVersion {
		return nil, &FormatError{Version: format}
	}
	x := reused[Batch](&batches)
	x.Wall, x.Age = Time(d.Int()), d.Uint()
	if format == FormatVersion {
		x.Earliest, x.Latest = Time(d.Int()), x.Wall+Time(d.Int())
		if x.format() != format {
			d.Fail("format %d without bounds of the time", format)
		}
	}
	x.resize(d.Count(minRequestBytes))
	for _, r := range x.Requests {
		r.decode(d)
	}
	return x, d.Done()
}

// FormatError reports a log entry written by a newer version of coord.
type FormatError struct{ Version uint8 }

func (e *FormatError) Error() string {
	return "the log entry was written by a newer version of coord, which this one can't read"
}

const minRequestBytes = 8

// Append appends the tag's encoding.
func (t Tag) Append(b []byte) []byte {
	return wire.Uint(wire.Uint(wire.Uint(b, t.Member), t.Boot), t.Call)
}

// Append appends the request's encoding: the tag, then the body.
func (x *Request) Append(b []byte) []byte { return x.AppendBody(x.Tag.Append(b)) }

// AppendBody appends the request without its tag, so that a caller can encode it before the tag is known.
func (x *Request) AppendBody(b []byte) []byte {
	b = wire.Uint(b, uint64(x.Session))
	b = wire.Uint(b, x.Seq)
	if x.Seq != 0 {
		b = wire.Uint(b, x.Epoch)
		b = wire.Uint(b, x.Ack)
	}
	parts := x.parts()
	b = append(b, parts)
	if parts&hasEpoch != 0 {
		b = wire.Uint(b, x.Epoch)
	}
	if parts&hasClaim != 0 {
		b = wire.Uint(b, x.Claim)
	}
	if x.Key != nil {
		b = wire.String(b, x.Key.Principal)
		b = wire.String(b, x.Key.Key)
		b = wire.Fixed(b, x.Key.Hash[:])
	}
	b = wire.Uint(b, uint64(len(x.Auth)))
	for _, id := range x.Auth {
		b = wire.String(wire.String(b, id.Scheme), id.ID)
	}
	return appendOp(b, x.Op)
}

// The optional parts of a request.
const (
	hasKey   = 1 << iota
	hasEpoch // without a sequence number
	hasClaim
)

func (x *Request) parts() (parts byte) {
	if x.Key != nil {
		parts |= hasKey
	}
	if x.Seq == 0 && x.Epoch != 0 {
		parts |= hasEpoch
	}
	if x.Claim != 0 {
		parts |= hasClaim
	}
	return parts
}

// DecodeRequest decodes the encoding that Append writes. The request aliases p.
func DecodeRequest(p []byte) (*Request, error) {
	d := newDecoder(p)
	x := new(Request)
	x.decode(d)
	return x, d.Done()
}

func (x *Request) decode(d *decoder) {
	x.Tag = Tag{d.Uint(), d.Uint(), d.Uint()}
	x.Session, x.Seq = SessionID(d.Uint()), d.Uint()
	if x.Seq != 0 {
		x.Epoch, x.Ack = d.Uint(), d.Uint()
	}
	parts := d.Byte()
	if parts&hasEpoch != 0 {
		x.Epoch = d.Uint()
	}
	if parts&hasClaim != 0 {
		x.Claim = d.Uint()
	}
	if parts&hasKey != 0 {
		x.Key = &Key{Principal: d.String(), Key: d.String()}
		d.Fixed(x.Key.Hash[:])
	}
	if parts != x.parts() {
		d.Fail("a request with the parts %d", parts)
	}
	x.Auth = d.identities()
	x.Op = decodeOp(d)
}

// identities decodes the identities of a caller. Consecutive requests often have the same caller, and then share a
// list.
func (d *decoder) identities() []Identity {
	n := d.Count(2)
	if n == 0 {
		return nil
	}
	list, shared := d.auth, true
	if len(list) != n {
		list, shared = make([]Identity, n), false
	}
	for i := range list {
		id := Identity{d.StringLike(list[i].Scheme), d.StringLike(list[i].ID)}
		if shared && id != list[i] {
			list, shared = slices.Clone(list), false
		}
		if !shared {
			list[i] = id
		}
	}
	d.auth = list
	return list
}

// AppendOp appends the operation's encoding, as in a request. The hash of an idempotency key is computed from it.
func AppendOp(b []byte, o Op) []byte { return appendOp(b, o) }

// DecodeOp decodes what AppendOp appended. The operation aliases the reader's buffer. After an error it isn't nil, but
// its content is undefined.
func DecodeOp(r *wire.Reader) Op { return decodeWith(r, decodeOp) }

// decodeWith calls a decoding function of this package with the content of r.
func decodeWith[V any](r *wire.Reader, decode func(*decoder) V) V {
	d := decoders.Get().(*decoder)
	d.Reader = *r
	v := decode(d)
	*r = d.Reader
	*d = decoder{}
	decoders.Put(d)
	return v
}

var decoders = sync.Pool{New: func() any { return new(decoder) }}

func appendOp(b []byte, o Op) []byte { return o.append(append(b, byte(o.Verb()))) }

func decodeOp(d *decoder) Op {
	v := Verb(d.Byte())
	o := newOp(v)
	switch {
	case o == nil:
		d.Fail("%w", Errorf(Unsupported, "unknown verb %d", v))
		return new(Check)
	case d.inTxn && !v.InTxn():
		d.Fail("%s inside a transaction", v)
		return new(Check)
	}
	o.decode(d)
	return o
}

func appendOps(b []byte, ops []Op) []byte {
	b = wire.Uint(b, uint64(len(ops)))
	for _, o := range ops {
		b = appendOp(b, o)
	}
	return b
}

func decodeOps(d *decoder) []Op {
	n := d.Count(2)
	if n == 0 {
		return nil
	}
	ops := make([]Op, n)
	for i := range ops {
		ops[i] = decodeOp(d)
	}
	return ops
}

func appendMillis(b []byte, t time.Duration) []byte { return wire.Int(b, t.Milliseconds()) }

func (d *decoder) millis() time.Duration {
	ms := d.Int()
	if t := time.Duration(ms) * time.Millisecond; t.Milliseconds() == ms {
		return t
	}
	d.Fail("a duration of %d ms", ms)
	return 0
}

func (d *decoder) small(limit uint8, what string) uint8 {
	v := d.Byte()
	if v >= limit {
		d.Fail("%s %d", what, v)
	}
	return v
}

func appendCond(b []byte, c Cond) []byte {
	b = wire.Int(b, int64(c.Version))
	b = wire.Uint(b, uint64(c.Mzxid))
	return wire.Bool(b, c.Absent)
}

func (d *decoder) cond() Cond { return Cond{d.Int32(), Zxid(d.Uint()), d.Bool()} }

// AppendACL appends the encoding of an ACL. It distinguishes nil from an empty list.
func AppendACL(b []byte, acl []ACL) []byte {
	if acl == nil {
		return wire.Uint(b, 0)
	}
	b = wire.Uint(b, uint64(len(acl))+1)
	for _, a := range acl {
		b = wire.String(wire.String(append(b, byte(a.Perms)), a.Scheme), a.ID)
	}
	return b
}

// DecodeACL decodes what AppendACL appended.
func DecodeACL(r *wire.Reader) []ACL {
	n := r.Uint()
	if n == 0 {
		return nil
	}
	n--
	if n > uint64(r.Len()/3) {
		r.Fail("an ACL of %d entries in %d bytes", n, r.Len())
		return nil
	}
	acl := make([]ACL, n)
	for i := range acl {
		acl[i] = ACL{Perm(r.Byte()), r.String(), r.String()}
	}
	return acl
}

func (x *Create) append(b []byte) []byte {
	b = wire.String(b, x.Path)
	b = wire.Bytes(b, x.Data)
	b = append(b, byte(x.Kind))
	b = wire.Bool(b, x.Sequence)
	b = appendMillis(b, x.TTL)
	b = AppendACL(b, x.ACL)
	b = wire.Bool(b, x.Parents)
	if x.Replace && x.Match {
		return append(b, 2)
	}
	return wire.Bool(b, x.Replace)
}

func (x *Create) decode(d *decoder) {
	x.Path = d.String()
	x.Data = d.Bytes()
	x.Kind = NodeKind(d.small(uint8(numNodeKinds), "node kind"))
	x.Sequence = d.Bool()
	x.TTL = d.millis()
	x.ACL = DecodeACL(&d.Reader)
	x.Parents = d.Bool()

	replace := d.small(3, "replace")
	x.Replace, x.Match = replace > 0, replace == 2
}

func (x *Set) append(b []byte) []byte {
	return appendCond(wire.Bytes(wire.String(b, x.Path), x.Data), x.If)
}
func (x *Set) decode(d *decoder) {
	x.Path = d.String()
	x.Data = d.Bytes()
	x.If = d.cond()
}

func (x *Delete) append(b []byte) []byte {
	return wire.Bool(appendCond(wire.String(b, x.Path), x.If), x.Recursive)
}
func (x *Delete) decode(d *decoder) {
	x.Path = d.String()
	x.If = d.cond()
	x.Recursive = d.Bool()
}

func (x *Check) append(b []byte) []byte { return appendCond(wire.String(b, x.Path), x.If) }
func (x *Check) decode(d *decoder)      { x.Path, x.If = d.String(), d.cond() }

func (x *SetACL) append(b []byte) []byte {
	return wire.Int(AppendACL(wire.String(b, x.Path), x.ACL), int64(x.Version))
}
func (x *SetACL) decode(d *decoder) {
	x.Path = d.String()
	x.ACL = DecodeACL(&d.Reader)
	x.Version = d.Int32()
}

func (x *SetQuota) append(b []byte) []byte {
	return AppendQuota(wire.String(b, x.Path), x.Quota)
}
func (x *SetQuota) decode(d *decoder) { x.Path, x.Quota = d.String(), DecodeQuota(&d.Reader) }

// AppendQuota appends the encoding of a quota.
func AppendQuota(b []byte, q Quota) []byte {
	for _, v := range [...]int64{q.SoftCount, q.HardCount, q.SoftBytes, q.HardBytes} {
		b = wire.Int(b, v)
	}
	return b
}

// DecodeQuota decodes what AppendQuota appended.
func DecodeQuota(r *wire.Reader) Quota { return Quota{r.Int(), r.Int(), r.Int(), r.Int()} }

func (x *RaiseSequence) append(b []byte) []byte { return wire.Uint(wire.String(b, x.Path), x.Next) }
func (x *RaiseSequence) decode(d *decoder)      { x.Path, x.Next = d.String(), d.Uint() }

func (x *AsZooKeeper) append(b []byte) []byte {
	return wire.Bool(wire.Bool(wire.String(b, x.Path), x.Kind), x.ACL)
}
func (x *AsZooKeeper) decode(d *decoder) {
	x.Path = d.String()
	x.Kind, x.ACL = d.Bool(), d.Bool()
}

func (x *Receive) append(b []byte) []byte {
	b = wire.Int(wire.String(b, x.Queue), x.Attempts)
	return wire.Bool(appendMillis(b, x.RetryDelay), x.NotLast)
}
func (x *Receive) decode(d *decoder) {
	x.Queue = d.String()
	x.Attempts = d.Int()
	x.RetryDelay = d.millis()
	x.NotLast = d.Bool()
}

func (x *Txn) append(b []byte) []byte {
	return appendOps(appendOps(appendOps(b, x.If), x.Then), x.Else)
}
func (x *Txn) decode(d *decoder) {
	d.inTxn = true
	x.If = decodeOps(d)
	x.Then = decodeOps(d)
	x.Else = decodeOps(d)
	d.inTxn = false
}

func (x *Get) append(b []byte) []byte    { return wire.String(b, x.Path) }
func (x *Get) decode(d *decoder)         { x.Path = d.String() }
func (x *Exists) append(b []byte) []byte { return wire.String(b, x.Path) }
func (x *Exists) decode(d *decoder)      { x.Path = d.String() }
func (x *GetACL) append(b []byte) []byte { return wire.String(b, x.Path) }
func (x *GetACL) decode(d *decoder)      { x.Path = d.String() }

func (x *Children) append(b []byte) []byte {
	b = wire.Int(wire.String(wire.String(b, x.Path), x.After), int64(x.Limit))
	return wire.Bool(wire.Bool(b, x.WithData), x.WithStat)
}
func (x *Children) decode(d *decoder) {
	x.Path = d.String()
	x.After = d.String()
	x.Limit = d.Int32()
	x.WithData = d.Bool()
	x.WithStat = d.Bool()
}

func (x *Subtree) append(b []byte) []byte {
	b = wire.String(wire.String(b, x.Path), x.After)
	return wire.Int(wire.Int(b, int64(x.Depth)), int64(x.Limit))
}
func (x *Subtree) decode(d *decoder) {
	x.Path = d.String()
	x.After = d.String()
	x.Depth = d.Int32()
	x.Limit = d.Int32()
}

func (x *Rank) append(b []byte) []byte { return wire.Int(wire.String(b, x.Path), int64(x.Of)) }
func (x *Rank) decode(d *decoder)      { x.Path, x.Of = d.String(), d.Int32() }

func (x *Holder) append(b []byte) []byte {
	b = wire.Uint(wire.String(b, x.Dir), uint64(x.Token))
	return wire.Int(wire.Bool(b, x.Rule.Shared), int64(x.Rule.Slots))
}
func (x *Holder) decode(d *decoder) {
	x.Dir = d.String()
	x.Token = Zxid(d.Uint())
	x.Rule = Rule{d.Bool(), d.Int32()}
}

func (x *Term) append(b []byte) []byte { return wire.Uint(wire.String(b, x.Dir), uint64(x.Token)) }
func (x *Term) decode(d *decoder)      { x.Dir, x.Token = d.String(), Zxid(d.Uint()) }

func (x *Lead) append(b []byte) []byte {
	return wire.Bytes(wire.String(wire.String(b, x.Dir), x.Node), x.Data)
}
func (x *Lead) decode(d *decoder) {
	x.Dir = d.String()
	x.Node = d.String()
	x.Data = d.Bytes()
}

func (x *OpenSession) append(b []byte) []byte {
	b = appendMillis(wire.Fixed(b, x.Secret[:]), x.Timeout)
	b = wire.String(wire.String(b, x.Name), x.Identity)
	return wire.Bytes(wire.Bool(wire.Fixed(b, x.Proof[:]), x.Lease), x.Metadata)
}
func (x *OpenSession) decode(d *decoder) {
	d.Fixed(x.Secret[:])
	x.Timeout = d.millis()
	x.Name = d.String()
	x.Identity = d.String()
	d.Fixed(x.Proof[:])
	x.Lease, x.Metadata = d.Bool(), d.Bytes()
}

func (x *Attach) append(b []byte) []byte {
	return wire.Uint(wire.Fixed(wire.Uint(b, uint64(x.Session)), x.Secret[:]), x.Nonce)
}
func (x *Attach) decode(d *decoder) {
	x.Session = SessionID(d.Uint())
	d.Fixed(x.Secret[:])
	x.Nonce = d.Uint()
}

func (x *SetTimeout) append(b []byte) []byte {
	return appendMillis(wire.Uint(b, uint64(x.Session)), x.Timeout)
}
func (x *SetTimeout) decode(d *decoder) { x.Session, x.Timeout = SessionID(d.Uint()), d.millis() }

func (x *CloseSession) append(b []byte) []byte {
	return wire.Bool(wire.Uint(b, uint64(x.Session)), x.Killed)
}
func (x *CloseSession) decode(d *decoder) { x.Session, x.Killed = SessionID(d.Uint()), d.Bool() }

func (x *Adopt) append(b []byte) []byte { return wire.String(b, x.Path) }
func (x *Adopt) decode(d *decoder)      { x.Path = d.String() }

func (*Withdraw) append(b []byte) []byte { return b }
func (*Withdraw) decode(*decoder)        {}

func (x *ClearHistory) append(b []byte) []byte { return wire.String(b, x.Path) }
func (x *ClearHistory) decode(d *decoder)      { x.Path = d.String() }

func (x *Expire) append(b []byte) []byte {
	b = wire.Uint(b, uint64(len(x.Sessions)))
	for _, e := range x.Sessions {
		b = e.append(b)
	}
	return b
}
func (x *Expire) decode(d *decoder) {
	x.Sessions = make([]Expiry, d.Count(3))
	for i := range x.Sessions {
		x.Sessions[i].decode(d)
	}
}

func (x *Expiry) append(b []byte) []byte {
	return appendMillis(wire.Uint(wire.Uint(b, uint64(x.Session)), x.Epoch), x.Timeout)
}
func (x *Expiry) decode(d *decoder) {
	x.Session = SessionID(d.Uint())
	x.Epoch = d.Uint()
	x.Timeout = d.millis()
}

func (x *SetDeadlines) append(b []byte) []byte {
	b = wire.Uint(b, uint64(len(x.Sessions)))
	for _, s := range x.Sessions {
		b = appendMillis(s.Expiry.append(b), s.Left)
	}
	return b
}
func (x *SetDeadlines) decode(d *decoder) {
	x.Sessions = make([]Deadline, d.Count(4))
	for i := range x.Sessions {
		x.Sessions[i].decode(d)
		x.Sessions[i].Left = d.millis()
	}
}

func (x *Reap) append(b []byte) []byte {
	b = wire.Uint(b, uint64(len(x.Paths)))
	for _, p := range x.Paths {
		b = wire.String(b, p)
	}
	return b
}
func (x *Reap) decode(d *decoder) {
	x.Paths = make([]string, d.Count(1))
	for i := range x.Paths {
		x.Paths[i] = d.String()
	}
}

func (x *SetLevel) append(b []byte) []byte { return wire.Uint(b, uint64(x.Level)) }
func (x *SetLevel) decode(d *decoder) {
	v := d.Uint()
	x.Level = uint32(v)
	if uint64(x.Level) != v {
		d.Fail("level %d", v)
	}
}

func (x *SetLimits) append(b []byte) []byte { return x.Limits.Append(b) }
func (x *SetLimits) decode(d *decoder)      { x.Limits.decode(d) }

// fields lists the limits in the order of their encoding. Durations are encoded as milliseconds.
func (x *Limits) fields() (counts []*int64, times []*time.Duration) {
	return []*int64{
		&x.DataBytes, &x.RequestBytes, &x.TxnOps, &x.ChangedNodes, &x.EventBytes, &x.ReadBytes, &x.Ephemerals,
		&x.Sessions, &x.SeqWindow, &x.SessionResults, &x.AllResults, &x.PrincipalKeys, &x.ACLEntries,
	}, []*time.Duration{
		&x.KeyWindow, &x.SessionMin, &x.SessionMax, &x.ContainerUnused,
	}
}

// Append appends the encoding of the limits.
func (x *Limits) Append(b []byte) []byte {
	counts, times := x.fields()
	for _, c := range counts {
		b = wire.Int(b, *c)
	}
	for _, t := range times {
		b = appendMillis(b, *t)
	}
	return b
}

// DecodeLimits decodes what Append appended.
func DecodeLimits(r *wire.Reader) Limits {
	d := decoder{Reader: *r}
	var x Limits
	x.decode(&d)
	*r = d.Reader
	return x
}

func (x *Limits) decode(d *decoder) {
	counts, times := x.fields()
	for _, c := range counts {
		*c = d.Int()
	}
	for _, t := range times {
		*t = d.millis()
	}
}
