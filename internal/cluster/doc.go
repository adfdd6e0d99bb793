// Package cluster groups the packages that replicate the state machine: consensus, the log, and the streams
// between members. Read them in this order:
//
//	replica   drives Raft with a disk, a network and a clock. Its package core has Raft, the state machine, sessions and
//	          waiting requests, without I/O, so that the simulator can run it
//	storage   a data directory: write-ahead log, checkpoints, manifest
//	journal   what the changes of nodes have replaced, on disk and outside the replicated state
//	vfs       the file system below storage, and one in memory that simulates power failures
//	peer      streams between members, and the first start of a cluster
//	turn      the rule by which a member may stop
//	member    builds one member from these; it is the Backend of the front ends
//	backup    writes, schedules, verifies and restores backups
//	zkmove    imports ZooKeeper's data, and exports a state for ZooKeeper
//
// This group may import base, protocol, fsm, session, watch and op. It never imports front, and only zkmove speaks a protocol of
// clients.
package cluster
