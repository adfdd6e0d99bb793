package opjson

import (
	"bytes"
	"encoding/json"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/coord-kv/coord/op"
)

// FuzzAppendValue: encoding/json reads back the same bytes.
func FuzzAppendValue(f *testing.F) {
	for _, s := range []string{"", "text", "\x00\x1f\x7f", `"\/`, "\u2028\u2029é\U0001F600", "\xff\xfe", "<a href='x'>&", "\ufffd"} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, v []byte) {
		var got struct {
			Data       *string `json:"data"`
			DataBase64 *[]byte `json:"data_base64"`
		}
		b := append(AppendValue([]byte{'{'}, "data", v), '}')
		if err := json.Unmarshal(b, &got); err != nil {
			t.Fatalf("%q: %v", b, err)
		}
		switch {
		case utf8.Valid(v) != (got.Data != nil) || utf8.Valid(v) == (got.DataBase64 != nil):
			t.Fatalf("%q is written %q", v, b)
		case got.Data != nil && *got.Data != string(v), got.DataBase64 != nil && !bytes.Equal(*got.DataBase64, v):
			t.Fatalf("%q is written %q", v, b)
		}
		if !utf8.Valid(b) || bytes.ContainsAny(b, "\n\r") {
			t.Fatalf("%q is not one line of text", b)
		}
	})
}

// TestAppendStat: the JSON form of a stat.
func TestAppendStat(t *testing.T) {
	s := op.Stat{
		Czxid: 1 << 62, Mzxid: 2, Pzxid: 3, Ctime: 1_700_000_000_123, Mtime: -1, Version: -5, Cversion: 6, Aversion: 7,
		EphemeralOwner: 0x2a, DataLength: 8, NumChildren: 9, Kind: op.TTL, TTL: 90 * time.Second,
	}
	want := `{"etag":"2.-5","czxid":"4611686018427387904","mzxid":"2","pzxid":"3","ctime":"2023-11-14T22:13:20.123Z",` +
		`"mtime":"1969-12-31T23:59:59.999Z","version":-5,"cversion":6,"aversion":7,"ephemeral_owner":"s-2a",` +
		`"data_length":8,"num_children":9,"kind":"ttl","ttl":"1m30s"}`
	if got := string(AppendStat(nil, &s)); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
