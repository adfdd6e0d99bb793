// Package server puts a member together with its front ends, and runs them. [Run] is all that "coord serve" and
// "coord dev" do after they have read their flags.
//
// It starts the parts in this order: the certificates and the audit log; the member (internal/cluster/member), which
// opens the data directory; what the front ends share (pools, identities, metrics); the front ends. SIGHUP reloads the
// certificates and the SASL users, and reopens the audit log.
//
// It stops them in this order: the front ends refuse new requests and send their clients to other members; the member
// hands over its leadership; requests in progress are finished; the member stops. A member that reaches no majority
// doesn't wait for the requests.
//
// Below it:
//
//	config   the table of a member's options, from which flags, variables, file keys and their page are made
//	gcpace   paces the garbage collector of the process
//	spool    writes the log in the background, so that no member waits for standard error
//
// This group may import api, and all groups except cli and lab.
package server
