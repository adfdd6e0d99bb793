// Package guards tests each guard of a write against each way to write that accepts it. A guard is
// a fencing token, a version or ETag, an idempotency key, or a time to live. It must be honoured,
// or the write must be refused before anything changes.
//
// The lists of routes, operations, Go calls and commands come from the code, so a new write fails
// the test until it has a row. With -v, the test prints the number of cells.
package guards
