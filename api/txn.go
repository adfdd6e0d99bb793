package api

import (
	"net/http"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/front/access"
	"github.com/coord-kv/coord/internal/protocol/encode"
)

// runTxn executes "ops" if all "checks" succeed, otherwise "else". If one operation fails, none has an effect.
func (c *call) runTxn(in *spec.Txn) error {
	t := in.Op()
	if c.overRate == nil {
		c.charge(access.Writes(t))
	}
	res, err := c.do(t)
	if err != nil {
		return err
	}
	ops, branch := t.Then, "ops"
	if res.Else {
		ops, branch = t.Else, "else"
	}
	b := encode.AppendZxid([]byte{'{'}, "zxid", res.Zxid)
	b = encode.AppendString(append(b, `,"branch":`...), branch)
	b = encode.AppendResults(append(b, `,"results":`...), ops, res.Results)
	c.respondBytes(http.StatusOK, append(b, '}', '\n'))
	return nil
}
