package command

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/coord-kv/coord/coord"
)

// Download sends a request whose answer may have any length, and passes the body to read. what is for messages, such as
// "the backup". --timeout limits each wait for the member, but not the time that read takes. The error is that of
// the request, or that of read.
func (a *Invocation) Download(ctx context.Context, r *coord.Request, what string, read func(io.Reader) error) error {
	return a.Stream(ctx, r, what, func(body io.Reader) error { return read(a.ProgressReader(body, "downloading "+what, 0)) })
}

// Stream is Download for a caller that shows the progress itself.
func (a *Invocation) Stream(ctx context.Context, r *coord.Request, what string, read func(io.Reader) error) error {
	asking, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	a.Progress("waiting for %s", what)
	body, err := a.Client.Download(asking, r)
	if err != nil {
		return err
	}
	defer body.Close()
	defer context.AfterFunc(ctx, func() { body.Close() })()
	return read(timedReader{ctx, body, a.Timeout, what})
}

// timedReader ends a download if one Read takes too long.
type timedReader struct {
	ctx   context.Context // ends if the user interrupts the command
	body  io.ReadCloser
	limit time.Duration
	what  string
}

func (r timedReader) Read(p []byte) (int, error) {
	timer := time.AfterFunc(r.limit, func() { r.body.Close() })
	n, err := r.body.Read(p)
	late := !timer.Stop()
	if !late && (err == nil || err == io.EOF) {
		return n, err
	}
	failed := &Error{Code: ExitUnavailable, Err: fmt.Errorf("the download of %s broke off", r.what), Next: "try again"}
	switch {
	case r.ctx.Err() != nil:
		failed.Why = "interrupted"
	case late:
		failed.Why = fmt.Sprintf("the member sent nothing for %s (--timeout)", r.limit)
	default:
		failed.Why = err.Error()
		failed.Next = "try again; if the output goes to a program that pauses, use a file, or raise the member's write-timeout"
	}
	return n, failed
}
