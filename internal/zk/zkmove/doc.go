// Package zkmove turns ZooKeeper's data into a state of coord, and a state into a snapshot from which ZooKeeper starts.
//
// An import reads files (files.go) or a running ensemble (live.go) into a copy of ZooKeeper's tree (tree.go). It then reports what
// coord can't hold (inspect.go), and builds the state (import.go).
// It also compares the options of the member that takes over with zoo.cfg (successor.go).
// Of several servers, an import or export uses the newest (newest.go), and only if none of them runs (running.go).
//
// The import of a running voter (standby.go) gives the state of a standby. A follower (follow.go) then reads that server's log as it
// grows (tail.go), and keeps the server from starting once the cluster takes over (fence.go).
//
// Package plan decides the steps of deploy/zookeeper/move.sh, and package host takes them on a server.
//
// Guarantees: an import opens ZooKeeper's files only to read them. No length in a file sizes an allocation before the bytes have
// arrived. Whatever the files show to be missing or damaged is an error or a warning. The formats are those of ZooKeeper 3.4 to 3.9.
package zkmove
