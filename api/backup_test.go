package api

import (
	"io"
	"net/http"
	"testing"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/op"
)

// WriteBackup never ends by itself if the node /endless exists.
func (*member) WriteBackup(w io.Writer, v *fsm.View) error {
	_, err := v.WriteTo(w)
	for err == nil && v.Read(&op.Get{Path: "/endless"}, []op.Identity{op.Super}).Err == nil {
		_, err = w.Write(make([]byte, 64<<10))
	}
	return err
}

// TestBackupStream: a member streams one backup at a time, and breaks it off when the caller's token is removed.
func TestBackupStream(t *testing.T) {
	f := newClosed(t)
	f.administer(&op.Create{Path: "/endless"})
	get := func(status int) io.Reader {
		t.Helper()
		req, _ := http.NewRequestWithContext(t.Context(), "GET", "http://"+f.addr+"/v1/cluster/backup", nil)
		req.Header.Set("Authorization", "Bearer "+tokenOf("ops"))
		req.Close = true
		resp, err := http.DefaultClient.Do(req)
		if err != nil || resp.StatusCode != status {
			t.Fatalf("got %v, %v; want status %d", resp, err, status)
		}
		t.Cleanup(func() { resp.Body.Close() })
		return resp.Body
	}
	first := get(200)
	get(503)
	f.administer(&op.RemoveToken{Account: "ops", Name: "a"})
	if _, err := io.CopyN(io.Discard, first, 64<<30); err == nil || err == io.EOF {
		t.Fatalf("the download didn't break off: %v", err)
	}
	f.administer(addToken("ops", 0), &op.Delete{Path: "/endless", If: op.Always})
	if _, err := fsm.Restore(get(200)); err != nil {
		t.Fatal(err)
	}
}
