package discovery

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/coord-kv/coord/op"
)

// Probe checks the health of an instance once. nil means that the instance is healthy, and an error from Warn that it
// is usable but needs attention. Any other error, or a panic, is a failure. A Probe must return when ctx ends.
type Probe func(ctx context.Context) error

// Check runs a Probe repeatedly, starting at once. Until the first success, it runs the Probe more often: after 0.2 s,
// 0.4 s, and so on up to Interval.
type Check struct {
	Name      string // appears in errors, which every reader of the service sees, like those of Probe
	Probe     Probe
	Interval  time.Duration // from the end of a run to the start of the next one; default: 10 s
	Timeout   time.Duration // for one run; default: 5 s
	PassAfter int           // number of successes in a row after which the check passes; default: 1
	FailAfter int           // number of failures in a row after which the check is critical; default: 3
}

const (
	shortest      = 10 * time.Millisecond  // minimum interval between two runs
	startingPause = 200 * time.Millisecond // between the first two runs; doubled after each one
	steady        = 3                      // number of runs in a row with the same new reason after which it is shown
)

func (c Check) complete() (Check, error) {
	c.Interval = cmp.Or(c.Interval, 10*time.Second)
	c.Timeout = cmp.Or(c.Timeout, 5*time.Second)
	c.PassAfter = cmp.Or(c.PassAfter, 1)
	c.FailAfter = cmp.Or(c.FailAfter, 3)
	switch {
	case c.Probe == nil:
		return c, op.Errorf(op.BadRequest, "the check %.64q has no Probe", c.Name)
	case c.Interval < shortest:
		return c, op.Errorf(op.BadRequest, "the check %.64q has the interval %s; the minimum is %s", c.Name, c.Interval, shortest)
	case c.Timeout < 0 || c.PassAfter < 0 || c.FailAfter < 0:
		return c, op.Errorf(op.BadRequest, "the check %.64q has a negative timeout or count", c.Name)
	}
	return c, nil
}

// run runs the probe once.
func (c *Check) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	err := c.probe(ctx)
	if err != nil && ctx.Err() == context.DeadlineExceeded {
		err = fmt.Errorf("not finished within %s: %w", c.Timeout, err)
	}
	if err != nil && c.Name != "" {
		err = fmt.Errorf("%s: %w", c.Name, err)
	}
	return err
}

// probe calls the Probe, whose panic is a failure.
func (c *Check) probe(ctx context.Context) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return c.Probe(ctx)
}

// Warn wraps an error so that the instance gets the status Warning, which keeps it usable. Warn(nil) is nil.
func Warn(err error) error {
	if err == nil {
		return nil
	}
	return &warning{err}
}

type warning struct{ error }

func (w *warning) Unwrap() error { return w.error }

// verdict is the status that results from the runs of one check.
type verdict struct {
	health               // the reason is that of the run that changed the status, or a newer one that was repeated
	passes, fails int    // number in a row; one of them is 0
	known         bool   // there were enough runs for a status
	said          string // reason of the latest run
	times         int    // number of runs in a row with this reason
}

// note processes the result of a run, and reports whether it led to the first status of the check.
//
// The reason is that of the run that changed the status, until several runs in a row have the same other reason. A
// program that is starting may first refuse connections, and then answer what it waits for. If the error is different
// in each run, the reason isn't updated, because each update is a write.
func (v *verdict) note(c *Check, err error) (first bool) {
	if err == nil {
		v.passes, v.fails = v.passes+1, 0
	} else {
		v.passes, v.fails = 0, v.fails+1
	}
	reason := reasonOf(err)
	v.times++
	if reason != v.said {
		v.said, v.times = reason, 1
	}
	_, warned := errors.AsType[*warning](err)
	var status Status
	switch {
	case warned:
		status, v.fails = Warning, 0
	case v.passes >= c.PassAfter:
		status = Passing
	case v.fails >= c.FailAfter:
		status = Critical
	default:
		return false
	}
	first, v.known = !v.known, true
	if first || status != v.status || v.times >= steady {
		v.health = health{status, reason}
	}
	return first
}

// HTTP returns a check that sends a GET request to a URL. The status codes 200 to 299 are a success, 429 is a warning,
// and all others are failures. It doesn't follow redirects. With https, it verifies the certificate with the system's
// root certificates. The check's name is the URL without credentials and query.
func HTTP(url string) Check {
	name, ok := publicURL(url)
	if !ok {
		return invalidCheck("http", "the URL isn't valid; write http://host:port/path, and percent-encode special characters in a password")
	}
	client := &http.Client{Transport: probing(nil), CheckRedirect: noRedirect}
	return Check{Name: name, Probe: func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return unwrapURL(err)
		}
		res, err := client.Do(req)
		if err != nil {
			return unwrapURL(err)
		}
		res.Body.Close()
		switch {
		case res.StatusCode == http.StatusTooManyRequests:
			return Warn(errors.New(res.Status))
		case res.StatusCode < 200 || res.StatusCode > 299:
			return errors.New(res.Status)
		}
		return nil
	}}
}

// publicURL returns the scheme, host and path of a URL, and whether it is valid.
func publicURL(raw string) (string, bool) {
	u, err := url.Parse(raw)
	if err != nil || u.Host == "" {
		return "", false
	}
	public := url.URL{Scheme: u.Scheme, Host: u.Host}
	if !strings.Contains(u.Path, "@") { // otherwise it may be the rest of a password with a slash
		public.Path, public.RawPath = u.Path, u.RawPath
	}
	return public.String(), true
}

// invalidCheck returns a check that always fails. It doesn't quote its target, because secrets
// can't be told from the rest of an invalid one.
func invalidCheck(name, reason string) Check {
	return Check{Name: name, Probe: func(context.Context) error { return errors.New(reason) }}
}

// onlyHostPort is the reason for an address with the credentials or the query of a URL.
const onlyHostPort = "the address must be host:port, without credentials or a query"

// probing returns a transport that makes a new connection for each request, because the check has to find out whether
// that works.
func probing(p *http.Protocols) *http.Transport {
	return &http.Transport{DisableKeepAlives: true, Protocols: p, MaxResponseHeaderBytes: 64 << 10}
}

func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// unwrapURL removes the method and URL from an error, because the URL may contain secrets.
func unwrapURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}

// TCP returns a check that connects to "host:port" and closes the connection.
func TCP(addr string) Check {
	if strings.ContainsAny(addr, "@?") {
		return invalidCheck("tcp", onlyHostPort)
	}
	return Check{Name: "tcp://" + addr, Probe: func(ctx context.Context) error {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err != nil {
			return err
		}
		return c.Close()
	}}
}

// GRPC returns a check that calls grpc.health.v1.Health at "host:port", without TLS. service is the name of a gRPC
// service, or "" for the whole server. SERVING is a success, and everything else a failure.
func GRPC(addr, service string) Check {
	if strings.ContainsAny(addr, "@?") {
		return invalidCheck("grpc", onlyHostPort)
	}
	var p http.Protocols
	p.SetUnencryptedHTTP2(true)
	client := &http.Client{Transport: probing(&p), CheckRedirect: noRedirect}
	name := "grpc://" + addr
	if service != "" {
		name += "/" + service
	}
	return Check{Name: name, Probe: func(ctx context.Context) error {
		u := url.URL{Scheme: "http", Host: addr, Path: "/grpc.health.v1.Health/Check"}
		body := strings.NewReader(string(healthRequest(service)))
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, u.String(), body)
		if err != nil {
			return err
		}
		req.Header.Set("Content-Type", "application/grpc")
		req.Header.Set("Te", "trailers")
		res, err := client.Do(req)
		if err != nil {
			return unwrapURL(err)
		}
		defer res.Body.Close()
		return healthAnswer(res)
	}}
}

// healthRequest returns a HealthCheckRequest as a gRPC message: a byte 0 for "not compressed", the length in four
// bytes, and the protobuf message, whose field 1 is the service.
func healthRequest(service string) []byte {
	var msg []byte
	if service != "" {
		msg = binary.AppendUvarint(append(msg, 1<<3|2), uint64(len(service)))
		msg = append(msg, service...)
	}
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(msg))), msg...)
}

// maxHealth is the maximum length of a response. A valid one has seven bytes.
const maxHealth = 4 << 10

var healthStatus = map[uint64]string{0: "UNKNOWN", 2: "NOT_SERVING", 3: "SERVICE_UNKNOWN"}

// healthAnswer reads a HealthCheckResponse, whose field 1 is the status.
func healthAnswer(res *http.Response) error {
	if res.StatusCode != http.StatusOK {
		return errors.New(res.Status)
	}
	msg, err := io.ReadAll(io.LimitReader(res.Body, maxHealth))
	if err != nil {
		return err
	}
	code := cmp.Or(res.Trailer.Get("Grpc-Status"), res.Header.Get("Grpc-Status"))
	if code != "0" {
		return fmt.Errorf("gRPC status %.16q: %.128s", code,
			cmp.Or(res.Trailer.Get("Grpc-Message"), res.Header.Get("Grpc-Message")))
	}
	if len(msg) < 5 || msg[0] != 0 || int(binary.BigEndian.Uint32(msg[1:])) != len(msg)-5 {
		return errors.New("the response isn't a gRPC health status")
	}
	status := uint64(0) // protobuf leaves out a field with this value
	if len(msg) > 5 {
		n := 0
		status, n = binary.Uvarint(msg[6:])
		if msg[5] != 1<<3 || n <= 0 {
			return errors.New("the response isn't a gRPC health status")
		}
	}
	if status != 1 {
		return errors.New(cmp.Or(healthStatus[status], fmt.Sprintf("status %d", status)))
	}
	return nil
}
