package guards

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/api/spec"
)

// operations has the fields of each operation that writes.
var operations = map[string]sample{
	"create":    {`"path":"/x","data":"new","replace":true`, noNode},
	"set":       {`"path":"/x","data":"new"`, node},
	"delete":    {`"path":"/x"`, node},
	"set_acl":   {`"path":"/x",` + someACL, nodeACL},
	"set_quota": {`"path":"/x","hard_count":9`, quota},
}

// forms are the places of an operation in a transaction. The first verb is for a fencing token.
var forms = []struct{ name, format string }{
	{"ops", `"ops":[%s{%s}]`},
	{"else", `"checks":[{"path":"/missing"}],"ops":[{"op":"get","path":"/"}],"else":[%s{%s}]`},
}

// operationWrites sends each operation over WebSocket, and in both branches of each kind of
// transaction.
func operationWrites(t *testing.T) (all []write) {
	for _, o := range spec.Operations() {
		verb := spec.Verb(o)
		s, ok := operations[verb]
		switch {
		case verb == "check":
			const format = `"ops":[%s{"op":"create","path":"/y"}],"checks":[{%s}]`
			all = append(all, inTransactions("check", format, sample{`"path":"/x"`, node}, guardsOf(o))...)
			continue
		case o.Op().Verb().Reads(), verb == "holder", verb == "term":
			continue
		case verb == "lead": // it has no guard of its own, and works only in the candidate's session
			continue
		case !ok:
			t.Errorf("%s has no row in operations", verb)
			continue
		}

		s.text = fmt.Sprintf(`"op":%q,%s`, verb, s.text)
		for _, form := range forms {
			all = append(all, inTransactions(verb+" in "+form.name, form.format, s, guardsOf(o))...)
		}
		all = append(all, write{
			name: "WebSocket " + verb, kinds: append(guardsOf(o), key), scene: s.scene,
			send: func(c *writer, g guard) error { return c.message("", s.text+g.ofOperation()+g.ofMessage()) },
		})
	}

	// Only create has a TTL, and its "replace" promises to set an existing node of any kind.
	for i := range all {
		all[i].except = append(all[i].except, "ttl stale", "ttl raced")
	}
	return all
}

func guardsOf(o spec.Operation) []kind {
	var names []string
	for _, f := range spec.Fields(reflect.TypeOf(o).Elem()) {
		names = append(names, f.Name)
	}
	kinds, _ := guardsAmong(names)
	return kinds
}

func inTransactions(name, format string, s sample, own []kind) []write {
	kinds := slices.Concat(own, []kind{fence, key})
	body := func(g guard) string { return "{" + fmt.Sprintf(format, "", s.text+g.ofOperation()) + "}" }

	overHTTP := func(c *writer, g guard) error {
		if slices.Contains(own, g.kind) {
			_, err := c.http("POST /txn "+body(g), nil)
			return err
		}
		return c.request("POST /txn "+body(g), "", g)
	}

	overSocket := func(c *writer, g guard) error {
		holder := ""
		if g.kind == fence {
			holder = fmt.Sprintf(`{"op":"holder","dir":"fence","token":%q},`, strings.TrimPrefix(g.value, "fence="))
		}
		return c.message("", `"op":"txn",`+fmt.Sprintf(format, holder, s.text+g.ofOperation())+g.ofMessage())
	}

	byCommand := write{name: "coord txn " + name, kinds: kinds, scene: s.scene, send: func(c *writer, g guard) error {
		if slices.Contains(own, g.kind) {
			return c.command(body(g), "txn")
		}
		return c.command(body(g), "txn", map[kind]string{fence: "--fence", key: "--idempotency-key"}[g.kind], g.value)
	}}

	return []write{
		{name: "POST /v1/txn " + name, kinds: kinds, scene: s.scene, send: overHTTP},
		{name: "WebSocket txn " + name, kinds: kinds, scene: s.scene, send: overSocket},
		byCommand, byCommand.underLock(),
	}
}

// ofOperation returns the guard as further fields of an operation, if it belongs there.
func (g guard) ofOperation() string {
	switch g.kind {
	case etag:
		return `,"if_match":` + strconv.Quote(g.value)
	case version:
		return `,"version":` + cmp.Or(g.value, `""`)
	case ttl:
		return `,"kind":"ttl","ttl":` + strconv.Quote(g.value)
	}
	return ""
}

func (g guard) ofMessage() string {
	if g.kind == key {
		return `,"key":` + strconv.Quote(g.value)
	}
	return ""
}

// messages has the requests of recipes over WebSocket.
var messages = map[string]sample{
	"unlock":     {`"name":"x"`, locked},
	"resign":     {`"name":"x"`, leading},
	"deregister": {`"service":"x","instance":"i"`, registered},
}

func messageWrites(t *testing.T) (all []write) {
	for _, r := range spec.All() {
		// A field that only WebSocket has continues a grant, and writes nothing.
		i := slices.IndexFunc(r.In, func(f spec.Field) bool { return guardNames[f.Name] != "" && f.Tag.Get("only") == "" })
		if r.Message == "" || i < 0 {
			continue
		}

		s, ok := messages[r.Message]
		if !ok {
			t.Errorf("%s has no row in messages", r.Message)
			continue
		}

		send := func(c *writer, g guard) error {
			resume := fmt.Sprintf(`,"session":{"resume":%q,"secret":%q}`, c.vars["session"], secret)
			return c.message(resume, fmt.Sprintf(`"op":%q,%s,%q:%q`, r.Message, s.text, r.In[i].Name, g.value))
		}
		all = append(all, write{name: "WebSocket " + r.Message, kinds: []kind{guardNames[r.In[i].Name]}, scene: s.scene, send: send})
	}
	return all
}

// message sends a request over a new WebSocket. hello has further fields of the first message.
func (c *writer) message(hello, fields string) error {
	dialer := websocket.Dialer{NetDialContext: c.dial, Subprotocols: []string{"coord.v1.json"}}
	login := "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
	socket, response, err := dialer.Dial("ws://localhost/v1/ws", http.Header{"Authorization": {login}})
	if err != nil {
		return err
	}
	defer response.Body.Close()
	defer socket.Close()

	for i, text := range []string{`"op":"hello"` + hello, fields} {
		if err := socket.WriteMessage(websocket.TextMessage, fmt.Appendf(nil, `{"id":%d,%s}`, i+1, text)); err != nil {
			return err
		}

		var reply struct {
			ID    int
			Error any
		}
		for reply.ID != i+1 {
			if err := socket.ReadJSON(&reply); err != nil {
				return err
			}
		}
		if reply.Error != nil {
			return fmt.Errorf("%s: %v", text, reply.Error)
		}
	}
	return nil
}
