package workload

import (
	"context"
	"encoding/json"
	"io"
	"net/http"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/op"
)

// Machine is a place at which a member can run.
type Machine struct {
	Name, IP string
	Admin    *http.Client // for the administration socket
}

// Each machine has its own address, so all use the same ports.
const (
	HTTPPort      = ":28070"
	PeerPort      = ":28071"
	ZooKeeperPort = ":28081"
)

// Request sends a request to the administration socket, which no partition affects. It returns the body of a successful response.
func (m *Machine) Request(method, path, body string, header ...string) ([]byte, bool) {
	resp, err := Send(context.Background(), m.Admin, method, "http://localhost"+path, body, header...)
	if err != nil {
		return nil, false
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	return answer, err == nil && resp.StatusCode < 300
}

// get leaves answer as it is if the member doesn't answer.
func (m *Machine) get(path string, answer any) {
	text, _ := m.Request("GET", path, "")
	json.Unmarshal(text, answer)
}

// addToken returns a new token of the account, or "".
func (m *Machine) addToken(name string) string {
	var issued spec.IssuedToken
	text, _ := m.Request("PUT", account+"/tokens/"+name, "")
	json.Unmarshal(text, &issued)
	return issued.Token
}

// Status is a part of what a member says about itself.
type Status struct {
	Ready           bool
	Leader, Digest  string
	Term, Applied   uint64
	Zxid            op.Zxid
	StateLevel      uint32 `json:"state_level"`
	CheckpointIndex uint64 `json:"checkpoint_index"`
	Conditions      []Condition
}

// Status returns the zero value if the member doesn't answer, and so does Plan.
func (m *Machine) Status() (s Status) {
	m.get("/v1/cluster", &s)
	return s
}

// Plan returns the members, as this one sees them.
func (m *Machine) Plan() (p spec.Members) {
	m.get("/v1/cluster/members", &p)
	return p
}

// Alarms are texts in a member's log that fail the run, although the member has gone on.
var Alarms = map[string]string{
	"panic": "has panicked",
	"the state of another member is different": "has found that states differ",
}

// Condition is a lasting fault of a member.
type Condition struct{ Kind, Name, Subject, Cause string }
