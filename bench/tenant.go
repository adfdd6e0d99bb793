package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
)

const tenantAccount = "app"

// addresses has all ports of a member.
type addresses struct {
	*service
	zk, dns string
}

// tenant is a program with an ordinary account, and a connection to each port of a member.
type tenant struct {
	at      addresses
	web     http.Client
	lease   http.Header
	session *coord.Session
	zk      *zkConn
	dns     net.Conn

	json     *websocket.Conn
	messages chan []byte // of json

	received int // bytes of responses; of the Go client, only values
	closers  []func()
}

func (t *tenant) connect(at addresses) error {
	t.at = at
	t.web = http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: fillers}, Timeout: time.Minute}
	t.closers = append(t.closers, t.web.CloseIdleConnections)

	c, err := coord.New(coord.WithEndpoints("http://"+at.addr), coord.WithToken(at.token))
	if err != nil {
		return err
	}
	t.closers = append(t.closers, func() { c.Close() })
	if t.session, err = c.Session(context.Background(), coord.TTL(time.Hour)); err != nil {
		return err
	}

	if t.lease, err = t.openLease(); err != nil {
		return err
	}
	if t.zk, err = t.dialZooKeeper(); err != nil {
		return err
	}
	t.closers = append(t.closers, t.zk.close)
	if t.dns, err = net.Dial("udp", at.dns); err != nil {
		return err
	}
	t.closers = append(t.closers, func() { t.dns.Close() })
	return t.dialJSON()
}

func (t *tenant) close() {
	for _, f := range slices.Backward(t.closers) {
		f()
	}
}

// fetch sends a request such as "GET /readyz". Of all methods, only it is safe for concurrent use.
func (t *tenant) fetch(request, body string, header http.Header) ([]byte, error) {
	method, target, _ := strings.Cut(request, " ")
	req, err := http.NewRequest(method, "http://"+t.at.addr+target, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, header)
	req.Header.Set("Authorization", "Bearer "+t.at.token)
	if strings.HasPrefix(body, "{") {
		req.Header.Set("Content-Type", "application/json")
	}

	resp, err := t.web.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("%s: %s: %s", request, resp.Status, text)
	}
	return text, err
}

// askWith decodes the response into out, unless that is nil.
func (t *tenant) askWith(header http.Header, request, body string, out any) error {
	text, err := t.fetch(request, body, header)
	t.received += len(text)
	if err != nil || out == nil {
		return err
	}
	return json.Unmarshal(text, out)
}

func (t *tenant) ask(request, body string, out any) error {
	return t.askWith(nil, request, body, out)
}

func (t *tenant) askInLease(request, body string, out any) error {
	return t.askWith(t.lease, request, body, out)
}

// openLease returns the header of requests in a new lease.
func (t *tenant) openLease() (http.Header, error) {
	var l spec.Opened
	err := t.ask("POST /v1/leases", `{"ttl":"1h"}`, &l)
	return http.Header{"Coord-Session": {l.ID.String()}, "Coord-Session-Secret": {l.Secret}}, err
}

func (t *tenant) dialJSON() (err error) {
	if t.json, _, err = websocket.DefaultDialer.Dial("ws://"+t.at.addr+"/v1/ws", nil); err != nil {
		return err
	}
	t.closers = append(t.closers, func() { t.json.Close() })

	t.messages = make(chan []byte, 1)
	go func() { // reads all the time, to answer the member's pings
		defer close(t.messages)
		for {
			_, message, err := t.json.ReadMessage()
			if err != nil {
				return
			}
			if bytes.HasPrefix(message, []byte(`{"id"`)) {
				t.messages <- message
			}
		}
	}()
	return t.askJSON(fmt.Sprintf(`{"id":1,"op":"hello","credentials":%q,"session":{"ttl":"1h"}}`, t.at.token))
}

func (t *tenant) askJSON(requests ...string) error {
	for _, request := range requests {
		if err := t.json.WriteMessage(websocket.TextMessage, []byte(request)); err != nil {
			return err
		}
		response := <-t.messages
		if !bytes.Contains(response, []byte(`"ok":`)) {
			return fmt.Errorf("the response is %q", response)
		}
		t.received += len(response)
	}
	return nil
}

func (t *tenant) dialZooKeeper() (*zkConn, error) {
	c, err := (&zookeeper{t.at.zk}).connectPatiently(0, time.Hour)
	if err != nil {
		return nil, err
	}

	const addAuth = 100
	c.request(addAuth, func(b []byte) []byte {
		b = zkBytes(binary.BigEndian.AppendUint32(b, 0), []byte("digest"))
		return zkBytes(b, []byte(tenantAccount+":"+t.at.token))
	})
	if _, err = c.call(); err != nil {
		c.close()
	}
	return c, err
}

// watched writes the body of a ZooKeeper read that sets a watch.
func watched(path string) func([]byte) []byte {
	return func(b []byte) []byte { return append(zkBytes(b, []byte(path)), 1) }
}

func (t *tenant) askDNS(name string, kind byte) error {
	query := []byte{0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0} // ID 1, and one question
	for label := range strings.SplitSeq(name, ".") {
		query = append(append(query, byte(len(label))), label...)
	}
	t.dns.SetDeadline(time.Now().Add(time.Minute))
	if _, err := t.dns.Write(append(query, 0, 0, kind, 0, 1)); err != nil {
		return err
	}

	var response [512]byte
	n, err := t.dns.Read(response[:])
	if err == nil && binary.BigEndian.Uint16(response[6:]) == 0 {
		return errors.New("the response has no records")
	}
	t.received += n
	return err
}
