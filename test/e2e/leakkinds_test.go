package e2e

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/zkclient"
)

// leakStep takes one more of something at a member. A connection stays open until ctx ends.
type leakStep func(ctx context.Context, p *process) error

// errAtLimit says that the expected limit or quota of the team has refused a leakStep.
var errAtLimit = errors.New("at the team's limit")

// leaker has the bugs of a team.
type leaker struct {
	*stage
	tls *tls.Config
	web *http.Client
}

func newLeaker(s *stage) *leaker {
	config := s.anonymousTLS()
	transport := &http.Transport{TLSClientConfig: config, MaxIdleConnsPerHost: leakLoops}
	return &leaker{s, config, &http.Client{Transport: withToken{transport, s.token}}}
}

// anonymousTLS leaves out the certificate of the client ops.
func (c *closedCluster) anonymousTLS() *tls.Config {
	config := fleetTLS(c.certs)
	config.GetClientCertificate = nil
	return config
}

func (l *leaker) judge(flag string, status int, body string) error {
	switch {
	case status/100 == 2:
		return nil
	case strings.Contains(body, `"rate_limited"`) && strings.Contains(body, l.name+" "+flag):
		return errAtLimit
	}
	return fmt.Errorf("%d %s", status, body)
}

func (l *leaker) lease(ctx context.Context, p *process) error {
	status, body, _ := sendWith(ctx, l.web, "POST", "https://"+p.http+"/v1/leases", `{"ttl":"1h"}`, nil)
	return l.judge("--sessions", status, body)
}

func (l *leaker) key(ctx context.Context, p *process) error {
	header := map[string]string{"Idempotency-Key": rand.Text()}
	status, body, _ := sendWith(ctx, l.web, "PUT", "https://"+p.http+"/v1/nodes"+l.dir, "x", header)
	return l.judge("--results", status, body)
}

func (l *leaker) largeValue(ctx context.Context, p *process) error {
	value := strings.Repeat("x", 1e6)
	status, body, _ := sendWith(ctx, l.web, "PUT", "https://"+p.http+"/v1/nodes"+l.dir, value, nil)
	return l.judge("--byte-rate", status, body)
}

// item pushes to one of many queues, so the limit of a single queue wouldn't help.
func (l *leaker) item(ctx context.Context, p *process) error {
	url := "https://" + p.http + "/v1/queues/" + l.name + "-idle-" + rand.Text()[:1] + "/items"
	status, body, _ := sendWith(ctx, l.web, "POST", url, strings.Repeat("x", 4096), nil)
	switch {
	case status/100 == 2:
		return nil
	case strings.Contains(body, `"quota_exceeded"`) && strings.Contains(body, "/queues/"+l.name+"-"):
		return errAtLimit
	}
	return fmt.Errorf("%d %s", status, body)
}

func (l *leaker) stream(ctx context.Context, p *process) error {
	request := orPanic(http.NewRequestWithContext(ctx, "GET", "https://"+p.http+"/v1/watch"+l.dir+"/quiet", nil))
	request.Header.Set("Accept", "text/event-stream, application/json;q=0.1")
	response, err := l.web.Do(request)
	if err != nil || response.StatusCode == http.StatusOK {
		return err
	}

	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	return l.judge("--connections", response.StatusCode, string(body))
}

func (l *leaker) zooKeeperClient(ctx context.Context, p *process) error {
	conn, err := (&tls.Dialer{Config: l.tls}).DialContext(ctx, "tcp", p.zkTLS())
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	zk, err := zkclient.Connect(conn, withoutPings)
	if err != nil {
		return err
	}

	login := jute.AppendString(jute.AppendString(jute.AppendInt(nil, 0), "digest"), l.name+":"+l.token)
	if _, _, err = zk.Call(jute.OpAuth, login); err == nil {
		return nil
	}
	conn.Close()

	// The protocol has no error for a limit, so the member only closes the connection.
	var account spec.Account
	_, body, _ := p.do(ctx, "GET", "/v1/accounts/"+l.name, "", bearer(l.ops))
	if json.Unmarshal([]byte(body), &account) == nil && account.Limits != nil && account.Limits.Connections.Reached() {
		return errAtLimit
	}
	return err
}
