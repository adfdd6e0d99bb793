// Package frame implements the binary protocol between the Go client and a member. It uses
// WebSocket messages with the subprotocol coord.v1.bin, and each message has one or more frames.
// docs/reference/websocket.md describes the order of frames.
//
// The protocol has the requests, sessions and close codes of the JSON form, with the same names,
// and refuses the same requests. It has no requests for locks, elections and instances, because its
// clients run these recipes themselves. They wait for their turn with await
// (docs/internals/decisions/0010-an-await-is-a-read-that-waits.md).
//
// # Encoding
//
// A frame has its kind (1 byte), the length of its body (uint), and the body. A sender puts all waiting frames into one message. Each
// frame has exactly one encoding, and decoders reject every other form. Bodies use the encoding of op/wire:
//
//	uint                     unsigned varint, 7 bits per byte, least significant first, in the shortest form
//	int                      zigzag, then as uint
//	byte, bool               one byte; bool is 0 or 1
//	string                   uint length, then UTF-8
//	bytes                    uint 0 for null, otherwise the length + 1, then the bytes
//	ms                       int, a duration in milliseconds
//	ns                       int, a duration in nanoseconds
//	list of x                uint count, then each
//	op, result, error, node  as package op encodes them: AppendOp, Result.Append, Error.Append, AppendNodes
//	options                  level byte (0 linearizable, 1 sequential, 2 bounded, 3 eventual), max age ms, minimum zxid uint
//
// # Frames from the client
//
// id is the client's number for the request, above 0. The response has the same id.
//
//	1  hello     id uint, client string, credentials string, then byte 0: no session; 1: open; 2: resume
//	   … open    secret bytes (16), ttl ms, name string, identity string, proof secret bytes, metadata bytes
//	   … resume  session uint, secret bytes (16), nonce uint
//	2  write     id uint, seq uint, ack uint, key string, op
//	3  read      id uint, options, op
//	4  watch     id uint, path string, scope byte (0 exact, 1 children, 2 subtree), types byte (bits 1 to 4: created, changed,
//	             deleted, acl_changed; 0: all; all four with bit 7: also end with history_gone if the rules hide a part; all four with
//	             bit 6: may leave out the counts that keep a latch closed), start byte
//	             (0 now, 1 since, 2 initial), since uint, options, data bool
//	5  unwatch   id uint, watch uint
//	6  ping      id uint
//	7  bye       id uint
//	8  await     id uint, path string, scope byte, types byte, since uint, op
//
// # Newer verbs
//
// In the handshake, a member names the verbs that it can decode, in the header Coord-Verbs. It responds to any other verb with a
// reply whose error is unsupported, and keeps the connection.
//
// A write of a new verb also gets unsupported until the cluster has the verb's state version.
//
// These verbs serve restores and queues:
//
//	42  raise_sequence  path string, next uint
//	43  receive         the queue's path string, maximum attempts int, first retry delay ms, refuse a last attempt bool. Only in a
//	                    transaction, whose zxid is the token of the receipt. op.Receive describes the result
//	44  as_zookeeper    path string, kind bool, ACL bool. Only in a transaction; see op.AsZooKeeper
//
// # Frames from the server
//
//	64  welcome        id, session, epoch, next seq uint each, ttl ms, zxid uint, oldest uint, member string, cluster uint, key
//	                   window ms, message bytes, requests, watches uint each, endpoints list of string. Responds to hello
//	65  reply          id uint, level byte, zxid uint, staleness ns, result. Responds to write, read, await, unwatch, bye
//	66  watching       watch uint, zxid uint. Responds to watch
//	67  initial        watch uint, zxid uint, list of node, more bool
//	68  events         watch uint, zxid uint, list of: zxid uint (difference to the one before), type byte, node kind byte, path
//	                   string, version int, has data bool, and if so data bytes
//	69  bookmark       watch uint, zxid uint
//	70  ended          watch uint, zxid uint, error
//	71  pong           id uint, ttl ms. Responds to ping
//	72  failed         id uint (0: the connection), error. Responds to hello, watch, ping
//	73  session_ended  session uint, error
//	74  goaway         reason string, endpoints list of string
//
// If a frame has an unknown kind, comes from the wrong side, or has a body of the wrong length, the server sends failed with id 0, and
// closes the connection with 4000.
//
// # Aliasing
//
// Strings in a decoded frame are copies. All byte slices (data of nodes, secrets, metadata) alias the message. A
// receiver that reuses its buffer must therefore finish with all frames of a message before it reads the next one.
//
// # Limitations
//
// Decoding uses memory in proportion to the length of the message, but a node of 15 bytes becomes a struct of 150
// bytes. Limit the size of messages from untrusted senders.
package frame
