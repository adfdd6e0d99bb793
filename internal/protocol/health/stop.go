package health

import "fmt"

// StopVerdict says whether a member may stop now.
type StopVerdict struct {
	Member      string `json:"member" doc:"the member that answers"`
	MayStop     bool   `json:"may_stop" doc:"the member may stop now"`
	Reason      string `json:"reason" doc:"why it may stop, or what it waits for; for people"`
	AllStopping bool   `json:"all_stopping,omitempty" doc:"it may not, but every voter that is up wants to stop too"`
}

// maxLag is the number of log entries that a member may lack without counting as behind.
const maxLag = 1000

// Unavailable returns why a voter can't stand in for another one, by what the others know about it, or "".
func Unavailable(name string, up bool, behind uint64) string {
	switch {
	case !up:
		return name + " is down"
	case behind > maxLag:
		return fmt.Sprintf("%s is more than %d log entries behind", name, maxLag)
	}
	return ""
}
