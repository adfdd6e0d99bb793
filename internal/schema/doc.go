// Package schema groups what recipes, commands and the state machine must agree on about the stored
// state. Decisions of the state machine depend on it, so a change needs a new state version, and
// must suit the stored data of every release:
//
//	locknode      the names of lock nodes, which the recipes build and the state machine reads
//	queuenode     the same for queues, with the rules of attempts and their delays
//	recipenode    the same for jobs, double barriers, latches, shards and configurations
//	rulekey       how the state tells the access rule of a prefix from that of a path
//	stateversion  what each state version adds
package schema
