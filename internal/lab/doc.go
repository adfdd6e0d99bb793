// Package lab is the consistency lab: a page that shows consistency models hold and break on a real
// cluster.
//
// A run is a scenario on a new cluster of three members. Its clients send requests of the HTTP API,
// everything that happens becomes an [Event], and package check judges what the clients saw. The
// page draws only the events, so a live run, a replay and a saved file look the same.
//
// The scenarios are in scenarios.go and steps.go. Below this package:
//
//	cluster   three members in memory, whose links, processes and clocks the lab controls
//	check     the checkers of the consistency models; test/check has those of all other guarantees
//	ui        the page
package lab
