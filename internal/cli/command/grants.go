package command

import (
	"encoding/base64"
	"encoding/json"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/child"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
)

// ScriptLock is a lock or term that a script was granted.
type ScriptLock struct {
	Name, Token  string // the name of a term is its directory
	Shared, Term bool   `json:",omitempty"`
	Ended        string `json:"-"` // as in the history; "" if that is unknown
}

// ScriptLocks returns the locks of COORD_LOCK_SESSION. There is at least one, whose name is empty
// if the script has unset the variables.
func ScriptLocks() (locks []ScriptLock) {
	list := os.Getenv("COORD_SESSION_LOCKS")
	if list == "" { // the script has unset it, or has passed on only the other variables
		return []ScriptLock{{Name: os.Getenv("COORD_LOCK"), Token: os.Getenv("COORD_FENCING_TOKEN")}}
	}

	for entry := range strings.SplitSeq(list, ",") {
		entry, shared := strings.CutSuffix(entry, "=shared")
		escaped, token, _ := strings.Cut(entry, "=")
		name, _ := url.QueryUnescape(escaped)
		locks = append(locks, ScriptLock{Name: name, Token: token, Shared: shared})
	}
	return locks
}

// Grants is what a process was granted in the session of one command under which it runs.
// COORD_LOCK and its like don't say to which session or cluster they belong. The session's nodes
// lack a broken lock, and include the locks of parallel jobs.
type Grants struct {
	Session, Endpoints string
	Cluster            uint64 `json:",omitempty"` // 0 if it is unknown
	SecretFile         string `json:",omitempty"` // the command itself doesn't know it, so its program adds it
	Locks              []ScriptLock
}

// SameCluster reports whether two sessions are known to be in one cluster.
func (g Grants) SameCluster(other Grants) bool {
	if g.Cluster != 0 && other.Cluster != 0 {
		return g.Cluster == other.Cluster
	}
	return g.Endpoints == other.Endpoints || endpoint.Overlap(strings.Split(g.Endpoints, ","), strings.Split(other.Endpoints, ","), false)
}

// Secret returns the secret of the session, or "" if its command has ended.
func (g Grants) Secret() string {
	b, _ := os.ReadFile(g.SecretFile)
	return strings.TrimSpace(string(b))
}

// InheritedGrants reads COORD_GRANTS. It also returns the element of that session, or nil.
func InheritedGrants(session string) (all []Grants, own *Grants) {
	text, _ := base64.RawURLEncoding.DecodeString(os.Getenv("COORD_GRANTS")) // an error leaves no valid JSON
	if json.Unmarshal(text, &all) != nil || len(all) == 0 {
		return nil, nil
	}
	if last := &all[len(all)-1]; last.SecretFile == "" {
		last.SecretFile = os.Getenv("COORD_SESSION_SECRET_FILE")
	}

	// A daemon outlives the command that has started it, and doesn't rely on its locks.
	all = slices.DeleteFunc(all, func(g Grants) bool {
		_, err := os.Stat(g.SecretFile)
		return g.Session != session && os.IsNotExist(err)
	})
	if i := slices.IndexFunc(all, func(g Grants) bool { return g.Session == session }); i >= 0 {
		own = &all[i]
	}
	return all, own
}

// maxGrantsBytes is half of what Linux allows for a variable. That is still far more locks than
// can fence one transaction.
const maxGrantsBytes = 64 << 10

// FormatGrants returns a value of COORD_GRANTS. It has no quotes, which a shell could remove.
func FormatGrants(all []Grants) string {
	b, _ := json.Marshal(all) // these types can always be encoded
	return base64.RawURLEncoding.EncodeToString(b)
}

// OuterSessions returns the sessions of the commands whose program has started this command, directly or not, if they use
// the same cluster. Waiting for what one of these sessions holds would never end.
func (a *Invocation) OuterSessions() []string {
	theirs := Grants{Endpoints: os.Getenv("COORD_ENDPOINTS")}
	if all, _ := InheritedGrants(SessionID("")); len(all) > 0 {
		theirs = all[len(all)-1]
	}
	if !theirs.SameCluster(Grants{Endpoints: strings.Join(a.Endpoints, ","), Cluster: a.cluster}) {
		return nil
	}
	return strings.Fields(os.Getenv("COORD_OUTER_SESSIONS") + " " + os.Getenv("COORD_SESSION"))
}

// SessionForProgram returns the variables and files by which a program uses s and its locks.
func (a *Invocation) SessionForProgram(s *coord.Session, locks []ScriptLock) (env []string, _ []child.Secret) {
	grants, _ := InheritedGrants("")
	grants = append(grants, Grants{Session: s.ID(), Endpoints: a.sharedEndpoints(), Cluster: a.cluster, Locks: locks})
	for own := &grants[len(grants)-1]; len(own.Locks) > 0 && len(FormatGrants(grants)) > maxGrantsBytes; {
		own.Locks = own.Locks[:len(own.Locks)/2]
	}

	env = []string{"COORD_SESSION=" + s.ID(), "COORD_OUTER_SESSIONS=" + strings.Join(a.OuterSessions(), " "), "COORD_GRANTS=" + FormatGrants(grants)}
	secret := base64.RawURLEncoding.EncodeToString(s.Secret()) + "\n"
	return env, []child.Secret{{Variable: "COORD_SESSION_SECRET_FILE", Data: []byte(secret)}}
}
