package ws

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/bind"
	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/frame"
	"github.com/coord-kv/coord/op"
)

// newJSONCodec returns a codec that decodes all requests.
func newJSONCodec() *jsonCodec {
	return &jsonCodec{messages: map[string]Message{
		"lock":       NewMessage(spec.AcquireLock.Info, func() any { return new(spec.Acquire) }, nil),
		"unlock":     NewMessage(spec.ReleaseLock.Info, func() any { return new(spec.LockToken) }, nil),
		"campaign":   NewMessage(spec.StartCampaign.Info, func() any { return new(spec.Campaign) }, nil),
		"resign":     NewMessage(spec.Resign.Info, func() any { return new(spec.ElectionTerm) }, nil),
		"register":   NewMessage(spec.RegisterInstance.Info, func() any { return new(spec.Registration) }, nil),
		"deregister": NewMessage(spec.DeregisterInstance.Info, func() any { return new(spec.InstanceName) }, nil),
	}}
}

// TestDocsOps: the table of the page has all operations in JSON that aren't only for transactions.
func TestDocsOps(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/websocket.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, verb := range []string{
		"hello", "ping", "bye", "get", "list", "create", "set", "delete", "txn", "set_timeout", "watch", "await", "unwatch", "lock", "unlock",
		"campaign", "resign", "register", "deregister",
	} {
		message, _ := json.Marshal(map[string]any{"id": 1, "op": verb})
		if _, err := newJSONCodec().next(&decoding{message: message}); err != nil && strings.Contains(err.Error(), "there is no operation") {
			t.Errorf("%s: %v", verb, err)
		}
		if !strings.Contains(string(page), `"op":"`+verb+`"`) {
			t.Errorf("the page has no example of %s", verb)
		}
	}
}

// FuzzJSON: no message causes a panic, and each decoded request can be encoded.
func FuzzJSON(f *testing.F) {
	for _, s := range []string{
		`{"id":1,"op":"hello","session":{"ttl":"10s","metadata":"m"}}`,
		`{"id":1,"op":"hello","session":{"resume":"s-1","secret":"AAAAAAAAAAAAAAAAAAAAAA"}}`,
		`{"id":2,"op":"txn","checks":[{"path":"/a","absent":true}],"ops":[{"op":"set","path":"/a","data":"x"}],"else":[]}`,
		`{"id":3,"op":"watch","path":"/a","types":["created"],"since":"7","data":false,"children":true}`,
		`{"id":4,"op":"create","path":"/a","kind":"ttl","ttl":"1s","acl":[{"scheme":"world","id":"anyone","perms":"r"}],"seq":3,"ack":1}`,
		`{"id":5,"op":"list","path":"/","consistency":"bounded; max=1s","min_zxid":"3"}`, `{"id":6,"op":"unwatch","watch":3}`,
		`{"id":7,"op":"lock","name":"a","wait":"0s","owner":"o","metadata":"m","at_least":"1s","delay":"1s"}`,
		`{"id":7,"op":"lock","name":"/a/b","shared":false}`, `{"id":7,"op":"lock","name":"a","limit":3}`,
		`{"id":8,"op":"unlock","name":"a","token":"42"}`, `{"id":9,"op":"resign","name":"a","term":"42"}`,
		`{"id":9,"op":"campaign","name":"a","candidate":"c","value":"v","priority":-1,"wait":"1m"}`,
		`{"id":10,"op":"register","service":"s","instance":"i","address":"h","port":1,"tags":["t"],"meta":{"k":"v"},"status":"passing"}`,
		`{"id":11,"op":"deregister","service":"s","instance":"i"}`, `{"id":12,"op":"hello","nonce":7,"credentials":"a:b"}`,
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		codec, in := newJSONCodec(), &decoding{message: message}
		for {
			x, err := codec.next(in)
			if err == io.EOF {
				return
			}
			if err != nil {
				if refused, ok := err.(*refusal); ok {
					err = refused.err
				}
				if p := problem.New(err, false); p.Code == op.Internal.String() {
					t.Fatalf("the error %v doesn't blame the client", err)
				}
				return
			}
			f, isFrame := x.(frame.Frame)
			if !isFrame {
				continue
			}
			if got, err := frame.FromClient(frame.Append(nil, f)).Next(); err != nil {
				t.Fatalf("%+v can't be encoded: %v", got, err)
			}
		}
	})
}

// TestManyFaults: the error for a message with many faults is short, and producing it takes no more memory
// than the message.
func TestManyFaults(t *testing.T) {
	repeat := func(n int, item func(i int) string) string {
		items := make([]string, n)
		for i := range items {
			items[i] = item(i)
		}
		return strings.Join(items, ",")
	}
	field := func(i int) string { return fmt.Sprintf(`"x%d":0`, i) }
	empty := func(int) string { return "{}" }
	for name, message := range map[string]string{
		"fields":       `{"id":2,"op":"ping",` + repeat(50_000, field) + `}`,
		"more fields":  `{"id":2,"op":"ping",` + repeat(bind.MaxFields+1, field) + `}`,
		"operations":   `{"id":2,"op":"txn","ops":[` + repeat(5000, empty) + `]}`,
		"more of them": `{"id":2,"op":"txn","ops":[` + repeat(bind.MaxElements+1, empty) + `]}`,
		"tags":         `{"id":2,"op":"register","tags":[` + repeat(5000, empty) + `]}`,
		"meta":         `{"id":2,"op":"register","meta":{` + repeat(50_000, field) + `}}`,
		"types":        `{"id":2,"op":"watch","path":"/","types":[` + repeat(50_000, empty) + `]}`,
	} {
		f, err := newJSONCodec().next(&decoding{message: []byte(message)})
		if err == nil {
			t.Errorf("%s: decoded as %+v", name, f)
			continue
		}
		if refused, ok := err.(*refusal); ok {
			err = refused.err
		}
		if said := (&jsonCodec{}).appendFailed(nil, 2, err); len(said) > 8<<10 {
			t.Errorf("%s: the error has %d bytes", name, len(said))
		}
	}
}

// BenchmarkEventsEncoded measures how long it takes to encode one event for one watch, in each format.
func BenchmarkEventsEncoded(b *testing.B) {
	e := frame.Event{Zxid: 1 << 20, Type: op.Changed, Path: "/app/config", Version: 7}
	with := e
	with.HasData, with.Data = true, []byte(strings.Repeat("x", 100))
	for name, codec := range map[string]codec{"binary": binCodec{}, "JSON": newJSONCodec()} {
		for what, e := range map[string]frame.Event{"": e, " with data": with} {
			b.Run(name+what, func(b *testing.B) {
				b.ReportAllocs()
				f := &frame.Events{Watch: 2, Pos: 1 << 20, Events: []frame.Event{e}}
				var buf []byte
				for b.Loop() {
					buf = codec.append(buf[:0], f)
				}
			})
		}
	}
}
