package differential

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/op"
)

// request has the fields of all requests. Its opcode says which ones count.
type request struct {
	Op      jute.Opcode
	Path    string // or the scheme of an auth request
	Data    []byte
	ACL     []entry // nil is null
	Number  int32   // a version, the mode of a create or an addWatch, or a type of watches
	TTL     int64
	Watch   bool
	Ops     []request   // of a multi
	Watches [5][]string // of setWatches: data, exists, children, persistent, recursive
	Extra   []byte      // follows the record
}

// entry is an entry of an ACL. Unlike op.ACL, it can have any bits.
type entry struct {
	Perms      int32
	Scheme, ID string
}

// null stands for a string that is null.
const null = "(null)"

func appendString(b []byte, s string) []byte {
	if s == null {
		return jute.AppendBuffer(b, nil)
	}
	return jute.AppendString(b, s)
}

func appendACL(b []byte, list []entry) []byte {
	if list == nil {
		return jute.AppendInt(b, -1)
	}
	b = jute.AppendInt(b, len(list))
	for _, e := range list {
		b = appendString(appendString(jute.AppendInt(b, e.Perms), e.Scheme), e.ID)
	}
	return b
}

// appendTo appends the record. seen is the highest zxid that the client has seen.
func (r *request) appendTo(b []byte, seen op.Zxid) []byte {
	switch r.Op {
	case jute.OpCreate, jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL:
		b = jute.AppendInt(appendACL(jute.AppendBuffer(appendString(b, r.Path), r.Data), r.ACL), r.Number)
		if r.Op == jute.OpCreateTTL {
			b = jute.AppendLong(b, r.TTL)
		}
	case jute.OpDelete, jute.OpCheck, jute.OpAddWatch, jute.OpCheckWatches, jute.OpRemoveWatches:
		b = jute.AppendInt(appendString(b, r.Path), r.Number)
	case jute.OpExists, jute.OpGetData, jute.OpGetChildren, jute.OpGetChildren2:
		b = jute.AppendBool(appendString(b, r.Path), r.Watch)
	case jute.OpSetData:
		b = jute.AppendInt(jute.AppendBuffer(appendString(b, r.Path), r.Data), r.Number)
	case jute.OpSetACL:
		b = jute.AppendInt(appendACL(appendString(b, r.Path), r.ACL), r.Number)
	case jute.OpGetACL, jute.OpSync, jute.OpGetEphemerals, jute.OpGetAllChildrenNumber:
		b = appendString(b, r.Path)
	case jute.OpAuth:
		b = jute.AppendBuffer(appendString(jute.AppendInt(b, 0), r.Path), r.Data)
	case jute.OpReconfig:
		b = jute.AppendLong(appendString(appendString(appendString(b, null), "1"), null), int64(-1))
	case jute.OpMulti, jute.OpMultiRead:
		for _, each := range r.Ops {
			b = each.appendTo(jute.AppendInt(jute.AppendBool(jute.AppendInt(b, each.Op), false), -1), seen)
		}
		b = jute.AppendInt(jute.AppendBool(jute.AppendInt(b, -1), true), -1)
	case jute.OpSetWatches, jute.OpSetWatches2:
		b = jute.AppendLong(b, seen)
		for kind, paths := range r.Watches {
			if kind < 3 || r.Op == jute.OpSetWatches2 {
				b = jute.AppendStrings(b, paths)
			}
		}
	}
	return append(b, r.Extra...)
}

// xid returns the xid that clients use for the request, which is the nth of its batch.
func (r *request) xid(n int) int32 {
	switch r.Op {
	case jute.OpPing:
		return jute.XidPing
	case jute.OpAuth:
		return jute.XidAuth
	case jute.OpSetWatches, jute.OpSetWatches2:
		return jute.XidSetWatches
	}
	return int32(n + 1)
}

// reply has the fields of everything that a server sends.
type reply struct {
	Kind    string // the name of the opcode, or one of the constants below
	Xid     int32
	Zxid    op.Zxid
	Code    jute.Code
	Event   jute.EventType
	Path    string
	Data    []byte
	Null    bool // the data is
	ACL     []entry
	Names   []string
	Numbers []int32
	Session op.SessionID
	Stat    op.Stat
	Results []reply // of a multi
	Fault   string  // what is wrong with the frame, whatever the other server sends
}

const (
	handshake    = "handshake"
	notification = "notification"
	closed       = "end of the connection"
)

func decodeHandshake(frame []byte) (r reply, password []byte) {
	in := jute.NewReader(frame)
	r = reply{Kind: handshake, Numbers: []int32{in.Int(), in.Int()}, Session: op.SessionID(in.Long())} // version and timeout
	password = in.Buffer()
	r.Data = password
	if r.Session != 0 {
		r.Data = make([]byte, len(password))
	}
	if in.Len() > 0 {
		r.Names = []string{fmt.Sprint("read-only: ", in.Bool())}
	}
	r.end(in)
	return r, password
}

// decodeReply decodes a notification, the response to a ping, or the response to a request with opcode o.
func decodeReply(frame []byte, o jute.Opcode) reply {
	in := jute.NewReader(frame)
	r := reply{Kind: o.String(), Xid: in.Int(), Zxid: op.Zxid(in.Long()), Code: jute.Code(in.Int())}
	switch {
	case r.Xid == jute.XidNotification:
		r.Kind = notification
		r.Event = jute.EventType(in.Int())
		r.Numbers = []int32{in.Int()}
		r.Path = in.String()
	case r.Xid == jute.XidPing:
		r.Kind = jute.OpPing.String()
	case r.Code == jute.OK:
		r.decodeRecord(in, o)
	}
	r.end(in)
	return r
}

func (r *reply) end(in *jute.Reader) {
	if in.Err() != nil || in.Len() > 0 {
		r.Fault = fmt.Sprintf("error %v, %d bytes are left", in.Err(), in.Len())
	}
}

func (r *reply) decodeRecord(in *jute.Reader, o jute.Opcode) {
	switch o {
	case jute.OpCreate, jute.OpSync:
		r.Path = in.String()
	case jute.OpCreate2, jute.OpCreateContainer, jute.OpCreateTTL:
		r.Path, r.Stat = in.String(), in.Stat()
	case jute.OpExists, jute.OpSetData, jute.OpSetACL:
		r.Stat = in.Stat()
	case jute.OpGetData:
		r.Data, r.Stat = in.Buffer(), in.Stat()
		r.Null = r.Data == nil
	case jute.OpGetACL:
		for range in.Count(12) {
			r.ACL = append(r.ACL, entry{in.Int(), in.String(), in.String()})
		}
		r.Stat = in.Stat()
	case jute.OpGetChildren, jute.OpGetEphemerals:
		r.Names = in.Strings()
	case jute.OpGetChildren2:
		r.Names, r.Stat = in.Strings(), in.Stat()
	case jute.OpGetAllChildrenNumber, jute.OpAddWatch, jute.OpError:
		r.Numbers = []int32{in.Int()}
	case jute.OpWhoAmI:
		for range in.Count(8) {
			r.Names = append(r.Names, in.String()+":"+in.String())
		}
	case jute.OpMulti, jute.OpMultiRead:
		for done := false; !done && in.Err() == nil; {
			kind := jute.Opcode(in.Int())
			done = in.Bool()
			result := reply{Kind: kind.String(), Code: jute.Code(in.Int())}
			if !done {
				result.decodeRecord(in, kind)
			}
			r.Results = append(r.Results, result)
		}
	}
}

func (r request) String() string { return fields(r) }
func (r reply) String() string   { return fields(r) }

// fields describes the fields of a structure that aren't zero.
func fields(x any) string {
	var list []string
	for field, value := range reflect.ValueOf(x).Fields() {
		if value.IsZero() {
			continue
		}
		format := "%s=%+v"
		if field.Name == "Path" || field.Name == "Data" {
			format = "%s=%.60q"
		}
		list = append(list, fmt.Sprintf("%.1000s", fmt.Sprintf(format, field.Name, value)))
	}
	return "{" + strings.Join(list, " ") + "}"
}
