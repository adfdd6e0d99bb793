package spec

// TakeBackup downloads a backup.
var TakeBackup = newRoute[None, None](Info{
	Method: "GET", Path: "/v1/cluster/backup", ID: "takeBackup", Needs: Administrator,
	Summary: "Download a backup",
	Detail: "The backup has every write that was acknowledged before the request, unless the member can't write, and reaches no " +
		"member that serves. A member sends one backup at a time, and " +
		"refuses further requests with `overloaded`. `coord backup verify` checks the file, and `coord restore` makes a new cluster of it.",
	Answer: "The backup, as a stream.", Formats: []string{string(Raw)},
})
