package whole

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/internal/base/iolock"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/workload"
)

type message = map[string]any

// wsSession is a session on one WebSocket after the other.
type wsSession struct {
	*tenant
	dial        workload.Dialer
	credentials string

	connecting iolock.Mutex // guards what follows
	socket     *socket
	id, secret string
	expired    bool
}

// socket is a connection that threads share.
type socket struct {
	*websocket.Conn
	name    string
	open    context.Context
	writing iolock.Mutex

	mu      sync.Mutex
	lastID  int
	pending map[int]chan *reply
	losses  map[op.Zxid]*loss // by token
}

// loss is the news that a grant has ended. It may arrive before the thread has read the grant.
type loss struct {
	context.Context
	tell context.CancelCauseFunc
}

func openWebSocket(p *tenant) session {
	p.name = "ws-" + p.name
	s := &wsSession{tenant: p, dial: p.dialerAt(p.host)}
	if s.connect() == nil {
		return nil
	}
	return s
}

// connect returns the connection, or a new one that resumes the session, or nil.
func (s *wsSession) connect() *socket {
	s.connecting.Lock()
	defer s.connecting.Unlock()
	if s.expired {
		return nil
	}
	if s.socket != nil && s.socket.open.Err() == nil {
		return s.socket
	}
	dialer := websocket.Dialer{NetDialContext: s.dial, HandshakeTimeout: time.Second}
	conn, _, err := dialer.Dial(strings.Replace(s.URL(oneOf(s.contract, s.Machines...)), "http", "ws", 1)+"/v1/ws", nil)
	if err != nil {
		return nil
	}
	open, end := context.WithCancel(context.Background())
	k := &socket{Conn: conn, name: s.name, open: open, pending: map[int]chan *reply{}, losses: map[op.Zxid]*loss{}}
	go func() {
		defer end()
		defer k.Close()
		for k.receive(s.world) {
		}
	}()
	hello := message{"ttl": s.ttl.String()}
	if s.id != "" {
		hello = message{"resume": s.id, "secret": s.secret}
	}
	r := k.call(s.world, message{"op": "hello", "session": hello, "credentials": s.credentials}, 0)
	if !r.ok() {
		s.expired = r.ended()
		k.Close()
		return nil
	}
	s.socket = k
	s.id, s.secret = r.Session, cmp.Or(r.Secret, s.secret)
	return k
}

// receive handles a message, and reports whether the connection goes on.
func (k *socket) receive(w *world) bool {
	_, text, err := k.ReadMessage()
	if err != nil {
		return false
	}
	w.note("%s receives %.400s", k.name, strings.TrimSpace(string(text)))
	var m struct {
		ID                      int
		OK, Error, Goaway       json.RawMessage
		Lock, Election, Service *reply
	}
	json.Unmarshal(text, &m)
	if lost := cmp.Or(m.Lock, m.Election, m.Service); lost != nil {
		k.lossOf(cmp.Or(lost.Term, lost.Token)).tell(errors.New(strings.TrimSpace(string(text))))
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if waiting := k.pending[m.ID]; waiting != nil && m.OK != nil {
		waiting <- decode(http.StatusOK, m.OK)
	} else if waiting != nil && m.Error != nil {
		waiting <- decode(http.StatusConflict, m.Error)
	}
	return m.Goaway == nil
}

func (k *socket) lossOf(token op.Zxid) *loss {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.losses[token] == nil {
		l := new(loss)
		l.Context, l.tell = context.WithCancelCause(context.Background())
		k.losses[token] = l
	}
	return k.losses[token]
}

// call sends a request once. It closes the connection unless the response is certain.
func (k *socket) call(w *world, request message, wait time.Duration) *reply {
	request = maps.Clone(request)
	response := make(chan *reply, 1)
	k.mu.Lock()
	k.lastID++
	request["id"], k.pending[k.lastID] = k.lastID, response
	k.mu.Unlock()
	w.note("%s sends %v", k.name, request)
	k.writing.Lock()
	k.WriteJSON(request) // after an error, the reading fails too
	k.writing.Unlock()
	r := new(reply)
	select {
	case r = <-response:
	case <-k.open.Done():
	case <-time.After(wait + workload.CallTime):
	}
	if r.Code == "bad_request" {
		w.Violate("unexpected response: %v: %s", request, r.text)
	}
	if r.unknown() {
		k.Close()
		<-k.open.Done()
	}
	return r
}

// ask repeats a request on new connections until it has a response, a few times at most. That response may still be unknown.
func (s *wsSession) ask(request message, wait time.Duration) (k *socket, r *reply) {
	r = new(reply)
	for try := 0; try < 4 && r.status == 0; try++ {
		k = s.connect()
		if k != nil {
			r = k.call(s.world, request, wait)
		}
	}
	return k, r
}

func (s *wsSession) offers(t *thing) bool { return t.isLock() || t.kind == term || t.kind == instance }

func (s *wsSession) close() {
	if s.oneIn(2) {
		s.ask(message{"op": "bye"}, 0)
	}
	s.socket.Close()
}

// messages returns the request for an attempt, its release without the token, and the name of the token.
func (s *wsSession) messages(a *attempt) (request, release message, token string) {
	switch a.kind {
	case term:
		request = message{"op": "campaign", "name": a.name, "candidate": a.owner, "wait": max(a.wait, time.Second).String(), "priority": s.Rand.IntN(2)}
		return request, message{"op": "resign", "name": a.name}, "term"
	case instance:
		request = message{"op": "register", "service": a.name, "instance": soleID, "address": serviceIP, "port": 80}
		return request, message{"op": "deregister", "service": a.name, "instance": soleID}, "token"
	}
	request = message{"op": "lock", "name": a.name, "owner": a.owner, "wait": a.wait.String(), "shared": a.shared}
	if a.kind == semaphore {
		request["limit"] = a.limit
	}
	if a.delay > 0 {
		request["delay"] = a.delay.String()
	}
	return request, message{"op": "unlock", "name": a.name}, "token"
}

func (s *wsSession) acquire(a *attempt) (*grant, error) {
	request, release, token := s.messages(a)
	k, r := s.ask(request, a.wait)
	if !r.ok() {
		return nil, r.failure()
	}
	held, lose := context.WithCancelCause(context.Background())
	g := &grant{token: cmp.Or(r.Term, r.Token), session: s.sessionID(), held: held, confirmed: a.asked, valid: time.Now(), abandon: func() {}}
	plain := a.alone && !s.disturbed() && s.oneIn(2)
	if !plain {
		release[token] = g.token
	}
	if a.kind != instance {
		request[token] = g.token
	}
	listen := func() {
		news := k.lossOf(g.token)
		context.AfterFunc(news, func() { lose(context.Cause(news)) })
	}
	listen()
	certain := true // that the session has no other grant from this attempt
	g.renew = func() {
		sent := time.Now()
		if k.open.Err() != nil { // only a connection that has repeated the request reports the loss
			next, r := s.ask(request, 0)
			another := r.ok() && cmp.Or(r.Term, r.Token) != g.token
			if a.kind == instance && (another || r.unknown()) {
				certain = false
				s.mayHold(a.thing, sent)
			}
			if another || r.ended() || r.Code == "node_exists" {
				lose(fmt.Errorf("the repeated request got %s", r.text))
			}
			if another || !r.ok() {
				return
			}
			k, g.confirmed = next, sent
			listen()
		}
		if r := k.call(s.world, message{"op": "ping"}, 0); r.ok() {
			g.valid = sent.Add(r.lasts())
		}
	}
	g.release = func() bool {
		_, r := s.ask(release, 0)
		if !plain && s.oneIn(3) {
			s.later(func() { s.ask(release, 0) })
		}
		return certain && (r.ok() || r.ended())
	}
	return g, nil
}

func (s *wsSession) sessionID() string {
	s.connecting.Lock()
	defer s.connecting.Unlock()
	return s.id
}
