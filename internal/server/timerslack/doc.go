// Package timerslack lets the kernel end the sleeps of this process up to a millisecond late, so that Go's monitor thread
// wakes less often.
//
// That thread goes to sleep whenever the process is idle. The next blocking system call wakes it, and it then polls every 20 µs.
// A member with one request at a time pays for that in every sync: with a fifth of its CPU time, and on a virtual machine with a
// tenth of its rate. With slack, the thread mostly stays in one long sleep.
//
// Only the main package should use it, because Raise changes a setting of the whole process.
package timerslack
