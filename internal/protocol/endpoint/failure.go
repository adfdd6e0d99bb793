package endpoint

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"

	"github.com/coord-kv/coord/op"
)

// Failure says why a client can't use an endpoint. The Go client puts it into the chain of its errors, because their texts join
// the reasons of all endpoints.
type Failure string

// The failures.
const (
	Unreachable     Failure = "unreachable" // nothing listens, or the name doesn't resolve
	Timeout         Failure = "timeout"     // the process is frozen, or packets are lost
	Starting        Failure = "starting"    // the member loads its data, or waits for the others; FailureOf never returns it
	NoLeader        Failure = "no_leader"
	NoSocket        Failure = "socket"
	Unauthenticated Failure = "unauthenticated"
	HostName        Failure = "host_name"
	Foreign         Failure = "foreign" // a proxy or another server has answered instead of a member
	Limit           Failure = "limit"
	AccountLimit    Failure = "account_limit"
	Full            Failure = "full"    // a member has no memory or disk space for a new session
	TooOld          Failure = "too_old" // the member's release is older than the support window
	NeedsTLS        Failure = "needs_tls"
	NoTLS           Failure = "no_tls"
	UnknownCA       Failure = "unknown_ca"
	ServerCert      Failure = "server_certificate"
	ClientCert      Failure = "client_certificate"
)

// ErrProxyRefusal is the cause of a 401 or 403 that isn't a member's, and so ends no session. It is
// no Failure, because the advice is the same as for a member's refusal.
var ErrProxyRefusal = errors.New("refused by a proxy")

const viaSocket = "on a member's machine, -e unix:DATA_DIR/admin.sock needs no token or certificate"

func (f Failure) Error() string { return string(f) }

// Runs reports whether the failure proves that a server runs at the endpoint. A proxy that answers for itself doesn't count.
func (f Failure) Runs() bool {
	return f != Unreachable && f != Timeout && f != NoSocket && f != Foreign && f != ""
}

// Advice returns the next step for the user of a command.
func (f Failure) Advice() string {
	switch f {
	case HostName:
		return "use an IP address in --endpoints, until the members have this name in --allow-host"
	case Foreign:
		return "a proxy or another server has answered: does --endpoints lack a prefix, as in http://HOST:PORT/coord? Does the proxy reach a member?"
	case Starting:
		return "start the members that it waits for, or wait until it has loaded its data; its log has the details"
	case NoLeader:
		return "bring a majority of the members back; see which are missing with coord status"
	case Limit:
		return "raise the limit that the error names, or run this command from another address"
	case AccountLimit:
		return "see the account's limits and use with coord whoami, or wait longer with --timeout"
	case Full:
		return "start the workers of a backlog, delete data, or give the members more memory or disk space; coord status shows what is full"
	case TooOld:
		return "use the command of the members' release until they are upgraded"
	case Unauthenticated:
		return "put a valid token into your token file or COORD_TOKEN, store it with coord contexts add, or set COORD_TLS_DIR to a client certificate; " + viaSocket
	case NoSocket:
		return "is the member running, and is this DATA_DIR/admin.sock? The socket moves with its directory, " +
			"and only the member's user and root can use it"
	case UnknownCA, NeedsTLS:
		return "name the cluster's CA with --cacert, --tls-dir or COORD_TLS_DIR, and use https:// in --endpoints"
	case NoTLS:
		return "this port doesn't use TLS: use http:// or another port in --endpoints"
	case ClientCert:
		return "use a client certificate from a CA in the member's ca.crt; neither may have expired; " + viaSocket
	case ServerCert:
		return "use a host name that the member's certificate has; if that certificate or its CA has expired, renew it, and give this client the new ca.crt; " + viaSocket
	}
	return "is it running? coord dev starts a service; --endpoints or COORD_ENDPOINTS says where it is"
}

// FailureOf classifies the error of a request that an endpoint hasn't served.
func FailureOf(err error) Failure {
	if f, ok := errors.AsType[Failure](err); ok {
		return f
	}
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		switch _, unknown := errors.AsType[x509.UnknownAuthorityError](err); {
		case unknown:
			return UnknownCA
		case len(e.UnverifiedCertificates) == 0: // package certs has found that the member wouldn't accept the client's
			return ClientCert
		}
		return ServerCert
	}
	network, _ := errors.AsType[*net.OpError](err)
	_, notTLS := errors.AsType[tls.RecordHeaderError](err)
	switch {
	case errors.Is(err, &op.Error{Code: op.Unauthenticated}):
		return Unauthenticated
	case errors.Is(err, &op.Error{Code: op.RateLimited}):
		return AccountLimit
	case errors.Is(err, &op.Error{Code: op.Overloaded}), errors.Is(err, &op.Error{Code: op.QuotaExceeded}):
		return Limit
	case errors.Is(err, &op.Error{Code: op.NoSpace}):
		return Full
	case errors.Is(err, &op.Error{Code: op.NoLeader}):
		return NoLeader
	case notTLS, errors.Is(err, http.ErrSchemeMismatch):
		return NoTLS
	case network != nil && network.Op == "remote error": // an alert of TLS
		return ClientCert
	case network != nil && network.Op == "dial" && network.Net == "unix":
		return NoSocket
	case errors.Is(err, context.DeadlineExceeded):
		return Timeout
	}
	return Unreachable
}
