// Package holders has the columns and the verdict of the table of holders.
//
// A row is a kind of client, and a column is something that may end a grant. In each cell, a holder
// works under a lock, term, run or item, while a successor waits for it. The holder works until it
// is told to stop, or until the test ends its work. It then needs [StopTime], and releases.
//
// TestHolders in test/whole plays the rows that can run in virtual time. TestHolders in test/e2e
// plays those that need processes.
package holders

import (
	"fmt"
	"time"
)

const (
	TTL      = 15 * time.Second // of the holder's session: the default
	StopTime = 2 * time.Second  // for which a holder goes on working after it was told to stop
)

// Limits for the time in which nobody works.
const (
	prompt = 3 * time.Second // a failed item's retry delay, and the members' timers
	expiry = TTL + prompt
	outage = expiry + TTL/2 // a new leader prolongs sessions
)

// The exceptions, in which the successor may begin early. The manual has the same list.
const (
	Force     = "An operator uses force."
	Abandoned = "The program gives the grant up before it has stopped."
	Late      = "The holder is paused, or needs more than its time to stop."
	Severed   = "A proxy or firewall closes the connection of a `hold`."
)

// Ending is a column.
type Ending struct {
	Name      string
	Within    time.Duration // in which the successor begins after the holder has stopped
	Harmless  bool          // the holder must not be told to stop
	Exception string        // "" if the two must not overlap
	TermsOnly bool
	ItemsOnly bool
}

// Endings are the columns.
var Endings = []Ending{
	{Name: "program finishes", Within: prompt, Harmless: true},
	{Name: "program is cancelled", Within: prompt},
	{Name: "program shuts its client down", Within: prompt},
	{Name: "program is killed", Within: expiry},
	{Name: "program is cut off", Within: expiry + TTL}, // a hold lasts until TCP gives up
	{Name: "program reconnects", Within: prompt, Harmless: true},

	{Name: "member stops", Within: expiry},
	{Name: "member crashes", Within: outage},
	{Name: "member freezes", Within: outage},
	{Name: "member is cut off briefly", Within: outage},
	{Name: "member is cut off", Within: outage},
	{Name: "majority is lost", Within: outage + TTL}, // for one TTL

	{Name: "token expires", Within: expiry},
	{Name: "token is removed", Within: expiry},
	{Name: "account is removed", Within: expiry},
	{Name: "permission is lost", Within: expiry},

	{Name: "transfer", Within: prompt, TermsOnly: true},
	{Name: "transfer during an upload", Within: expiry, TermsOnly: true},
	{Name: "transfer during a download", Within: expiry, TermsOnly: true},
	{Name: "transfer while the permission is lost", Within: expiry, TermsOnly: true},
	{Name: "transfer after the permission is back", Within: expiry, TermsOnly: true},
	{Name: "transfer and the token is removed", Within: expiry, TermsOnly: true},
	{Name: "transfer and the member stops", Within: expiry, TermsOnly: true},
	{Name: "transfer while the program is cut off", Within: expiry, TermsOnly: true},

	{Name: "cleanup", Within: prompt, Harmless: true},
	{Name: "undo", Within: prompt, Harmless: true},
	{Name: "import", Within: prompt, Harmless: true},

	{Name: "grant is broken", Within: prompt, Exception: Force},
	{Name: "grant is broken during a download", Within: prompt, Exception: Force},
	{Name: "item is failed and retried", Within: prompt, Exception: Force, ItemsOnly: true},
	{Name: "session is killed", Within: prompt, Exception: Force},
	{Name: "program releases early", Within: prompt, Exception: Abandoned},
	{Name: "program is paused", Within: prompt, Exception: Late},
	{Name: "proxy closes a hold", Within: prompt, Exception: Severed},
}

// Cell is what has happened in a cell. A zero time means never.
type Cell struct {
	Told      time.Time // the holder's client has told it to stop
	Stopped   time.Time // the holder's work has ended
	Successor time.Time // the successor's work has begun
}

// Judge returns what is wrong with a cell. slack is added to each limit of time, for a test in real
// time.
func (e Ending) Judge(c Cell, slack time.Duration) error {
	idle := c.Successor.Sub(c.Stopped)
	switch {
	case c.Stopped.IsZero():
		return fmt.Errorf("%s: the holder never stopped", e.Name)
	case c.Successor.IsZero():
		return fmt.Errorf("%s: the successor never began", e.Name)
	case e.Harmless && !c.Told.IsZero():
		return fmt.Errorf("%s: the holder was told to stop, want it to keep its grant", e.Name)
	case idle < 0 && e.Exception == "":
		return fmt.Errorf("%s: two holders worked for %v", e.Name, -idle)
	case -idle > TTL+StopTime+slack && e.Exception != Late:
		return fmt.Errorf("%s: two holders worked for %v, want the first to notice within %v", e.Name, -idle, TTL)
	case idle > e.Within+slack:
		return fmt.Errorf("%s: nobody worked for %v, want at most %v", e.Name, idle, e.Within+slack)
	}
	return nil
}
