package bind

import (
	"bytes"
	"encoding/base64"
	"errors"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/internal/protocol/opjson"
	"github.com/coord-kv/coord/op"
)

// TestStrictJSON: errors that encoding/json accepts or reports badly.
func TestStrictJSON(t *testing.T) {
	deep := strings.Repeat(`{"a":`, 100_000) + "1" + strings.Repeat("}", 100_000)
	for _, test := range []struct{ body, want string }{
		{``, "is empty"},
		{"  \n", "is empty"},
		{`null`, "must be a JSON object"},
		{`[]`, "must be a JSON object"},
		{`"text"`, "must be a JSON object"},
		{`{`, "at byte 1"},
		{`{"text":"a"} {}`, "after top-level value"},
		{`{"text":"a"}garbage`, "after top-level value"},
		{`{'text':"a"}`, "at byte 2"},
		{`{"text":NaN}`, "not JSON"},
		{"\ufeff{}", "byte order mark"},
		{"\xff\xfe{\x00}\x00", "not valid UTF-8"},
		{"{\"text\":\"\xff\"}", "not valid UTF-8"},
		{deep, "nests deeper"},
		{strings.Repeat("[", 17) + strings.Repeat("]", 17), "nests deeper"},
		{`{"text":"a","text":"b"}`, "text: is given twice"},
		{`{"TEXT":"a"}`, "TEXT: there is no such field here"},
		{`{"text":1}`, "text: must be a string"},
		{`{"text":"\ud800"}`, "text: has half of a surrogate pair"},
		{`{"text":"\udc00\ud800"}`, "text: has half of a surrogate pair"},
		{`{"text":"\ud83dx"}`, "text: has half of a surrogate pair"},
		{`{"text":"\\ud800"}`, ""},
		{`{"text":"\ud83d\ude00"}`, ""},
		{`{"text":"\ufffd"}`, ""},
		{`{"text":null,"number":null,"flag":null,"zxid":null,"list":null,"ttl":null,"data":null}`, ""},
		{`{"number":1e400}`, "number: must be a whole number"},
		{`{"number":1.0}`, "number: must be a whole number"},
		{`{"number":9223372036854775808}`, "number: must be a whole number"},
		{`{"number":"1"}`, "number: must be a whole number"},
		{`{"number":-1}`, "number: must be a whole number from 0 to 100"},
		{`{"flag":1}`, "flag: must be true or false"},
		{`{"zxid":9007199254740993}`, "zxid: must be a string"},
		{`{"zxid":"18446744073709551616"}`, "zxid: must be a zxid"},
		{`{"zxid":"-1"}`, "zxid: must be a zxid"},
		{`{"zxid":"0x1"}`, "zxid: must be a zxid"},
		{`{"ttl":15}`, "ttl: must be a string"},
		{`{"ttl":"-1s"}`, "ttl: must be longer than nothing"},
		{`{"ttl":"9e99h"}`, "ttl: must be a duration"},
		{`{"data":"a","data_base64":"YQ=="}`, "can't be given together"},
		{`{"data_base64":"YQ"}`, "data_base64: must be standard base64"},
		{`{"data_base64":"YR=="}`, "data_base64: must be standard base64"},
		{`{"data_base64":"Y Q=="}`, "data_base64: must be standard base64"},
		{`{"list":{}}`, "list: must be an array of objects"},
		{`{"list":[1]}`, "list[0]: must be an object"},
		{`{"list":[{},{"deep":{}}]}`, "list[1].deep: there is no such field here"},
	} {
		err := readSample([]byte(test.body))
		switch {
		case test.want == "" && err != nil:
			t.Errorf("%.60s: %v", test.body, err)
		case test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)):
			t.Errorf("%.60s: %v; want ... %s ...", test.body, err, test.want)
		}
	}
}

func readSample(body []byte) error {
	o, err := ParseObject(body)
	if err != nil {
		return err
	}
	o.Text("text")
	o.Number("number", 0, 100, 0)
	o.Flag("flag")
	o.Zxid("zxid")
	o.Duration("ttl")
	o.Value("data")
	o.List("list", func(*Object) {})
	return o.Finish()
}

// TestValues: null is the same as an absent value, and an empty text is not.
func TestValues(t *testing.T) {
	for _, test := range []struct {
		body string
		want []byte
	}{
		{`{}`, nil}, {`{"data":null}`, nil}, {`{"data":""}`, []byte{}}, {`{"data_base64":""}`, []byte{}},
		{`{"data":"é"}`, []byte("é")}, {`{"data_base64":"/wA="}`, []byte{0xff, 0}},
	} {
		o, err := ParseObject([]byte(test.body))
		if err != nil {
			t.Fatal(err)
		}
		got := o.Value("data")
		if !bytes.Equal(got, test.want) || (got == nil) != (test.want == nil) {
			t.Errorf("%s: %#v", test.body, got)
		}
	}
}

// TestOpReaders: exactly the operations that a transaction can contain have a JSON form. Only coord undo and coord import
// raise sequences, over the binary protocol. A receipt has a route of its own.
func TestOpReaders(t *testing.T) {
	for _, v := range op.Verbs() {
		if _, ok := operationTypes[v.String()]; ok != (v.InTxn() && v < op.VerbRaiseSequence) {
			t.Errorf("%s: can be written %t, may stand in a transaction %t", v, ok, v.InTxn())
		}
	}
}

// FuzzTxn: invalid bodies lead to bad_request or unknown_field, and accepted ones can be written to the log and read back.
func FuzzTxn(f *testing.F) {
	for _, s := range []string{
		`{}`, `{"ops":[{"op":"create","path":"/a","data":"x","kind":"ttl","ttl":"1s","acl":[{"scheme":"world","id":"anyone","perms":"r"}]}]}`,
		`{"checks":[{"path":"/a","if_match":"1.0"},{"op":"holder","dir":"x","token":"1","slots":2}],"ops":[{"op":"rank","of":1}],"else":[{"op":"get","path":"/"}]}`,
		`{"ops":[{"op":"set","path":"/a","data_base64":"AA==","version":3},{"op":"delete","path":"/a","recursive":true}]}`,
		`{"ops":[{"op":"lead","dir":"/e","node":"n","data":"\ud83d\ude00"},{"op":"set_quota","path":"/","hard_count":1}]}`,
		`{"ops":[{"op":"children","path":"/","after":"a","limit":1,"with_stat":true}]}`, `{"ops":[null]}`, `{"a":{"a":{"a":1}}}`,
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		o, err := ParseObject(body)
		var txn *op.Txn
		if err == nil {
			txn, err = o.Txn(), o.Finish()
		}
		if err != nil {
			e, ok := errors.AsType[*op.Error](err)
			if !ok || (e.Code != op.BadRequest && e.Code != op.UnknownField) {
				t.Fatalf("%q: %v", body, err)
			}
			opjson.Marshal(problem.New(err, false))
			return
		}
		r := &op.Request{Op: txn}
		encoded := (&op.Batch{Requests: []*op.Request{r}}).Append(nil)
		again, err := op.DecodeBatch(encoded)
		if err != nil {
			t.Fatalf("%q: %v", body, err)
		}
		if !bytes.Equal(again.Append(nil), encoded) {
			t.Fatalf("%q: it is another transaction after the log", body)
		}
	})
}

// TestJSONDepth: brackets in strings don't count.
func TestJSONDepth(t *testing.T) {
	for body, want := range map[string]int{`1`: 0, `{}`: 1, `[[{}]]`: 3, `{"[[[":"{{\"{{"}`: 1, `["\\",["]"]]`: 2} {
		if got := jsonDepth([]byte(body)); got != want {
			t.Errorf("%s is %d deep, not %d", body, want, got)
		}
	}
}

// TestSecrets: a new secret has the right form, and others are refused.
func TestSecrets(t *testing.T) {
	var hash op.Hash
	text := NewSecret(&hash)
	again, ok := HashSecret(text)
	if !ok || again != hash || len(text) != base64.RawURLEncoding.EncodedLen(SecretBytes) {
		t.Errorf("%q: %t", text, ok)
	}
	for _, bad := range []string{"", "short", text + "A", text[:21] + "=", text + "=="} {
		if _, ok := HashSecret(bad); ok {
			t.Errorf("%q is a secret", bad)
		}
	}
}

func TestTextsFaults(t *testing.T) {
	for body, want := range map[string]string{
		`{"m":{"a":"1","\u0061":"2"}}`: "m.a: is given twice", `{"m":{"a":null}}`: "m.a: must be a string", `{"m":[]}`: "m: must be an object",
	} {
		o, _ := ParseObject([]byte(body))
		o.texts("m")
		if err := o.Finish(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", body, err, want)
		}
	}
}
