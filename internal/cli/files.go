package cli

import "fmt"

// ownFiles is the number of open files that are reserved for the members of this process: logs, checkpoints and
// streams. A member that can't open a file stops, and clients must not be able to cause that by opening connections.
const ownFiles = 256

// maxConns returns the maximum number of connections of each member. may is the configured number, and files the limit
// of open files, because each connection needs one. The second result is a message if the number had to be reduced,
// otherwise "".
func maxConns(may, members, files int) (int, string) {
	room := max(files-ownFiles, files/2) / members
	if may <= room {
		return may, ""
	}
	return room, fmt.Sprintf("at most %d connections are taken, not %d, because this process may open no more than %d files: "+
		"raise that (ulimit -n, or LimitNOFILE= of systemd)", room, may, files)
}
