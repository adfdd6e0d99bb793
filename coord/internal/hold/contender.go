package hold

import (
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/recipe/lock"
)

// Contenders converts participants to the type of the client's API.
func Contenders(list []lock.Participant) []coord.Contender {
	var out []coord.Contender
	for _, c := range list {
		out = append(out, coord.Contender{
			Owner: c.Owner, Metadata: c.Metadata, Session: c.Session.String(), Token: c.Token, Priority: c.Priority,
			Shared: c.Shared, Since: c.Since.Std(),
		})
	}
	return out
}

// History converts past holders to the type of the client's API.
func History(list []lock.PastHolder) []coord.Tenure {
	var out []coord.Tenure
	for _, t := range list {
		past := coord.Tenure{
			Token: t.Token, Owner: t.Owner, Session: t.Session.String(), Since: t.Since.Std(), Ended: t.Ended, By: t.By,
		}
		if t.Until != 0 {
			past.Until = t.Until.Std()
		}
		out = append(out, past)
	}
	return out
}
