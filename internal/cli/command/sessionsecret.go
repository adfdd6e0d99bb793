package command

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/protocol/callerenv"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
	"github.com/coord-kv/coord/internal/protocol/support"
	"github.com/coord-kv/coord/internal/recipe"
)

// SessionID returns the session from the flag or the environment. Its secret comes only from the environment, because
// other users of the machine can see command lines.
func SessionID(flag string) string {
	if flag != "" {
		return flag
	}
	return os.Getenv("COORD_SESSION")
}

// SessionSecret returns the secret of SessionID(flag). Commands such as coord lock give it to their
// program in a file. They leave COORD_SESSION_SECRET, which the program may need for another session.
func SessionSecret(flag string) string {
	if _, own := InheritedGrants(SessionID(flag)); own != nil && own.Secret() != "" {
		return own.Secret()
	}
	if s := os.Getenv("COORD_SESSION_SECRET"); s != "" {
		return s
	}
	b, _ := os.ReadFile(os.Getenv("COORD_SESSION_SECRET_FILE")) // without the file, the secret is empty
	return strings.TrimSpace(string(b))
}

// secretOrigin is the cluster that has issued a secret.
type secretOrigin struct {
	cluster   string // as in support.ClusterHeader; "" if it is unknown
	endpoints string
}

// originVariable binds an exported secret to its cluster. It begins with the secret's digest,
// because a script may set another secret by hand, and the IDs of sessions repeat among clusters.
const originVariable = "COORD_SESSION_ORIGIN"

func secretDigest(secret string) string {
	return callerenv.Digest(func(string) string { return secret }, "COORD_SESSION_SECRET")
}

// ExportSecret prints the lines that give a shell a secret, which belongs to the cluster of answer.
func (a *Invocation) ExportSecret(secret string, answer *coord.Answer) {
	origin := secretDigest(secret) + "," + answer.Header.Get(support.ClusterHeader) + "," + a.sharedEndpoints()
	a.Out.Line("export COORD_SESSION_SECRET=%s", secret)
	a.Out.Line("export %s=%s", originVariable, ShellQuote(origin))
}

// originOf finds a secret among those of outer commands and of ExportSecret.
func originOf(session, secret string) secretOrigin {
	all, _ := InheritedGrants(session)
	if i := slices.IndexFunc(all, func(g Grants) bool { return g.Secret() == secret }); i >= 0 {
		return secretOrigin{support.PublicClusterID(all[i].Cluster), all[i].Endpoints}
	}
	if f := strings.SplitN(os.Getenv(originVariable), ",", 3); len(f) == 3 && f[0] == secretDigest(secret) {
		return secretOrigin{f[1], f[2]}
	}
	return secretOrigin{}
}

// SecretToSend returns SessionSecret(id), or an error if there is none, or if it belongs to another
// cluster. Going on without the session instead would drop the guard of a transaction.
func (a *Invocation) SecretToSend(ctx context.Context, id string) (string, error) {
	secret := SessionSecret(id)
	if secret == "" {
		return "", NoSecret(id)
	}
	return secret, a.checkOrigin(ctx, originOf(id, secret),
		"name the session's cluster with --context or --endpoints; to work without that session and its locks, put COORD_SESSION= before this command")
}

// PreviousSecret returns COORD_PREVIOUS_SECRET, or an error if it belongs to another cluster.
func (a *Invocation) PreviousSecret(ctx context.Context) (string, error) {
	secret := os.Getenv("COORD_PREVIOUS_SECRET")
	if secret == "" {
		return "", nil
	}
	return secret, a.checkOrigin(ctx, originOf("", secret), "unset COORD_PREVIOUS_SECRET")
}

// checkOrigin returns an error with the step next if a secret belongs to another cluster. Other
// endpoints may still be the same cluster, such as a member's socket, so its ID decides.
func (a *Invocation) checkOrigin(ctx context.Context, origin secretOrigin, next string) error {
	if origin.cluster == "" || endpoint.Covers(strings.Split(origin.endpoints, ","), a.Endpoints, false) {
		return nil
	}

	cluster, err := a.publicClusterID(ctx)
	if err != nil {
		return NotReached(err, "find out whether the session belongs to this cluster")
	}
	if cluster != origin.cluster {
		return &Error{
			Code: ExitDenied, Err: fmt.Errorf("the session belongs to another cluster than %s", a.clusterName()),
			Why: "it was opened at " + origin.endpoints + ", so its secret isn't sent", Next: next,
		}
	}
	return nil
}

// publicClusterID tries HTTP first, because a script may be behind a proxy without WebSocket. A
// proxy may also hide the header, and members of release 0.11 don't send it.
func (a *Invocation) publicClusterID(ctx context.Context) (string, error) {
	_, answer, err := Ask(ctx, a, spec.WhoAmI, &spec.None{})
	if err != nil {
		return "", err
	}
	if id := answer.Header.Get(support.ClusterHeader); id != "" {
		return id, nil
	}

	client, err := a.Dial(ctx)
	if err != nil {
		return "", err
	}
	defer client.Close()
	return support.PublicClusterID(client.Conn().(recipe.Identifier).ClusterID()), nil
}

// NoSecret returns the error for a request in a session whose secret isn't set.
func NoSecret(id string) error {
	e := &Error{
		Code: ExitDenied, Err: fmt.Errorf("the secret of session %s is missing", id),
		Why:  "requests in a session need its secret",
		Next: "set COORD_SESSION_SECRET to the secret that was printed when the session was opened",
	}
	if _, own := InheritedGrants(id); own != nil {
		e.Why += "; the outer command has ended, or runs as another user"
		e.Next = withoutSession
	}
	return e
}

const withoutSession = "to work without that session, put COORD_SESSION= before this command; its locks then guard only writes with --fence"
