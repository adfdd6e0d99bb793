package api

import (
	"net/http"
	"sync"

	"github.com/coord-kv/coord/internal/front/frontend"
	"github.com/coord-kv/coord/op"
)

// sharedBodies has the JSON of the large values that are being sent. Behind a proxy, many programs read the same configuration at
// once. With a copy for each, the slow ones would use up the share of their neighbours.
type sharedBodies struct {
	mu  sync.Mutex
	all map[bodyKey]*sharedBody
}

// bodyKey has all that a body depends on: the stat has the zxid of the value. With the client, none is charged for another's readers.
type bodyKey struct {
	client frontend.Client
	path   string
	stat   op.Stat
}

type sharedBody struct {
	readers int // guarded by sharedBodies.mu

	build sync.Once // sets the others
	bytes []byte
	taken int64 // of Answers
	err   error
}

func (s *sharedBodies) join(k bodyKey) *sharedBody {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[bodyKey]*sharedBody{}
	}
	if s.all[k] == nil {
		s.all[k] = new(sharedBody)
	}
	s.all[k].readers++
	return s.all[k]
}

// leave reports whether the caller was the last reader.
func (s *sharedBodies) leave(k bodyKey) (last bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all[k].readers--
	last = s.all[k].readers == 0
	if last {
		delete(s.all, k)
	}
	return last
}

// respondShared responds to the read of a large value.
func (c *call) respondShared(o *op.Get, res *op.Result) error {
	f, k := c.s.frontend, bodyKey{c.who.Client, c.arg, *res.Stat}
	body := c.s.shared.join(k)
	defer func() {
		if c.s.shared.leave(k) {
			f.Answers.Give(k.client, body.taken)
		}
	}()
	body.build.Do(func() {
		var least int64
		least, body.err = f.TakeAnswer(k.client, len(res.Data)) // a response without room isn't built
		if body.err != nil {
			return
		}
		body.bytes = c.appendRead(o, res)
		f.Answers.Give(k.client, least)
		body.taken, body.err = f.TakeAnswer(k.client, len(body.bytes))
	})
	if body.err != nil {
		return body.err
	}
	defer c.hold(int64(len(res.Data)))()
	c.write(http.StatusOK, jsonType, body.bytes)
	return nil
}
