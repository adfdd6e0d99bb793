package frame

// Codes with which a server closes a connection, in addition to those of RFC 6455.
const (
	CloseProtocol   = 4000 // the client has violated the protocol; the last Failed frame has details
	CloseExpired    = 4001 // the session has ended
	CloseSlow       = 4002 // the client has not read for too long
	CloseDenied     = 4003 // Hello was refused, or the client's token is no longer valid
	CloseSuperseded = 4004 // the session was resumed on another connection
)
