// Package plan decides the steps of deploy/zookeeper/move.sh. It does no I/O. The script repeats one round until [Decide] ends the
// run: it collects a [Report] from each server, passes them to Decide, and has the servers [Take] the step that Decide returns.
//
// The servers hold the state. Each has a [Record] with a [Plan], which says which service has the data, and each service has a
// fence: a file with which it doesn't start. These rules keep two services from serving, and either from serving old data:
//
//   - A run changes nothing before it has prepared a ballot on a majority. A server takes steps of its highest ballot only, so an older
//     run can reach at most a minority, with steps that it has sent before.
//   - The plan is the newest one among the reports of a majority. A run writes it to a majority again before it acts on it. This is
//     Paxos: no later run can miss a plan on which a run has acted.
//   - A server removes the fence of a service only if its plan names that service, and after it has fenced the other one.
//   - The plan changes only while its service is stopped and fenced on a majority, and after the other service has got the newest of
//     these files. The exception is a standby, which opens by itself; fsm/standby.go explains why that loses no write.
//
// Nothing is undone. After a failure or an interruption, the run goes on with another goal: to let the service of the plan serve.
//
// TestAllOrders checks Decide and Take on a model of three servers.
package plan
