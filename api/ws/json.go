package ws

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"io"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/internal/protocol/opjson"
	"github.com/coord-kv/coord/op"
)

// jsonCodec encodes each message as one JSON object. Each connection has its own, because it generates a session secret
// if the client doesn't send one, and returns it in the welcome.
type jsonCodec struct {
	messages map[string]Message // requests of recipes, by name
	secret   string
}

func (*jsonCodec) messageType() int { return websocket.TextMessage }

func (*jsonCodec) message(b []byte) (message, rest []byte) {
	message, rest, _ = bytes.Cut(b, []byte{'\n'})
	return message, rest
}

func (c *jsonCodec) next(in *decoding) (any, error) {
	if in.begun {
		return nil, io.EOF
	}
	in.begun = true
	return c.request(in.message)
}

// request decodes one request. An invalid field is an error of the request. A message without a valid id ends the
// connection, because it can't be answered.
func (c *jsonCodec) request(message []byte) (any, error) {
	if err := bind.CheckJSON(message); err != nil {
		return nil, err
	}
	o := bind.NewObject()
	if !o.Open(message) {
		return nil, op.Errorf(op.BadRequest, "a message must be a JSON object")
	}
	if err := o.Faults.Err(); err != nil { // a field is given twice; that may be the id
		return nil, err
	}
	id := uint64(o.Number("id", 1, 1<<53-1, 0))
	if id == 0 {
		return nil, op.Errorf(op.BadRequest, "a message must have an id, a whole number from 1 to 2^53-1")
	}
	verb := o.Require("op")
	var f any
	if read := c.messages[verb]; read != nil {
		k := read(o)
		k.id, f = id, k
	} else {
		f = c.frame(id, verb, o)
	}
	if f == nil {
		return nil, &refusal{id: id, err: op.Errorf(op.Unsupported, "unknown operation %.64q; see %s", verb, manual.Ref("docs/reference/websocket.md"))}
	}
	if err := o.Finish(); err != nil {
		return nil, &refusal{id: id, op: verb, err: err}
	}
	return f, nil
}

// frame decodes the request with this name. It returns nil if there is no such request.
func (c *jsonCodec) frame(id uint64, verb string, o *bind.Object) any {
	switch verb {
	case "hello":
		return c.readHello(id, o)
	case "ping":
		return &frame.Ping{ID: id}
	case "bye":
		return &frame.Bye{ID: id}
	case "watch":
		return readWatch(id, o)
	case "await":
		return readAwait(id, o)
	case "unwatch":
		return &frame.Unwatch{ID: id, Watch: uint64(o.Number("watch", 1, 1<<53-1, 0))}
	}
	x := readOp(verb, o)
	switch {
	case x == nil:
		return nil
	case x.Verb().Reads():
		return &frame.Read{ID: id, Options: o.ReadOptions(), Op: x}
	case !o.Has("seq"):
		o.RefuseEmptyGuard("key")
	}
	return &frame.Write{
		ID: id, Seq: uint64(o.Number("seq", 1, 1<<53-1, 0)), Ack: uint64(o.Number("ack", 0, 1<<53-1, 0)), Key: o.Text("key"),
		Op: x,
	}
}

func readOp(verb string, o *bind.Object) op.Op {
	switch verb {
	case "list":
		verb = "children"
	case "txn":
		return o.Txn()
	case "set_timeout":
		ttl := o.Duration("ttl")
		if ttl == 0 {
			o.Fault("ttl", "is required")
		}
		return &op.SetTimeout{Timeout: ttl}
	}
	if bind.IsOperation(verb) {
		return o.Operation(verb).Op()
	}
	return nil
}

func (c *jsonCodec) readHello(id uint64, o *bind.Object) frame.Frame {
	f := &frame.Hello{ID: id, Client: o.Text("client"), Credentials: o.Text("credentials")}
	nonce := uint64(o.Number("nonce", 1, 1<<53-1, 0))
	raw := o.Take("session")
	if raw == nil {
		return f
	}
	o.Nested("session", raw, func(s *bind.Object) {
		if s.Has("resume") {
			f.Resume = &frame.Resume{Session: s.Session("resume"), Secret: s.SecretBytes("secret"), Nonce: cmp.Or(nonce, newNonce())}
			return
		}
		f.Open = &frame.Open{
			Secret: s.SecretBytes("secret"), TTL: s.Duration("ttl"), Name: s.Text("name"), Identity: s.Text("identity"),
			ProofSecret: s.SecretBytes("previous_secret"), Metadata: s.Value("metadata"),
		}
		if f.Open.Secret == nil {
			f.Open.Secret = make([]byte, bind.SecretBytes)
			rand.Read(f.Open.Secret)
			c.secret = base64.RawURLEncoding.EncodeToString(f.Open.Secret)
		}
	})
	return f
}

// newNonce returns a nonce for a client that doesn't send one, so that each hello makes a new attachment.
func newNonce() uint64 {
	var b [8]byte
	rand.Read(b[:])
	return max(binary.LittleEndian.Uint64(b[:]), 1)
}

func readWatch(id uint64, o *bind.Object) frame.Frame {
	f := &frame.Watch{ID: id, Path: o.Path("path"), Scope: o.Scope(), Types: o.Types("types")}
	hasSince, initial := o.Has("since"), o.Flag("initial")
	f.Since, f.Options = o.Zxid("since"), o.ReadOptions()
	f.Data = !o.Has("data")
	f.Data = o.Flag("data") || f.Data
	switch {
	case hasSince && initial:
		o.Fault("initial", "begins with the state as it is, and since with a zxid; only one can be given")
	case hasSince:
		f.Start = frame.FromSince
	case initial:
		f.Start = frame.FromInitial
	}
	return f
}

func readAwait(id uint64, o *bind.Object) frame.Frame {
	f := &frame.Await{ID: id, Path: o.Path("path"), Scope: o.Scope(), Types: o.Types("types")}
	if !o.Has("since") {
		o.Fault("since", "is required: the zxid of a response, after which to wait for a change")
	}
	f.Since = o.Zxid("since")
	raw := o.Take("read")
	if raw == nil {
		o.Fault("read", "is required: what to answer then, such as {\"op\":\"get\",\"path\":\"/a\"}")
		return f
	}
	o.Nested("read", raw, func(in *bind.Object) {
		f.Op = readOp(in.Require("op"), in)
		if f.Op == nil || !f.Op.Verb().Reads() {
			in.Fault("op", "must be a read, such as get, exists, list, subtree or rank")
			clear(in.Fields)
		}
	})
	return f
}

func appendRequestID(b []byte, id uint64) []byte {
	return opjson.AppendInt(append(b, '{'), "id", int64(id))
}

func (*jsonCodec) appendFailed(b []byte, id uint64, err error) []byte {
	b = append(b, '{')
	if id != 0 {
		b = append(opjson.AppendInt(b, "id", int64(id)), ',')
	}
	return append(appendProblem(b, "error", err), '}', '\n')
}

// trimmed appends a value as JSON, without the closing brace.
func trimmed(b []byte, form any) []byte {
	return append(b, bytes.TrimRight(opjson.Marshal(form), "\n")...)
}

// appendProblem appends err as a problem document, in the member with this name.
func appendProblem(b []byte, name string, err error) []byte {
	b = append(append(append(b, '"'), name...), `":`...)
	return append(b, bytes.TrimRight(opjson.Marshal(problem.New(err, false)), "\n")...)
}

func (c *jsonCodec) appendReply(b []byte, o op.Op, r *frame.Reply) []byte {
	if r.Result.Err != nil {
		return c.appendFailed(b, r.ID, problem.Located(r.Result, o, 0))
	}
	b = appendRequestID(b, r.ID)
	if r.Info.Zxid != 0 {
		b = opjson.AppendZxid(append(b, ','), "zxid", r.Info.Zxid)
	}
	if o != nil && o.Verb().Reads() {
		b = opjson.AppendString(append(b, `,"consistency":`...), r.Info.Level.String())
		if r.Info.Staleness >= 0 {
			b = append(append(b, `,"staleness":`...), opjson.Seconds(r.Info.Staleness)...)
		}
	}
	b = appendOK(append(b, `,"ok":{`...), o, r.Result)
	return append(b, '}', '}', '\n')
}

// appendOK appends the result of a successful operation.
func appendOK(b []byte, o op.Op, r *op.Result) []byte {
	switch x := o.(type) {
	case nil:
		return b
	case *op.Txn:
		ops, branch := x.Then, "ops"
		if r.Else {
			ops, branch = x.Else, "else"
		}
		b = opjson.AppendString(append(b, `"branch":`...), branch)
		return opjson.AppendResults(append(b, `,"results":`...), ops, r.Results)
	case *op.SetTimeout:
		b = opjson.AppendString(append(b, `"ttl":`...), spec.Duration(time.Duration(r.Session.Timeout)*time.Millisecond).String())
		return b
	}
	b = opjson.AppendString(append(b, `"op":`...), o.Verb().String())
	return opjson.AppendMembers(b, o, r)
}

func (c *jsonCodec) append(b []byte, f frame.Frame) []byte {
	switch f := f.(type) {
	case *frame.Welcome:
		b = c.appendWelcome(b, f)
	case *frame.Watching:
		b = appendRequestID(b, f.Watch)
		b = opjson.AppendInt(append(b, `,"ok":{`...), "watch", int64(f.Watch))
		b = append(opjson.AppendZxid(append(b, ','), "pos", f.Pos), '}', '}')
	case *frame.Initial:
		b = opjson.AppendZxid(append(appendWatch(b, f.Watch), ','), "pos", f.Pos)
		b = opjson.AppendNodes(append(b, `,"initial":`...), f.Nodes)
		b = append(opjson.AppendBool(append(b, ','), "more", f.More), '}')
	case *frame.Events:
		b = appendChanges(b, f)
	case *frame.Bookmark:
		b = append(opjson.AppendZxid(append(appendWatch(b, f.Watch), ','), "bookmark", f.Pos), '}')
	case *frame.Ended:
		b = appendProblem(append(appendWatch(b, f.Watch), ','), "ended", f.Err)
		b = append(opjson.AppendZxid(append(b, ','), "pos", f.Pos), '}')
	case *frame.Pong:
		b = append(appendRequestID(b, f.ID), `,"ok":{`...)
		if f.TTL != 0 {
			b = opjson.AppendString(append(b, `"ttl":`...), f.TTL.String())
		}
		b = append(b, '}', '}')
	case *frame.SessionEnded:
		b = opjson.AppendString(append(b, `{"session":{"id":`...), f.Session.String())
		b = opjson.AppendString(append(b, `,"state":`...), sessionState(f.Err.Code))
		b = append(b, '}', '}')
	case *frame.Goaway:
		b = append(b, `{"goaway":`...)
		b = append(bytes.TrimRight(append(b, opjson.Marshal(goawayForm{f.Reason, f.Endpoints})...), "\n"), '}')
	}
	return append(b, '\n')
}

// sessionState returns the state of a session that no longer belongs to this connection.
func sessionState(why op.Code) string {
	if why == op.SessionExpired {
		return "expired"
	}
	return why.String()
}

func appendWatch(b []byte, id uint64) []byte {
	return opjson.AppendInt(append(b, '{'), "watch", int64(id))
}

func appendChanges(b []byte, f *frame.Events) []byte {
	b = opjson.AppendZxid(append(appendWatch(b, f.Watch), ','), "pos", f.Pos)
	b = append(b, `,"events":[`...)
	for i := range f.Events {
		if i > 0 {
			b = append(b, ',')
		}
		e := &f.Events[i]
		b = opjson.AppendEvent(b, &e.Event, e.Data, e.HasData)
	}
	return append(b, ']', '}')
}

type goawayForm struct {
	Reason    string   `json:"reason"`
	Endpoints []string `json:"endpoints,omitempty"`
}

type welcomeForm struct {
	Session   op.SessionID   `json:"session,omitempty"`
	Secret    string         `json:"secret,omitempty"`
	Epoch     uint64         `json:"epoch,omitempty"`
	NextSeq   uint64         `json:"next_seq,omitempty"`
	TTL       *spec.Duration `json:"ttl,omitempty"`
	Member    string         `json:"member"`
	Cluster   string         `json:"cluster"`
	Oldest    op.Zxid        `json:"oldest"`
	KeyWindow spec.Duration  `json:"key_window"`
	Limits    limitsForm     `json:"limits"`
	Endpoints []string       `json:"endpoints,omitempty"`
}

type limitsForm struct {
	MessageBytes uint64 `json:"message_bytes"`
	Requests     uint64 `json:"requests"`
	Watches      uint64 `json:"watches"`
	Contests     uint64 `json:"contests"`
}

func (c *jsonCodec) appendWelcome(b []byte, f *frame.Welcome) []byte {
	w := welcomeForm{
		Session: f.Session, Secret: c.secret, Epoch: f.Epoch, NextSeq: f.NextSeq, Member: f.Member, Cluster: handler.HexID("c", f.Cluster),
		Oldest: f.Oldest, KeyWindow: spec.Duration(f.KeyWindow), Limits: limitsForm{f.Message, f.Requests, f.Watches, maxRecipeRequests},
		Endpoints: f.Endpoints,
	}
	if f.Session != 0 {
		w.TTL = (*spec.Duration)(&f.TTL)
	}
	b = opjson.AppendZxid(append(appendRequestID(b, f.ID), ','), "zxid", f.Zxid)
	return append(bytes.TrimRight(append(append(b, `,"ok":`...), opjson.Marshal(w)...), "\n"), '}')
}
