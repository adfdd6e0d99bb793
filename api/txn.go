package api

import (
	"errors"
	"net/http"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/problem"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/frontend/access"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/protocol/opjson"
)

// runTxn executes "ops" if all "checks" succeed, otherwise "else". If one operation fails, none has an effect.
func (c *call) runTxn(in *spec.Txn) error {
	t := in.Op()
	if c.overRate == nil {
		c.charge(access.Writes(t))
	}

	// With a key, it may have taken effect before, and the limit session_results bounds its response.
	expected := 0
	if len(c.r.Header["Idempotency-Key"]) == 0 {
		expected = handler.TxnBytes(c.s.backend, c.who.Auth, t)
	}
	if err := c.reserve(expected); err != nil {
		return err
	}

	res, err := c.do(t)
	if err != nil {
		if p, ok := errors.AsType[*problem.Error](err); ok {
			p.What = new(*p.What) // the state may have the original, for retries
			errcode.ExplainMismatch(p.What, t)
		}
		return err
	}

	size := handler.ResultBytes(res)
	if c.weigh(frontend.AsNodes(size)) != nil { // the client has hung up
		return frontend.ErrDropped
	}

	ops, branch := t.Then, "ops"
	if res.Else {
		ops, branch = t.Else, "else"
	}
	b := opjson.AppendZxid(append(make([]byte, 0, statBytes+size), '{'), "zxid", res.Zxid)
	b = opjson.AppendString(append(b, `,"branch":`...), branch)
	b = opjson.AppendResults(append(b, `,"results":`...), ops, res.Results)
	c.respondBytes(http.StatusOK, append(b, '}', '\n'))
	return nil
}
