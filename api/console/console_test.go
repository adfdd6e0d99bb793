package console

import (
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/api/console/web"
)

func TestSize(t *testing.T) {
	total := 0
	for _, embedded := range []fs.FS{files, web.Shared} {
		fs.WalkDir(embedded, ".", func(name string, _ fs.DirEntry, _ error) error {
			data, _ := fs.ReadFile(embedded, name)
			total += len(data)
			return nil
		})
	}
	t.Logf("%d KiB", total>>10)
	if total > 350<<10 {
		t.Error("the embedded files have more than 350 KiB")
	}
}

// TestBrokenBody: if a connection ends during a save, the API must not store the first half of the data.
func TestBrokenBody(t *testing.T) {
	read := make(chan error, 1)
	api := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, err := io.ReadAll(r.Body)
		read <- err
	})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if conn, err := new(websocket.Upgrader).Upgrade(w, r, nil); err == nil {
			(&Socket{API: api, Conn: conn, Handshake: r, IdleTimeout: time.Hour, BodyTimeout: time.Hour}).Serve(nil)
		}
	}))
	defer server.Close()
	conn, _, err := websocket.DefaultDialer.Dial("ws://"+server.Listener.Addr().String(), nil)
	if err != nil {
		t.Fatal(err)
	}
	w, _ := conn.NextWriter(websocket.TextMessage)
	io.WriteString(w, `{"method":"PUT","url":"/v1/nodes/a"}`+"\n"+strings.Repeat("x", 10_000))
	conn.Close()
	if <-read == nil {
		t.Error("the body seems complete")
	}
}
