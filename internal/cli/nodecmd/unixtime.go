package nodecmd

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/op"
)

// resolveNumber replaces a number that is above the cluster's zxid by the Unix time that it is, in seconds or milliseconds.
func resolveNumber(ctx context.Context, a *command.Invocation, moment *string) error {
	n, _ := strconv.ParseInt(*moment, 10, 64)
	t, ok := asUnixTime(n, time.Now())
	if !ok {
		return nil
	}
	res, err := (&subtreeReader{a: a}).read(ctx, &op.Exists{Path: op.Root}, op.Linearizable)
	e, refused := errors.AsType[*op.Error](err)
	var zxid op.Zxid
	switch {
	case err == nil:
		zxid = res.Zxid
	case refused && e.Code == op.Denied: // a refusal has the zxid too
		zxid = e.Zxid
	default:
		return command.Failed(err, "read the current zxid")
	}
	if op.Zxid(n) > zxid {
		*moment = command.FormatMoment(t)
	}
	return nil
}

// asUnixTime returns the time that n is, if that is in the ten years before tomorrow.
func asUnixTime(n int64, now time.Time) (time.Time, bool) {
	for _, t := range []time.Time{time.Unix(n, 0), time.UnixMilli(n)} {
		if t.After(now.AddDate(-10, 0, 0)) && t.Before(now.AddDate(0, 0, 1)) {
			return t, true
		}
	}
	return time.Time{}, false
}
