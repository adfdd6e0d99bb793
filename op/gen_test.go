package op

import (
	"cmp"
	"reflect"
	"time"

	"pgregory.net/rapid"
)

// Values are generated from the types by reflection, so these tests notice a new field without an encoding.

var ofType = map[reflect.Type]*rapid.Generator[any]{
	reflect.TypeFor[string]():        anyString.AsAny(),
	reflect.TypeFor[[]byte]():        rapid.OneOf(rapid.Just[[]byte](nil), rapid.SliceOfN(rapid.Byte(), 0, 20)).AsAny(),
	reflect.TypeFor[[]ACL]():         rapid.OneOf(rapid.Just[[]ACL](nil), rapid.SliceOfN(anyACL, 0, 3)).AsAny(),
	reflect.TypeFor[time.Duration](): anyDuration.AsAny(),
	reflect.TypeFor[NodeKind]():      rapid.ByteMax(byte(numNodeKinds) - 1).AsAny(),
	reflect.TypeFor[MemberRole]():    rapid.SampledFrom([]MemberRole{NoRole, Learner, Voter}).AsAny(),
	reflect.TypeFor[Code]():          rapid.ByteMax(byte(numCodes) - 1).AsAny(),
	reflect.TypeFor[Outcome]():       rapid.ByteMax(byte(Unknown)).AsAny(),
	reflect.TypeFor[[]Identity]():    orNil(rapid.SliceOfN(rapid.Make[Identity](), 1, 3)).AsAny(),
	reflect.TypeFor[[]Expiry]():      rapid.SliceOfN(anyExpiry, 0, 3).AsAny(),
	reflect.TypeFor[[]string]():      rapid.SliceOfN(anyString, 0, 3).AsAny(),
}

var ofKind = map[reflect.Kind]*rapid.Generator[any]{
	reflect.Bool:   rapid.Bool().AsAny(),
	reflect.String: rapid.String().AsAny(),
	reflect.Int:    rapid.Int().AsAny(),
	reflect.Int32:  rapid.Int32().AsAny(),
	reflect.Int64:  rapid.Int64().AsAny(),
	reflect.Uint8:  rapid.Uint8().AsAny(),
	reflect.Uint32: rapid.Uint32().AsAny(),
	reflect.Uint64: rapid.Uint64().AsAny(),
}

var (
	anyString   = rapid.OneOf(rapid.SampledFrom([]string{"", "/", "/a/b"}), rapid.String())
	anyACL      = rapid.Make[ACL]()
	anyDuration = rapid.Map(rapid.Int64Range(-1<<43, 1<<43), func(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond })
	anyExpiry   = rapid.Custom(func(t *rapid.T) Expiry {
		return Expiry{SessionID(rapid.Uint64().Draw(t, "id")), rapid.Uint64().Draw(t, "epoch"), anyDuration.Draw(t, "timeout")}
	})
	anyOp      = rapid.Custom(func(t *rapid.T) Op { return drawOp(t, Verbs()) })
	anyRequest = rapid.Custom(drawRequest)
	anyBatch   = rapid.Custom(func(t *rapid.T) *Batch {
		return &Batch{
			Time(rapid.Int64().Draw(t, "wall")), rapid.Uint64().Draw(t, "age"), rapid.SliceOfN(anyRequest, 0, 3).Draw(t, "requests"),
			Time(rapid.Int64().Draw(t, "earliest")), Time(rapid.Int64().Draw(t, "latest")),
		}
	})
	anyResult = rapid.Custom(func(t *rapid.T) *Result {
		x := drawResult(t)
		if rapid.Bool().Draw(t, "of a transaction") {
			x.Results = rapid.SliceOfN(rapid.Custom(drawResult), 0, 3).Draw(t, "results")
		}
		return &x
	})
)

func orNil[S ~[]E, E any](g *rapid.Generator[S]) *rapid.Generator[S] {
	return rapid.OneOf(rapid.Just[S](nil), g)
}

func drawOp(t *rapid.T, verbs []Verb) Op {
	x := newOp(rapid.SampledFrom(verbs).Draw(t, "verb"))
	if txn, ok := x.(*Txn); ok {
		inside := rapid.Custom(func(t *rapid.T) Op { return drawOp(t, innerVerbs()) })
		branch := orNil(rapid.SliceOfN(inside, 1, 3))
		*txn = Txn{branch.Draw(t, "if"), branch.Draw(t, "then"), branch.Draw(t, "else")}
		return txn
	}

	fill(t, reflect.ValueOf(x).Elem(), x.Verb().String())
	if c, ok := x.(*Create); ok {
		c.Match = c.Match && c.Replace
	}
	return x
}

func innerVerbs() (verbs []Verb) {
	for _, v := range Verbs() {
		if v.InTxn() {
			verbs = append(verbs, v)
		}
	}
	return verbs
}

func value[V any](t *rapid.T) (v V) {
	fill(t, reflect.ValueOf(&v).Elem(), reflect.TypeFor[V]().String())
	return v
}

// fill draws v. rapid.Make does the same, but Go would compile rapid's generators for each type.
func fill(t *rapid.T, v reflect.Value, label string) {
	if g := cmp.Or(ofType[v.Type()], ofKind[v.Kind()]); g != nil {
		v.Set(reflect.ValueOf(g.Draw(t, label)).Convert(v.Type()))
		return
	}

	switch v.Kind() {
	case reflect.Struct:
		for f, field := range v.Fields() {
			if f.IsExported() {
				fill(t, field, label+"."+f.Name)
			}
		}
	case reflect.Pointer:
		if rapid.Bool().Draw(t, label+" is set") {
			v.Set(reflect.New(v.Type().Elem()))
			fill(t, v.Elem(), label)
		}
	case reflect.Slice:
		n := rapid.IntRange(0, 20).Draw(t, "length of "+label)
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		fallthrough
	case reflect.Array:
		for i := range v.Len() {
			fill(t, v.Index(i), label)
		}
	default:
		t.Fatalf("no values for %s of type %s", label, v.Type())
	}
}

func drawRequest(t *rapid.T) *Request {
	x := &Request{
		Tag: value[Tag](t), Session: value[SessionID](t), Auth: value[[]Identity](t),
		Op: anyOp.Draw(t, "op"), Epoch: value[uint64](t), Claim: value[uint64](t),
	}
	if rapid.Bool().Draw(t, "sequenced") {
		x.Seq = rapid.Uint64Min(1).Draw(t, "seq")
		x.Epoch = value[uint64](t)
		x.Ack = value[uint64](t)
	}
	if rapid.Bool().Draw(t, "keyed") {
		key := value[Key](t)
		x.Key = &key
	}
	return x
}

// drawResult returns a result of anything but a transaction.
func drawResult(t *rapid.T) Result {
	x := Result{
		Zxid: value[Zxid](t), Path: anyString.Draw(t, "path"), Data: value[[]byte](t), More: value[bool](t),
		ACL: value[[]ACL](t), Count: value[int64](t), Else: value[bool](t),
		Nodes: orNil(rapid.SliceOfN(rapid.Custom(value[Node]), 1, 2)).Draw(t, "nodes"),
	}
	if value[bool](t) {
		x.Err = new(value[Error](t))
	}
	if value[bool](t) {
		x.Stat = new(value[Stat](t))
	}
	if value[bool](t) {
		x.Rank = new(value[RankInfo](t))
	}
	if value[bool](t) {
		x.Session = new(value[SessionInfo](t))
	}
	return x
}
