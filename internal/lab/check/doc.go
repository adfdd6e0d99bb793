// Package check decides whether the operations of the lab's clients keep a guarantee, such as a consistency model.
//
// A consistency model is kept if the operations can be put in an order that the model allows, and in which each read returns
// the value of the latest write. That needn't be the order of the cluster's log. Zxids only save the search in the common case,
// and name the operations of a violation.
//
// A [Guarantee] sees only what the clients saw, so it can judge a running cluster. The checkers that also need the
// cluster's log are in test/check.
package check
