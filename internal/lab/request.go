package lab

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/op"
)

// request is a request of the HTTP API. The lab both sends it and shows it as a command, so the two can't differ.
type request struct {
	member, method, path, body string
	headers                    []string // "Name: value"
}

// answer has the parts of all responses that the lab uses.
type answer struct {
	Code, Outcome string // of an error
	Data          string
	Token         op.Zxid
	Ack           string

	etag           string
	zxid, modified op.Zxid // of the state, and of the node
	age            *float64
	took           time.Duration
}

var errNotSent = errors.New("the member accepts no connection")

func (r *run) send(q request) (a answer) {
	defer func(start time.Time) { a.took = time.Since(start) }(time.Now())
	req, err := http.NewRequestWithContext(r.ctx, q.method, "http://"+q.member+q.path, strings.NewReader(q.body))
	if err != nil {
		return answer{Code: "bad_request"}
	}
	req.Host = "localhost"
	for _, h := range q.headers {
		name, value, _ := strings.Cut(h, ": ")
		req.Header.Set(name, value)
	}
	resp, err := r.transport.RoundTrip(req)
	if errors.Is(err, errNotSent) {
		return answer{Code: "unreachable", Outcome: op.Refused.String()}
	} else if err != nil {
		return answer{Code: "unreachable"}
	}
	defer resp.Body.Close()
	if json.NewDecoder(resp.Body).Decode(&a) != nil {
		a.Code = cmp.Or(a.Code, "no_answer")
	}
	a.etag = resp.Header.Get("ETag")
	if cond, ok := spec.ParseETag(strings.Trim(a.etag, `"`)); ok {
		a.modified = cond.Mzxid
	}
	a.zxid.UnmarshalText([]byte(resp.Header.Get("Coord-Zxid")))
	if seconds, err := strconv.ParseFloat(resp.Header.Get("Coord-Staleness"), 64); err == nil {
		a.age = new(seconds * 1000)
	}
	return a
}

// curl returns the request as a command. The shell variable with the member's name has its URL.
func (q request) curl() string {
	s := "curl "
	if q.method != http.MethodGet {
		s += "-X " + q.method + " "
	}
	s += "$" + q.member + quote(q.path)
	if strings.HasPrefix(q.body, "@") { // -d would read a file
		s += " --data-raw " + quote(q.body)
	} else if q.body != "" {
		s += " -d " + quote(q.body)
	}
	for _, h := range q.headers {
		s += " \\\n  -H " + quote(h)
	}
	return s
}

var plainWord = lazy.Regexp(`^[\w/.-]+$`)

func quote(s string) string {
	if plainWord().MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
