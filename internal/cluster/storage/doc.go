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
//   - If another program deletes files of an open store, Repair reports that, and restores what it can.
//   - If a directory belongs to another member, cluster or newer version, is in use, or is accessible to other users,
//     Open returns an error that says what to do.
//
// Limitations: each Append with sync waits for the disk. Each checkpoint writes the whole state, at a limited rate.
// After a failed write nobody knows what is on the disk, so a failed call is never repeated, and the process has to
// end. Most methods may be called by one goroutine only; the comments name the others.
package storage
