package memory

import "syscall"

// dataLimit returns the limit of writable memory, which systemd calls LimitDATA.
func dataLimit() (uint64, error) {
	var l syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_DATA, &l)
	return l.Cur, err
}
