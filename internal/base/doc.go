// Package base groups the helpers that know nothing of coord's data or protocols:
//
//	atomicfile replaces a file, so that a crash leaves the old content or the new
//	certs      reads, reloads and creates TLS certificates
//	datafile   parses the YAML, JSON and .env files that users write
//	iolock     a lock that may be held during I/O
//	lazy       compiles a regular expression at its first use
//	manual     words a reference to a page of the manual
//	memnet     a listener for connections within the process
//	memory     finds out how much memory the process may use, and keeps it below that
//	phrase     words quantities and lists for messages
//	socket     reads and writes sockets without waiting, and watches idle ones
//	suggest    finds the name that a misspelt one may mean
//	suspend    measures the time in which the machine sleeps
//	units      reads durations, sizes and counts as people write them
//	userfile   reads files that users write, in the encodings that editors and other programs use
//	vfs        the file system, and one in memory that simulates power failures
//	wakeup     sleeps until a context ends, and wakes a goroutine without blocking
package base
