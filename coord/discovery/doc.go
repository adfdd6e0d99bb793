// Package discovery has service discovery. Programs register their addresses, and other programs find them by the name
// of the service.
//
// [Keep] keeps an instance registered and runs its health checks; [Register] does so for one
// session. [Resolve] returns the instances of a service, and [Watch] follows them. A [Balancer]
// distributes calls among the instances, also as an http.RoundTripper. The same services are
// available with curl below /v1/services, and with the command coord services. See
// docs/guide/discovery.md for an introduction.
//
// # Guarantees
//
//   - An instance is removed when its Registration is closed, or when the session that registered it ends. A
//     Registration never affects a later instance with the same id.
//   - The status of an instance comes from its own checks and from SetStatus. With checks, it is critical until
//     they have passed. If a status can't be written, it is written after the next check.
//   - If an operator has set a worse status over HTTP, that status stays until an operator changes it, also if the id is
//     registered again.
//   - Watch yields the current instances first, and always the latest state in the end. It may combine several changes.
//   - A Balancer and a Watch keep the last known instances while no member can be reached.
//
// # Limitations
//
// If a machine fails, its instances keep their last status until the session expires. Be ready to try another instance,
// as the Balancer's Transport does. Passing means that the instance has passed its own checks, not that you can reach
// it.
//
// Each change of an instance is a write, and every watcher of the service reads that instance.
package discovery
