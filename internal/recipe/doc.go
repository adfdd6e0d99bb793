// Package recipe has what all recipes share: [Conn], [Role], names and directories. Each folder
// below it has one algorithm:
//
//	lock        locks, semaphores, elections and fence registers
//	queue       queues with acknowledgements
//	barrier     barriers and latches
//	counter     counters
//	group       groups of live members
//	once        jobs that run once in a period
//	discovery   services and their instances
//	appconfig   the configuration of applications, with versions
//	shard       shards that are spread over live workers
//
// The folders attempt, follow and waitqueue have steps that several recipes take, and recipetest
// runs recipes against a state machine in all interleavings that a seed chooses.
//
// The same code runs in the Go client over its connection, in a member for HTTP and WebSocket
// clients, and in the simulator. The files with a recipe's name in coord, api/spec, api/handler and
// cli/recipecmd only translate.
//
// A recipe has no goroutines, timers or clock. It waits only in calls of a Conn, whose
// implementation therefore controls the time and the end of waiting. The exceptions are three
// functions that only the Go client and the commands call. queue.Consume runs jobs side by side,
// and Queue.Lost watches two nodes at once; both wait for their goroutines before they return.
// lock.ExplainAside reads the reason of a loss in the background, with a time limit.
//
// Members recognise some requests by their form, paths or data, so even another order of the
// operations can change their effect. A comment "Recognised by" names the files that do so. See
// "How members recognise recipes" in docs/internals/architecture.md.
//
// Only recipetest imports fsm.
package recipe
