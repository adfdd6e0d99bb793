// Package storage manages the data directory of a member. It contains a write-ahead log in segments, the latest
// checkpoint, and a manifest (bbolt). The manifest has the name of the current checkpoint, the ids, the boot number and
// the event history.
//
// Guarantees:
//   - Data that Append has synced survives a crash of the process and a power failure.
//   - After a crash at any moment, the directory opens in the state before or after the interrupted operation.
//   - Damage to synced data is reported with file and offset, and the data is never used. Damage above the watermark,
//     which marks the end of the synced data, comes from a power failure: the log is truncated there. The store records
//     this, because a member that may have lost entries has to vote with restrictions.
//   - Whoever meets a missing, damaged or unreadable file of an open store reports it to one place, and [Store.Repair] decides what
//     follows. [Store.Verify] finds damage before the file is needed.
//   - A failed sync is never repeated, and never counts as a success. The store then takes no writes until Repair has replaced the open
//     files. Reads go on. [State] lists when a store takes writes.
//   - If a directory belongs to another member, cluster or newer version, is in use, or is accessible to other users,
//     Open returns an error that says what to do.
//
// Limitations: each Append with sync waits for the disk. Each checkpoint writes the whole state, at a limited rate.
// Most methods may be called by one goroutine only; the comments name the others.
package storage
