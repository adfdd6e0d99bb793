package main

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
)

// web is a system with an HTTP/1.1 API.
type web interface {
	webAddr() string
	// webRequest returns the method, target and body of an operation.
	webRequest(o operation, i int) (method, target, body string)
}

func (s *service) webAddr() string { return s.addr }

func (s *service) webRequest(o operation, i int) (method, target, body string) {
	if o == opWebPut {
		return "PUT", "/v1/nodes" + key(i), string(newValue())
	}
	return "GET", "/v1/nodes" + key(i) + "?raw&consistency=eventual", ""
}

func (e *etcd) webAddr() string { return e.gateway }

// webRequest uses the gateway, which needs keys and values as base64 in JSON.
func (e *etcd) webRequest(o operation, i int) (method, target, body string) {
	k := base64.StdEncoding.EncodeToString([]byte(key(i)))
	if o == opWebPut || o == opSet {
		return "POST", "/v3/kv/put", fmt.Sprintf(`{"key":%q,"value":%q}`, k, base64.StdEncoding.EncodeToString(newValue()))
	}
	return "POST", "/v3/kv/range", fmt.Sprintf(`{"key":%q,"serializable":true}`, k)
}

// null is a net/http server whose handler does nothing: a lower limit for the cost of a request.
type null struct{ addr string }

func (n *null) name() string           { return "net/http" }
func (n *null) dial(int) (conn, error) { return nil, fmt.Errorf("this server supports only HTTP") }
func (n *null) webAddr() string        { return n.addr }

func (n *null) webRequest(o operation, _ int) (method, target, body string) {
	if o == opWebPut {
		return "PUT", "/", string(newValue())
	}
	return "GET", "/", ""
}

func (n *null) prepare(int) error {
	nc, err := net.Dial("tcp", n.addr)
	if err == nil {
		nc.Close()
	}
	return err
}

func serveNull(ln net.Listener) error {
	answer := newValue()
	return http.Serve(ln, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		w.Write(answer)
	}))
}

// webConn is a kept-alive connection. It writes requests itself, which takes less CPU time than net/http's client.
type webConn struct {
	w       web
	nc      net.Conn
	in      *bufio.Reader
	out     *bufio.Writer
	headers string // of every request
}

func dialWeb(w web) (conn, error) {
	nc, err := net.Dial("tcp", w.webAddr())
	if err != nil {
		return nil, err
	}
	headers := "Host: localhost"
	if s, ok := w.(*service); ok {
		if nc, err = s.secure(nc); err != nil {
			return nil, err
		}
		if s.token != "" {
			headers += "\r\nAuthorization: Bearer " + s.token
		}
	}
	return &webConn{w, nc, bufio.NewReaderSize(nc, 4096), bufio.NewWriterSize(nc, 4096), headers}, nil
}

func (c *webConn) send(o operation, i int) error {
	method, target, body := c.w.webRequest(o, i)
	_, err := fmt.Fprintf(c.out, "%s %s HTTP/1.1\r\n%s\r\nContent-Length: %d\r\n\r\n%s", method, target, c.headers, len(body), body)
	return err
}

func (c *webConn) flush() error  { return c.out.Flush() }
func (c *webConn) waiting() bool { return c.in.Buffered() > 0 }
func (c *webConn) lock() error   { return fmt.Errorf("this program doesn't measure locks over HTTP") }
func (c *webConn) close()        { c.nc.Close() }

// receive parses only the status and the length. http.ReadResponse would take about as much CPU time as the server.
func (c *webConn) receive() error {
	line, err := c.in.ReadSlice('\n')
	ok, size := bytes.HasPrefix(line, []byte("HTTP/1.1 2")), 0
	for err == nil && len(line) > len("\r\n") {
		if n, found := bytes.CutPrefix(line, []byte("Content-Length:")); found {
			size, _ = strconv.Atoi(string(bytes.TrimSpace(n)))
		} else if bytes.HasPrefix(line, []byte("Transfer-Encoding:")) {
			return errors.New("this client can't read a chunked answer")
		}
		line, err = c.in.ReadSlice('\n')
	}
	if err != nil {
		return err
	}
	body := make([]byte, size)
	if _, err = io.ReadFull(c.in, body); err == nil && !ok {
		err = fmt.Errorf("the request failed: %s", body)
	}
	return err
}
