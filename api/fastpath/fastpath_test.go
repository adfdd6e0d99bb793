package fastpath

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/internal/base/memnet"
)

const (
	start = " HTTP/1.1\r\nHost: h\r\n"
	get   = "GET /a" + start + "\r\n"
	last  = "GET /a" + start + "Connection: close\r\n\r\n"
)

// conversations has input, and how many of its requests take the fast path.
var conversations = map[string]int{
	get + get: 2,
	"GET /a%2Fb%20c?x=1&y" + start + "authorization:  Bearer x \r\nEmpty:\r\nConnection: Keep-Alive\r\n\r\n" + get: 2,
	"PUT /a" + start + "Content-Length: " + strconv.Itoa(len(get)) + "\r\n\r\n" + get + get:                        2,
	"POST /a" + start + "Content-Length: 1\r\n\r\nx\r\n" + get:                                                     2,
	"DELETE /a" + start + "Content-Length: 0\r\n\r\n":                                                              1,
	"GET /a?status=304" + start + "\r\n" + get:                                                                     2,
	"GET /a?repeat=9000" + start + "\r\n" + get:                                                                    2,
	"GET /a?Note=a%0D%0AEvil:b" + start + "\r\nGET /a?Other=c" + start + "\r\n":                                    2,
	"GET /a?Connection=close" + start + "\r\n" + get:                                                               1,
	"GET /a?panic" + start + "\r\n" + get:                                                                          1,
	get + "GET /unwanted" + start + "\r\n" + get:                                                                   1,

	"HEAD /a" + start + "Connection: close\r\n\r\n":                                                 0,
	"GET /a HTTP/1.0\r\nHost: h\r\n\r\n":                                                            0,
	"GET /a HTTP/1.1\r\n\r\n":                                                                       0,
	"GET /a HTTP/1.1\r\nHost: a b\r\n\r\n":                                                          0,
	"GET /a HTTP/1.1\nHost: h\n\n":                                                                  0,
	"GET http://other/a" + start + "\r\n":                                                           0,
	"GET /a%zz" + start + "\r\n":                                                                    0,
	"GET /a" + start + "Host: other\r\n\r\n":                                                        0,
	"GET /a" + start + "A: b\r\n c\r\n\r\n":                                                         0,
	"GET /a" + start + "A: b\nC: d\r\n\r\n":                                                         0,
	"GET /a" + start + "A: é\r\n\r\n":                                                               0,
	"GET /a" + start + "Pragma: no-cache\r\n\r\n":                                                   0,
	"PUT /a" + start + "Content-Length : 1\r\n\r\nx":                                                0,
	"PUT /a" + start + "Content-Length: +1\r\n\r\nx":                                                0,
	"PUT /a" + start + "Content-Length: 1\r\ncontent-length: 2\r\n\r\nxy":                           0,
	"PUT /a" + start + "Content-Length: 1\r\nExpect: 100-continue\r\n\r\nx":                         0,
	"PUT /a" + start + "Content-Length: 5000\r\n\r\n" + strings.Repeat("x", 5000):                   0,
	"PUT /a" + start + "Content-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n": 0,
}

func describe(r *http.Request) string {
	body, err := io.ReadAll(r.Body)
	return fmt.Sprintf("%s %s %#v %s %s %q %d %v %t %q %v", r.Method, r.RequestURI, *r.URL, r.Proto, r.Host, r.Header,
		r.ContentLength, r.TransferEncoding, r.Close, body, err)
}

// mirror answers with a description of the request. Parameters change the response, or become its headers.
func mirror(w http.ResponseWriter, r *http.Request) {
	body, status := describe(r), http.StatusOK
	for name, values := range r.URL.Query() {
		switch n, _ := strconv.Atoi(values[0]); name {
		case "panic":
			panic(http.ErrAbortHandler)
		case "status":
			status = n
		case "repeat":
			body = strings.Repeat(body, n)
			w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		default:
			w.Header()[name] = values
		}
	}
	if status == http.StatusOK {
		w.Header().Set("Content-Type", "text/plain")
	}
	w.WriteHeader(status)
	io.WriteString(w, body)
}

func newServer(t *testing.T, h http.HandlerFunc) *http.Server {
	s := &http.Server{
		Handler: h, ErrorLog: log.New(t.Output(), "", 0), MaxHeaderBytes: 16 << 10,
		ReadHeaderTimeout: time.Minute, WriteTimeout: 5 * time.Minute, IdleTimeout: 10 * time.Minute,
		ConnContext: func(ctx context.Context, _ net.Conn) context.Context { return ctx },
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// answers reads all responses until the connection ends.
func answers(c net.Conn) (all []string) {
	for in := bufio.NewReader(c); ; {
		r, err := http.ReadResponse(in, nil)
		if err != nil {
			return all
		}
		body, err := io.ReadAll(r.Body)
		_, undated := http.ParseTime(r.Header.Get("Date"))
		r.Header.Del("Date")
		all = append(all, fmt.Sprintln(r.Status, r.Header, r.Close, undated, string(body), err))
	}
}

func TestSameAnswers(t *testing.T) {
	var fast atomic.Int32
	s := newServer(t, func(w http.ResponseWriter, r *http.Request) {
		if _, ok := w.(*response); ok {
			fast.Add(1)
		}
		mirror(w, r)
	})
	var addrs [2]string
	for i := range addrs {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		addrs[i] = ln.Addr().String()
		if i == 0 {
			ln = Listen(ln, s, "/a")
		}
		go s.Serve(ln)
	}
	for input, want := range conversations {
		var got [2]string
		for i, addr := range addrs {
			c, err := net.Dial("tcp", addr)
			if err != nil {
				t.Fatal(err)
			}
			io.WriteString(c, input+last)
			got[i] = strings.Join(answers(c), "")
			c.Close()
		}
		if n := int(fast.Swap(0)); got[0] != got[1] || n != want {
			t.Errorf("%.200q: %d requests were fast, want %d; answers:\n%.2000s\nof net/http:\n%.2000s", input, n, want, got[0], got[1])
		}
	}
}

func FuzzParse(f *testing.F) {
	for input := range conversations {
		f.Add([]byte(input))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		var r request
		r.init(t.Context(), "")
		n := r.parse(input)
		if n == 0 {
			return
		}
		in := bufio.NewReader(bytes.NewReader(input))
		theirs, err := http.ReadRequest(in)
		if err != nil {
			t.Fatal(err)
		}
		got, want := describe(&r.Request), describe(theirs)
		if rest, _ := io.ReadAll(in); got != want || len(rest) != len(input)-n {
			t.Errorf("%d bytes: %s\nnet/http, %d bytes: %s", n, got, len(input)-len(rest), want)
		}
	})
}

// servePipes returns a function that connects, sends input, and waits until the server has reacted.
func servePipes(t *testing.T, h http.HandlerFunc) (*Listener, func(input string) net.Conn) {
	p, s := memnet.Listen(nil), newServer(t, h)
	l := Listen(p, s, "/a")
	go s.Serve(l)
	return l, func(input string) net.Conn {
		client, _ := p.Dial() // the listener is open
		io.WriteString(client, input)
		synctest.Wait()
		return client
	}
}

func TestTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, dial := servePipes(t, mirror)
		for input, want := range map[string]time.Duration{"": time.Minute, "GET /a": time.Minute, get: 10 * time.Minute} {
			began := time.Now()
			answers(dial(input))
			if took := time.Since(began); took < want || took > want+want/50 {
				t.Errorf("%q: closed after %v, want %v", input, took, want)
			}
		}
		deaf := dial(get)
		time.Sleep(6 * time.Minute)
		if got := answers(deaf); len(got) > 0 {
			t.Errorf("a response waited beyond the write timeout: %s", got)
		}
	})
}

// TestPassedWriteDeadline: the deadline also ends a response that isn't in a write at that moment.
// It has no effect on the connection's next response.
func TestPassedWriteDeadline(t *testing.T) {
	const pieces = 2
	piece := make([]byte, maxCopied+1)

	for before := range pieces + 1 {
		synctest.Test(t, func(t *testing.T) {
			var written atomic.Int32
			_, dial := servePipes(t, func(w http.ResponseWriter, _ *http.Request) {
				write := func(count int) {
					for range count {
						if _, err := w.Write(piece); err == nil {
							written.Add(1)
						}
					}
				}

				w.Header().Set("Content-Length", strconv.Itoa(pieces*len(piece)))
				write(before)
				if err := http.NewResponseController(w).SetWriteDeadline(time.Unix(1, 0)); err != nil {
					t.Error(err)
				}
				write(pieces - before)
			})
			answers(dial(get + get))

			want := before
			if before == pieces { // the first response was complete, so the second one follows
				want = 2 * pieces
			}
			if got := int(written.Load()); got != want {
				t.Errorf("with a deadline after %d writes, %d succeeded, want %d", before, got, want)
			}
		})
	}
}

// TestZeroWriteDeadline: the zero time means no deadline, although it is in the past.
func TestZeroWriteDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, dial := servePipes(t, func(w http.ResponseWriter, _ *http.Request) {
			if err := http.NewResponseController(w).SetWriteDeadline(time.Time{}); err != nil {
				t.Error(err)
			}
		})

		if got := answers(dial(get)); len(got) != 1 {
			t.Errorf("got %q, want one response", got)
		}
	})
}

// slow returns a handler that takes a minute, and counts the requests whose context ends before.
func slow(cancelled *atomic.Int32) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-time.After(time.Minute):
			mirror(w, r)
		case <-r.Context().Done():
			cancelled.Add(1)
		}
	}
}

func TestDuringARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cancelled atomic.Int32
		_, dial := servePipes(t, slow(&cancelled))
		c := dial(get)
		io.WriteString(c, get+last)
		if got := answers(c); len(got) != 3 || cancelled.Load() != 0 {
			t.Errorf("requests that arrived during another one got %q", got)
		}
		dial(get).Close()
		time.Sleep(2 * watchAfter)
		if cancelled.Load() != 1 {
			t.Error("a disconnect didn't end the request")
		}
	})
}

func TestClose(t *testing.T) {
	for patience, want := range map[time.Duration]int{time.Second: 0, time.Hour: 1} {
		synctest.Test(t, func(t *testing.T) {
			var cancelled atomic.Int32
			l, dial := servePipes(t, slow(&cancelled))
			idle := dial("")
			busy := dial(get)
			began := time.Now()
			l.Close()
			answers(idle)
			if time.Since(began) > 0 {
				t.Error("an idle connection stayed open")
			}
			got := make(chan []string)
			go func() { got <- answers(busy) }()
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			err := l.Wait(ctx)
			if n := len(<-got); (err == nil) != (want == 1) || n < want || time.Since(began) != min(patience, time.Minute) {
				t.Errorf("patience of %v: %d answers after %v: %v", patience, n, time.Since(began), err)
			}
			synctest.Wait()
			if int(cancelled.Load()) != 1-want {
				t.Errorf("patience of %v: %d requests were cancelled", patience, cancelled.Load())
			}
		})
	}
}
