package api

import (
	"net/http"
	"strconv"
	"time"

	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/protocol/opjson"
)

// respond writes the whole response.
func (c *call) respond(status int, contentType string, body []byte) {
	c.write(status, []string{contentType}, body)
}

// respondBytes writes a response that is JSON already. The request fails if countAnswer does.
func (c *call) respondBytes(status int, body []byte) {
	if c.route.has(lasts) && c.r.Method == http.MethodGet && c.revoked() != nil {
		return // serveWhileAdmitted answers
	}
	taken, err := c.countAnswer(len(body))
	if err != nil {
		c.overBudget = err
		return
	}
	defer c.giveAnswer(taken)
	if len(body) >= frontend.LargeAnswer { // the caller may still have the state that it has read
		defer c.hold(frontend.WholeState)()
	}
	c.write(status, jsonType, body)
}

func (c *call) respondJSON(status int, v any) { c.respondBytes(status, opjson.Marshal(v)) }

// countedBody is the maximum length of a body for which net/http sets Content-Length itself. That
// costs less than setting the header.
const countedBody = 2048

func (c *call) write(status int, contentType []string, body []byte) {
	c.writeHeader(status, contentType, len(body))
	c.w.Write(body)
}

func (c *call) writeHeader(status int, contentType []string, length int) {
	c.endBuild()
	c.replied = true
	c.w.Header()["Content-Type"] = contentType
	if length > countedBody || c.r.Method == http.MethodHead {
		c.setHeader("Content-Length", strconv.Itoa(length))
	}
	c.w.WriteHeader(status)
}

// allowWrite sets a new deadline for the next write. The deadline that net/http has set may have
// passed.
func (c *call) allowWrite() {
	http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(c.s.limits.WriteTimeout))
}
