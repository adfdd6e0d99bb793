// Package peer sends frames between the members of a cluster over TCP.
//
// A [Network] keeps one outgoing stream of each [Class] to every other member: Urgent for frames that must not wait
// behind data (heartbeats, votes and their responses), and Bulk for data. The other member does the same, so there are
// four connections between two members, and a large frame can't delay a heartbeat. A snapshot uses a connection of its
// own. The package checks who has sent a frame and that it is undamaged. The [Handler] interprets the content.
//
// # Guarantees
//
//   - Within a stream, frames arrive complete, in the order of the calls of [Network.Send], and at most once.
//   - Frames are lost only if Send returns false or a stream breaks. In the latter case, Handler.StreamDown is called
//     after the last frame of the old stream and before the first frame of the next one.
//   - Two members have a stream only if each has sent its id, the cluster, and a boot number that isn't lower than a
//     known one. Otherwise the connection is refused with a reason.
//   - With [TLS], each side proves by its certificate that it has the name that belongs to its id. Nothing in a
//     greeting takes effect before this check.
//   - If the process of another member ends, its connections close, which is detected at once. A frozen or unreachable
//     member is detected after Config.SilenceTimeout.
//   - A stream on which data arrives is never broken, however slow the link is. A link that is slow, or loses large
//     packets, is a condition. Urgent streams use small packets, and so do the others while large ones are lost.
//   - Memory use is limited, whatever arrives on the port. Lengths are checked before memory is allocated, and large
//     frames are allocated as they arrive. The number and lifetime of connections without a completed handshake are
//     limited.
//
// # First start
//
// Members that have never voted find each other with [Bootstrap]. It asks every member on a configured list with
// [Meet], and creates the cluster only if all are fresh and know each other by the same ids. A Network answers these
// requests at any time, also before it knows its cluster.
//
// If the cluster exists, its members refuse the request until they have given the new member a seat. A restored member
// looks for fresh members with [Network.Founders].
//
// # Changing members
//
// Only members that [Network.SetPeers] lists get streams. A member that was away has an outdated list. So each member
// introduces itself, also by [Meet], to those with which it lacks a stream. Their Handler can then add its id and
// address, or answer with [ErrRemoved].
//
// # Limitations
//
// Unless [TLS] is required, anyone who can connect can claim the id of a member with a high boot number, and thereby
// shut out the real one.
//
// A Handler that blocks in Receive stops its stream, and breaks it after SilenceTimeout. A frame without an
// answer may have arrived.
package peer
