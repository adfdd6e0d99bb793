// Package tree has the persistent containers of the replicated state machine. One writer creates new versions while any
// number of readers use old ones, without locks or registration. The garbage collector frees a version when its last
// reader drops it.
//
//   - [Table] is a hash table of entries that contain their key.
//   - [Map] is a hash map; its published versions are [Snap]s.
//   - [Names] is an ordered set of short strings: the names of a node's children. A name can have a short value.
//   - [Set] is an ordered set of any type that knows the position of each key.
//   - [Epoch] tells the others what they may still change in place.
//
// # Versions
//
// A state machine has one Epoch, which all its containers use. To publish a version, it takes a Snapshot of each Map,
// puts these and the Names and Sets below one root, calls Bump once, and stores the root where readers load it (an
// atomic pointer). The guarantee is:
//
//	Whatever was obtained before a Bump never changes after it.
//
// Between two Bumps, the containers change in place what they have created since the first one. A thousand inserts into
// one directory therefore copy its upper nodes only once. This also means that within an epoch, Insert and Delete
// invalidate the Names or Set that they are called on: use only the result. An extra Bump is always safe, and preserves
// a version to return to. It costs the copies that follow.
//
// # Limitations
//
//   - Readers may only use what was created before a Bump. Reading a Snapshot while the writer continues without a Bump
//     is a data race.
//   - A container must not move to another Epoch, because two Epochs can reach the same number.
//   - The order of a Map differs in each process. No result of the state machine may depend on it.
//   - A name read from Names shares memory with its neighbours and keeps them in memory, usually up to 240 bytes, or
//     1,024 with values, or eight long names. Clone a name to keep it for long.
//   - Names of several hundred bytes reduce the fan-out of a directory, down to two. It stays correct but gets slower.
package tree

// Epoch counts the versions that a writer has published. Each node has the number of the epoch that created it. Nodes
// of the current epoch aren't published yet and are changed in place; all others are copied first. The zero value is
// ready to use. Only the writer uses the Epoch.
type Epoch struct{ n uint64 }

// Bump ends the epoch: nothing that exists now will change any more.
func (e *Epoch) Bump() { e.n++ }
