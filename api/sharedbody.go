package api

import (
	"errors"
	"net/http"
	"runtime"
	"strconv"
	"sync"
	"weak"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/op"
)

// sharedBodies has large responses, so that each is built and counted once, however many requests one change wakes.
//
// The pointers are weak: a body that nobody is sending is garbage, and needs neither a limit nor a timer. Until the next collection,
// it still serves the requests that were woken last.
type sharedBodies struct {
	mu  sync.Mutex
	all map[bodyKey]weak.Pointer[bodySlot]
}

// bodyKey identifies the requests that may share a body.
type bodyKey struct {
	route   *route
	request string // all parameters that the body depends on
	rights  string // see fsm.View.Grantees; "" if each caller has read the content with its own rights
}

// bodySlot has the newest body for a key.
type bodySlot struct {
	mu   sync.Mutex // is held during a build
	body *sharedBody
}

// sharedBody is a response, or a part of one.
type sharedBody struct {
	bytes []byte
	slot  *bodySlot // keeps it from being collected while the body has readers; nil if the body isn't shared
	tag   *op.Stat  // from which the ETag is made, if there is one

	// Only if it was built from a state, with the rights of one caller:
	state  *fsm.View
	rights string

	mu      sync.Mutex
	readers map[frontend.Client]int
	payer   frontend.Client // one of readers
	taken   int64           // of Answers, in the name of payer
}

func (s *sharedBodies) slot(k bodyKey) *bodySlot {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slot := s.all[k].Value(); slot != nil {
		return slot
	}
	if s.all == nil {
		s.all = map[bodyKey]weak.Pointer[bodySlot]{}
	}
	slot := new(bodySlot)
	s.all[k] = weak.Make(slot)
	runtime.AddCleanup(slot, s.forget, k)
	return slot
}

func (s *sharedBodies) has(k bodyKey) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all[k].Value() != nil
}

func (s *sharedBodies) forget(k bodyKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all[k].Value() == nil { // otherwise the key has a new slot
		delete(s.all, k)
	}
}

// shareContent returns the encoding of something that the caller has read with its own rights. content must identify it for ever.
func (c *call) shareContent(content string, encode func() []byte) *sharedBody {
	slot := c.s.shared.slot(bodyKey{route: c.route, request: content})
	slot.mu.Lock()
	defer slot.mu.Unlock()
	if slot.body == nil {
		c.s.frontend.CatchUp(frontend.ManyEvents, func() { slot.body = &sharedBody{bytes: encode(), slot: slot} })
	}
	return slot.body
}

// fewNodes is the most that each of many woken requests reads and encodes for itself.
const fewNodes = 8

// shareRead returns the body that build makes of the state v or a newer one. It must depend only on
// that state, the URL, variant and the caller's rights. Errors aren't shared, and small bodies
// only after a change has woken a request.
//
// One build runs at a time for a key, and uses the newest state. It therefore serves all requests that have waited for it, although
// constant writes give each of them another v.
func (c *call) shareRead(v *fsm.View, variant string, build func(*fsm.View) (*sharedBody, error)) (*sharedBody, error) {
	defer c.endBuild()

	// An empty slot without rights marks a body as worth sharing, so that not each of many woken
	// requests has to find that out.
	key := bodyKey{route: c.route, request: strconv.Quote(c.arg) + variant + "?" + c.q.Without("since", "wait")}
	if !c.s.shared.has(key) {
		if b, err := c.buildSmall(v, build); !errors.Is(err, errNotSmall) {
			if c.waited > 0 && c.weight > fewNodes {
				c.s.shared.slot(key)
			}
			return b, err
		}
	}
	defer runtime.KeepAlive(c.s.shared.slot(key))

	key.rights = v.Grantees(c.who.Auth)
	rightsIn := func(state *fsm.View) string {
		if state == v {
			return key.rights
		}
		return state.Grantees(c.who.Auth)
	}

	slot := c.s.shared.slot(key)
	slot.mu.Lock()
	defer slot.mu.Unlock()
	newest, _, err, ok := c.s.backend.ViewNow(op.ReadOptions{Level: op.Eventual, MinZxid: v.Zxid()})
	if !ok || err != nil {
		newest = v
	}
	b := slot.body
	fresh := b != nil && (b.state == newest || b.state.Zxid() > v.Zxid())
	if !fresh || rightsIn(b.state) != b.rights { // a rule may have changed since v
		if b, err = build(newest); err != nil {
			return nil, err
		}
		b.state, b.rights = newest, rightsIn(newest)
		b.slot, slot.body = slot, b
	}
	c.setZxid(b.state.Zxid())
	return b, nil
}

// join counts the caller as a reader until leave is called. Only the first reader needs room in its share of Answers. When it leaves,
// another one takes over, so that no client pays for the slow readers of others.
func (b *sharedBody) join(f *frontend.Frontend, client frontend.Client) (leave func(), err error) {
	if len(b.bytes) < frontend.LargeAnswer {
		return func() {}, nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.readers) == 0 {
		if b.taken, err = f.TakeAnswer(client, len(b.bytes)); err != nil {
			return nil, err
		}
		b.payer, b.readers = client, map[frontend.Client]int{}
	}
	b.readers[client]++
	return func() { b.leave(f.Answers, client) }, nil
}

func (b *sharedBody) leave(answers *frontend.Pool, client frontend.Client) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.readers[client]--
	if b.readers[client] > 0 {
		return
	}
	delete(b.readers, client)
	if client != b.payer {
		return
	}
	for next := range b.readers {
		answers.Move(client, next, b.taken)
		b.payer = next
		return
	}
	answers.Give(client, b.taken)
}

// respondShared responds with b, followed by tail. held is as for hold.
func (c *call) respondShared(contentType []string, b *sharedBody, held int64, tail []byte) error {
	if c.route.has(lasts) && c.revoked() != nil {
		return nil // serveWhileAdmitted answers
	}
	leave, err := b.join(c.s.frontend, c.who.Client)
	if err != nil {
		return err
	}
	defer leave()
	if len(b.bytes) >= frontend.LargeAnswer {
		defer c.hold(held)()
	}
	c.writeHeader(http.StatusOK, contentType, len(b.bytes)+len(tail))
	c.w.Write(b.bytes)
	if len(tail) > 0 {
		c.w.Write(tail)
	}
	return nil
}
