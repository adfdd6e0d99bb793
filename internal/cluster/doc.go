// Package cluster groups the packages that replicate the state machine: consensus, the log, and the
// streams between members. Read them in this order:
//
//	replica   drives Raft with a disk, a network and a clock. Its package core has Raft, the state machine, sessions and
//	          waiting requests, without I/O, so that the simulator can run it
//	storage   a data directory: write-ahead log, checkpoints, manifest
//	peer      streams between members, and the first start of a cluster
//	maystop   the rule by which a member may stop
//	member    builds one member from these; it is the Backend of the front ends
//	backup    writes, schedules, verifies and restores backups
package cluster
