// Package frame implements the binary protocol between the Go client and a member. It uses WebSocket messages with the
// subprotocol coord.v1.bin, and each message has one or more frames. docs/internals/binary-protocol.md describes the format
// of each frame, and docs/websocket.md the order of frames.
//
// A frame has its kind, the length of its body as a varint, and the body in the encoding of op/wire. A sender puts all
// waiting frames into one message. Each frame has exactly one encoding, and decoders reject every other form.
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
