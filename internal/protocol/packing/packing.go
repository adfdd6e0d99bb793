// Package packing says from which size the state machine packs small leaves into their parents. That changes no result, so
// members needn't agree on it.
//
// It is a package of its own, so that tests of whole clusters can pack small trees although fsm exports no option.
package packing

// From is the number of nodes in the hash table from which new leaves are packed. A packed leaf needs much less memory, but
// takes two to three times as long to read or change. Up to this size, the table needs a few hundred megabytes, so speed
// comes first.
//
// Only tests change it, before they create a state machine.
var From = 1 << 20
