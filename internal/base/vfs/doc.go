// Package vfs is the interface between storage and the disk. It has the few file operations that a write-ahead log and
// checkpoints need, and defines what survives a power failure.
//
// There are two file systems and a wrapper. OS is the real one. Mem is in memory. It knows which bytes and names a real
// disk would have kept, so that Crash can lose the others. Hooked calls a function before each operation of another
// file system. The function can record the operation, or make it fail before or after it takes effect.
//
// # What survives a power failure
//
//   - Bytes in a file survive after File.Sync has returned. Before that, each 512-byte sector may have its old content,
//     the new one, or any version in between.
//   - A sector that isn't being written keeps its content. One that is being rewritten has the old content or the new
//     one, never a mixture.
//   - The creation, renaming or removal of a name survives after FS.SyncDir of its directory has returned. Before that,
//     each of these may be undone separately. A rename is atomic.
//   - File.Sync doesn't make the file's name durable, and SyncDir doesn't make its content durable.
//   - A removed file can still be read through open handles.
//
// # Limitations
//
// After a failed Sync, the content on disk is unknown. The kernel may have dropped the data, and a second Sync could
// succeed without it (Rebello et al., "Can Applications Recover from fsync Failures?", USENIX ATC 2020). Callers must
// never retry a Sync.
package vfs
