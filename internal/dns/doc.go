// Package dns is the DNS front end. It returns registered services as SRV, A and AAAA records, for
// programs without a coord client. It runs only if an address for it is configured.
//
//	NAME.service.coord         A, AAAA, SRV: the usable instances; see discovery.InUse
//	TAG.NAME.service.coord     those of them that have a tag
//	_NAME._tcp.service.coord   SRV, as in RFC 2782
//	HEX.addr.coord             A or AAAA: the address in the name, to which SRV records point
//
// Guarantees: a response comes from one state of the member and has only instances that are usable
// in it. A service without instances is NXDOMAIN. If there are no records to return, for example
// because all instances are critical, the response is an empty NOERROR, or SERVFAIL if a host name
// couldn't be resolved. A response over UDP has at most 1232 bytes, and the TC flag if that isn't
// enough. Over TCP it is complete, up to 500 instances, which are selected at random if there are
// more. Services that not everyone may read aren't returned. Without EDNS, UDP has 512 bytes. The
// SRV record of an instance with a host name has that name.
//
// Limitations: reads are eventually consistent. Without Config.Stale, there is no limit to the age
// of the state. Resolvers may cache responses for the TTL of one second. Each query reads all
// instances of its service. There is no TLS, authentication, zone transfer, recursion or DNSSEC.
// Don't make the server available on the internet.
package dns
