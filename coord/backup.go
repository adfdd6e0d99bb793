package coord

import (
	"context"
	"io"
	"net/http"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/protocol/endpoint"
)

// Backup starts the download of a backup with all acknowledged writes. The client must be an administrator. ctx limits
// only the wait for a member that answers; Close ends the download, also during a Read.
func (c *Client) Backup(ctx context.Context) (io.ReadCloser, error) {
	return c.Download(ctx, &Request{Method: spec.TakeBackup.Method, Path: spec.TakeBackup.Path})
}

// Download is like Do for a response of any length, such as that of spec.ExportSubtree: it returns the body unread. ctx
// limits only the wait for a member that answers; Close ends the download, also during a Read.
func (c *Client) Download(ctx context.Context, r *Request) (io.ReadCloser, error) {
	ctx, end := c.cfg.trace.begin(ctx, r.traced(r.Method))
	var body io.ReadCloser
	_, err := c.failOver(ctx, r, 0, func(ctx context.Context, e endpoint.Endpoint, r *Request) (_ *Answer, err error) {
		body, err = c.cfg.download(ctx, e, r)
		return nil, err
	})
	end(err)
	return body, err
}

// download is like send, but returns the body unread. The body outlives ctx.
func (c *config) download(ctx context.Context, e endpoint.Endpoint, r *Request) (io.ReadCloser, error) {
	life, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, func() { cancel(ctx.Err()) })()
	resp, err := c.begin(life, e, r)
	if err != nil {
		cancel(nil)
		return nil, err
	}
	body := downloadBody{resp.Body, cancel}
	if resp.StatusCode != http.StatusOK {
		defer body.Close()
		text, _ := io.ReadAll(io.LimitReader(body, maxMessage))
		return nil, c.answerError(e, resp, text)
	}
	return body, nil
}

type downloadBody struct {
	io.ReadCloser
	cancel context.CancelCauseFunc
}

func (b downloadBody) Close() error {
	b.cancel(nil)
	return b.ReadCloser.Close()
}
