// Package check decides whether the operations of the lab's clients keep a guarantee, such as a consistency model.
//
// A [Guarantee] sees only what the clients saw, so it can judge a running cluster. The checkers that also need the
// cluster's log are in test/check.
package check
