package e2e

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coord-kv/coord/test/testenv"
)

const (
	chartMemory = 1 << 30
	fixedMemory = 128 << 20 // for the program, the runtime and the buffers of a member without clients; the scale doesn't shrink it
)

// fleetMemory is the memory of each member.
type fleetMemory struct {
	bytes   int64
	noGroup error // why there is no control group; GOMEMLIMIT is the limit then
}

func newFleetMemory(t *testing.T) fleetMemory {
	m := fleetMemory{bytes: (fixedMemory + int64(*fleetScale*(chartMemory-fixedMemory))) >> 20 << 20}
	_, m.noGroup = newControlGroup(t, m.bytes)
	return m
}

// most returns the peak above which a member counts as killed. In a container, the collector's limit is 80 % of the memory.
func (m fleetMemory) most() int64 {
	if m.noGroup != nil {
		return m.bytes * 10 / 8
	}
	return m.bytes
}

func (m fleetMemory) String() string {
	if m.noGroup != nil {
		return fmt.Sprintf("each member has only GOMEMLIMIT=%dMiB, and counts as killed above %d MiB (%v)", m.bytes>>20, m.most()>>20, m.noGroup)
	}
	return fmt.Sprintf("each member has a control group of %d MiB", m.bytes>>20)
}

// fleetAccounts is the number of applications. A member divides its limits among accounts.
const fleetAccounts = 10

// fleetGroup is the number of consecutive clients that has each role of a fleet in each account.
const fleetGroup = 2 * fleetAccounts

// fleetMembers is a cluster as the chart runs it: closed, with TLS and backups, and probed.
type fleetMembers struct {
	t      *testing.T
	limit  fleetMemory
	faults *fleetFaults

	cluster *cluster
	certs   string      // directory of coord tls init
	https   *tls.Config // without a client certificate
	admin   string      // token
	tokens  []string    // of the applications
	starts  []*memberStart
	up      map[*process]*memberStart // without the members that the test has ended
}

// memberStart is a member from one start to the end of that process.
type memberStart struct {
	cmd     *exec.Cmd
	peak    *atomic.Int64
	prober  *prober
	cancel  context.CancelFunc // ends the probes
	probing sync.WaitGroup
}

func (m *fleetMembers) begin(sessionTimeout time.Duration) {
	t := m.t
	m.certs, m.admin = newCA(t), "coord-"+strings.Repeat("A", 43)
	m.https = fleetTLS(m.certs)
	m.up = map[*process]*memberStart{}
	tokenFile := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(tokenFile, []byte(m.admin), 0o600); err != nil {
		t.Fatal(err)
	}
	c := &cluster{t: t, env: []string{"GOGC=", "GOMEMLIMIT=", "COORD_HEADER_TIMEOUT=" + withSlack(5*time.Second).String()}}
	if m.limit.noGroup != nil {
		c.env = append(c.env, fmt.Sprint("GOMEMLIMIT=", m.limit.bytes))
	}
	if *fleetSlack > 1 {
		c.env = append(c.env, "COORD_ZK_SESSION_MAX="+sessionTimeout.String(), "COORD_ELECTION_TIMEOUT="+withSlack(500*time.Millisecond).String(),
			"COORD_REQUEST_TIMEOUT="+withSlack(10*time.Second).String())
	}
	m.cluster = c
	var list []string
	for range 3 {
		p := c.add(t)
		p.https = &http.Client{Transport: withToken{httpsClient(m.https).Transport, m.admin}}
		p.flags = []string{
			"--zk-tls-listen", testenv.FreeAddr(t), "--tls-dir", filepath.Join(m.certs, p.name), "--admin-token-file", tokenFile,
			"--auto-replace", "--backup-dir", t.TempDir(),
		}
		list = append(list, p.name+"="+p.peers)
	}
	for _, p := range c.members {
		p.list = strings.Join(list, ",")
		m.start(p)
	}
	for _, p := range c.members {
		m.awaitReady(p)
	}
	rule := []string{"rules", "set", "/", "admin=admin", "x509:CN=ops=write"}
	for i := range fleetAccounts {
		name := fmt.Sprint("app", i)
		m.tokens = append(m.tokens, c.members[0].admin(t, "accounts", "add", name))
		rule = append(rule, name+"=write")
	}
	c.members[0].admin(t, rule...)
	for _, p := range c.members {
		p.admin(t, "rules", "ls") // a linearizable read, so the member has the accounts afterwards
	}
}

// withToken sends a token with the requests that need one.
type withToken struct {
	http.RoundTripper
	token string
}

func (w withToken) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.HasSuffix(r.URL.Path, "z") { // the kubelet has none for /livez and /readyz
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+w.token)
	}
	return w.RoundTripper.RoundTrip(r)
}

func (p *process) zkTLS() string { return p.flags[slices.Index(p.flags, "--zk-tls-listen")+1] }

func (m *fleetMembers) start(p *process) {
	if m.limit.noGroup == nil {
		var err error
		if m.cluster.under, err = newControlGroup(m.t, m.limit.bytes); err != nil {
			m.t.Fatal(err)
		}
	}
	m.cluster.start(p)
	s := &memberStart{cmd: p.cmd, peak: followPeak(p.cmd.Process.Pid, nil), prober: &prober{member: p, faults: m.faults}, cancel: func() {}}
	m.starts = append(m.starts, s)
	m.up[p] = s
}

// awaitReady waits for a member that has started, and begins to probe it.
func (m *fleetMembers) awaitReady(p *process) {
	ctx, cancel := context.WithTimeout(m.t.Context(), slowest)
	defer cancel()
	for !p.serves(ctx) {
		m.checkAlive()
		if ctx.Err() != nil {
			m.t.Fatalf("%s is not ready; its log ends with:\n%s", p.name, tail(p.log.String(), 2000))
		}
		time.Sleep(100 * time.Millisecond) // polls another process
	}
	s := m.up[p]
	probing, stop := context.WithCancel(m.t.Context())
	s.cancel = stop
	s.probing.Go(func() { s.prober.run(probing) })
}

// serves reports whether the member is ready, and has the account admin.
func (p *process) serves(ctx context.Context) bool {
	if code, _, _ := p.do(ctx, "GET", "/readyz", "", nil); code != http.StatusOK {
		return false
	}
	code, _, _ := p.do(ctx, "GET", "/v1/accounts/admin", "", nil)
	return code == http.StatusOK
}

func (s *memberStart) endProbes() {
	s.cancel()
	s.probing.Wait()
}

// forget ends the probes of a member that is about to end.
func (m *fleetMembers) forget(p *process) {
	m.up[p].endProbes()
	delete(m.up, p)
}

func (m *fleetMembers) kill(p *process) {
	m.forget(p)
	p.kill()
}

// stop ends a member with SIGTERM.
func (m *fleetMembers) stop(p *process) {
	m.forget(p)
	if p.terminate() != 0 {
		m.faults.add(killedMember, fmt.Sprintf("%s has ended during its stop (%v); its log ends with:\n%s",
			p.name, p.cmd.ProcessState, tail(p.log.String(), 600)), 1)
	}
}

// checkAlive ends the run if a member has ended by itself, or would have been killed in a container.
func (m *fleetMembers) checkAlive() {
	running := len(m.up)
	for p, s := range m.up {
		switch {
		case !testenv.Alive(p.cmd.Process.Pid):
			m.kill(p)
			m.faults.add(killedMember, fmt.Sprintf("%s has ended (%v); its log ends with:\n%s", p.name, p.cmd.ProcessState, tail(p.log.String(), 600)), 1)
		case m.limit.noGroup != nil && s.peak.Load() > m.limit.most():
			m.kill(p)
			m.faults.add(killedMember, fmt.Sprintf("%s has taken %d MiB", p.name, s.peak.Load()>>20), 1)
		}
	}
	if len(m.up) < running {
		m.t.FailNow()
	}
}

// end kills all members, and leaves their logs for -artifacts.
func (m *fleetMembers) end() {
	for p := range m.up {
		m.kill(p)
	}
	if m.cluster == nil {
		return
	}
	for _, p := range m.cluster.members {
		if err := os.WriteFile(filepath.Join(m.t.ArtifactDir(), p.name+".log"), []byte(p.log.String()), 0o644); err != nil {
			m.t.Error(err)
		}
	}
}

func (m *fleetMembers) peak() (peak int64) {
	for _, s := range m.starts {
		peak = max(peak, s.peak.Load())
	}
	return peak
}

// cpu returns the CPU time of all members, which must have ended.
func (m *fleetMembers) cpu() (sum time.Duration) {
	for _, s := range m.starts {
		sum += s.cmd.ProcessState.UserTime() + s.cmd.ProcessState.SystemTime()
	}
	return sum
}
