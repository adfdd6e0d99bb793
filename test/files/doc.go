// Package files damages the files of running members, and checks that no acknowledged write is lost.
//
// TestTable has a cell for each file, damage, moment and member. The members use real directories and bbolt, but run in virtual time, and
// their network is in memory. "go test" plays a sample of the cells. These commands play all of them, and a single one:
//
//	go test ./test/files -run . -all
//	go test ./test/files -all -run TestTable/checkpoint/flipped/sending/leader
//
// In a cell, the members must go on, take writes again, and end their conditions. The exception is
// a member that has lost all its files, which only saves its state. Then all members restart, and
// must have every acknowledged write. That restart is like kill -9, except at the moment "stop".
// For the cases in which a member loses its data, see docs/reference/members.md.
//
// The other tests are about single repairs, about members that can't write, and about a disk that has room again after a deletion.
package files
