package jute

import (
	"encoding/hex"
	"reflect"
	"testing"

	"github.com/coord-kv/coord/op"
)

// createRequest is what ZooKeeper's Java client sends for a create of /a with the data x.
const createRequest = "000000320000000100000001000000022f610000000178000000010000001f00000005776f726c6400000006616e796f6e6500000000"

func TestCreateRequest(t *testing.T) {
	b := AppendInt(AppendInt(BeginFrame(nil), 1), OpCreate)
	b = AppendInt(AppendACL(AppendBuffer(AppendString(b, "/a"), []byte("x")), op.OpenACL), Persistent)
	if got := hex.EncodeToString(EndFrame(b, 0)); got != createRequest {
		t.Errorf("encoded as %s", got)
	}
}

func readAll(r *Reader) []any {
	return []any{r.Buffer(), r.Buffer(), r.Bool(), r.Strings(), r.ACL(), r.Stat()}
}

func TestRoundTrip(t *testing.T) {
	stat := op.Stat{Czxid: 1, Mzxid: 2, Pzxid: 3, Ctime: 4, Mtime: 5, Version: 6, Cversion: -7, Aversion: 8, EphemeralOwner: 9, DataLength: 10, NumChildren: 11}
	b := AppendBool(AppendBuffer(AppendBuffer(nil, nil), []byte{}), true)
	b = AppendStat(AppendACL(AppendStrings(b, []string{"a", ""}), op.OpenACL), &stat)
	r := NewReader(b)
	if got, want := readAll(r), []any{[]byte(nil), []byte{}, true, []string{"a", ""}, op.OpenACL, stat}; !reflect.DeepEqual(got, want) || r.Err() != nil {
		t.Errorf("got %#v, %v", got, r.Err())
	}
	for n := range len(b) {
		if r := NewReader(b[:n]); readAll(r) != nil && r.Err() == nil {
			t.Errorf("%d of %d bytes are accepted", n, len(b))
		}
	}
}

func TestImpossibleLengths(t *testing.T) {
	for _, n := range []int32{-2, -1 << 31, 5, 1<<31 - 1} {
		for name, read := range map[string]func(*Reader){
			"buffer": func(r *Reader) { r.Buffer() }, "strings": func(r *Reader) { r.Strings() }, "ACL": func(r *Reader) { r.ACL() },
		} {
			r := NewReader(AppendInt(AppendInt(nil, n), 0))
			read(r)
			if r.Err() == nil {
				t.Errorf("%s: the length %d is accepted", name, n)
			}
		}
	}
}

func TestUnknownPermissions(t *testing.T) {
	for _, bits := range []int32{32, 256 + 1, -1} {
		b := AppendString(AppendString(AppendInt(AppendInt(nil, 1), bits), "world"), "anyone")
		if _, ok := op.ResolveACL(NewReader(b).ACL(), nil); ok {
			t.Errorf("the permissions %d are valid", bits)
		}
	}
}

func TestImportMark(t *testing.T) {
	if last, ok := ImportedAt(ImportMark(5<<32 | 7)); !ok || last != 5<<32|7 {
		t.Errorf("got %#x, %t", last, ok)
	}
	if _, ok := ImportedAt(nil); ok {
		t.Error("a session without metadata counts as imported")
	}
}
