package check

import (
	"fmt"
	"slices"

	"github.com/coord-kv/coord/op"
)

// Answers checks every response against the decision for the same attempt when the log is replayed. A repetition that
// isn't in the log, because its member knew the response, must have the first response. An attempt may be in the log
// several times if its member has sent it again, because a snapshot replaced the entry with the response. All its responses
// must then be that of the first, unless the response is no longer kept, for example because the session has ended.
func Answers(h *History) error {
	byTag, first := answers(h)
	for _, c := range h.Calls {
		for _, a := range c.Attempts {
			if a.Result == nil || (a.Result.Err != nil && a.Result.Err.Outcome == op.Unknown) {
				continue
			}
			if err := answered(c, a, byTag, first); err != nil {
				return err
			}
		}
	}
	return nil
}

// onceID identifies a request and its repetitions, by sequence number or key.
type onceID struct {
	session op.SessionID
	seq     uint64
	key     keyID
}

func idOf(r *op.Request) (onceID, bool) {
	switch {
	case r.Seq != 0:
		return onceID{session: r.Session, seq: r.Seq}, true
	case r.Key != nil:
		return onceID{key: keyID{r.Key.Principal, r.Key.Key}}, true
	}
	return onceID{}, false
}

// answers replays the log, and returns the decisions by attempt. For requests that are done only once, it also returns
// the first decision that had an effect.
func answers(h *History) (byTag map[op.Tag][]*Decision, first map[onceID]*Decision) {
	byTag, first = map[op.Tag][]*Decision{}, map[onceID]*Decision{}
	for d := range h.Replay(NewNamespace()) {
		if d.Request.Tag.Call == 0 {
			continue
		}
		byTag[d.Request.Tag] = append(byTag[d.Request.Tag], d)
		if id, ok := idOf(d.Request); ok && d.Fresh && first[id] == nil {
			first[id] = d
		}
	}
	return byTag, first
}

func inLiveSession(d *Decision) bool {
	return d.Result.Err == nil || d.Result.Err.Code != op.SessionExpired
}

func answered(c *Call, a Attempt, byTag map[op.Tag][]*Decision, first map[onceID]*Decision) error {
	decided := byTag[a.Tag]
	refused := a.Result.Err != nil && a.Result.Err.Outcome == op.Refused
	if id, _ := idOf(c.Request); !refused && first[id] != nil && !slices.ContainsFunc(decided, inLiveSession) {
		decided = append(slices.Clip(decided), first[id]) // the member may have taken the response from a snapshot
	}
	if len(decided) == 0 && !refused {
		return fmt.Errorf("%v was answered with zxid %d, but is not in the log", c, a.Result.Zxid)
	}
	var wrong error
	for _, d := range decided {
		diff := differ(a.Result, &d.Result)
		switch {
		case refused && d.Fresh:
			return fmt.Errorf("%v was refused with %s, but is in the log with zxid %d", c, code(a.Result), d.Result.Zxid)
		case refused:
		case diff == "":
			return nil
		case wrong == nil:
			wrong = fmt.Errorf("%v was answered with %s, by entry %d of the log", c, diff, d.Entry.Index)
		}
	}
	return wrong
}
