package fence

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/op"
)

// Header is the header with the token, as NAME=TOKEN: nightly=41 for a lock, or term:boss=57 for an election. coord's
// HTTP API uses the same header.
const Header = "Coord-Fencing-Token"

// Set adds the token of a lock or term to the header of a request.
func Set(h http.Header, token coord.Token) { h.Set(Header, token.String()) }

// Handler returns a handler that calls next only for requests whose token isn't stale. Do describes the context of
// these requests. GET, HEAD and OPTIONS need no token, except with GuardReads, but if they have one, it is checked. The
// answer to a refused request is a problem (RFC 9457) with one of these codes:
//
//	precondition_required  428  the request has no token
//	bad_request            400  the token is invalid or belongs to another lock, or there are several
//	stale_token            412  a higher token was used: the sender no longer holds the lock
//	overloaded             503  the store doesn't answer, or an older use is still in progress: retry later
//
// A request that is still in progress a second after a higher token has arrived is cut off: its reads and writes fail, so that a
// client that has paused can't block its successor. For that, middleware around the Guard must support [http.ResponseController].
func (g *Guard) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		values := r.Header.Values(Header)
		if len(values) == 0 && !g.reads && harmless(r.Method) {
			next.ServeHTTP(w, r)
			return
		}
		token, err := one(values)
		if err == nil {
			served := false
			err = g.do(r.Context(), token, func(ctx context.Context, superseded <-chan struct{}) error {
				served = true
				defer cutOffWhenStale(superseded, w)()
				next.ServeHTTP(w, r.WithContext(ctx))
				return nil
			})
			if served {
				return
			}
		}
		refuse(w, err)
	})
}

// staleGrace is the time in which a handler can still answer after its token has become stale.
const staleGrace = time.Second

// cutOffWhenStale interrupts the I/O of a request whose token has become stale, which the end of its context doesn't do. The
// handler must call stop before it returns, because the connection then serves other requests.
func cutOffWhenStale(superseded <-chan struct{}, w http.ResponseWriter) (stop func()) {
	returned := make(chan struct{})
	var watcher sync.WaitGroup
	watcher.Go(func() {
		select {
		case <-returned:
			return
		case <-superseded:
		}
		select {
		case <-returned:
		case <-time.After(staleGrace):
			// If w supports no deadlines, the next use waits until the client continues or its connection breaks.
			control := http.NewResponseController(w)
			_ = control.SetReadDeadline(time.Unix(1, 0))
			_ = control.SetWriteDeadline(time.Unix(1, 0))
		}
	})
	return func() {
		close(returned)
		watcher.Wait()
	}
}

func harmless(method string) bool {
	return method == http.MethodGet || method == http.MethodHead || method == http.MethodOptions
}

// one returns the token of a request, which must have exactly one.
func one(values []string) (coord.Token, error) {
	switch len(values) {
	case 0:
		return coord.Token{}, op.Errorf(op.PreconditionRequired, "the request has no %s", Header)
	case 1:
		return coord.ParseToken(values[0])
	}
	return coord.Token{}, op.Errorf(op.BadRequest, "the request has %d %s headers; send one", len(values), Header)
}

// problem is the body of a refusal. It has the same members as the errors of coord's API.
type problem struct {
	Type      string `json:"type"`
	Title     string `json:"title"`
	Status    int    `json:"status"`
	Detail    string `json:"detail"`
	Code      string `json:"code"`
	Retryable bool   `json:"retryable"`
	Hint      string `json:"hint"`
}

var (
	required = problem{
		Status: http.StatusPreconditionRequired, Title: "A fencing token is required",
		Hint: "Send the token of the lock or leadership that protects this request, as Coord-Fencing-Token: NAME=TOKEN.",
	}
	wrong = problem{
		Status: http.StatusBadRequest, Title: "The fencing token is not valid",
		Hint: "Send one Coord-Fencing-Token: NAME=TOKEN, with a token of the lock that protects this resource.",
	}
	old = problem{
		Status: http.StatusPreconditionFailed, Title: "The fencing token is stale",
		Hint: "Stop the work that the token protects: the lock or leadership was lost. Acquire it again first.",
	}
	undecided = problem{
		Status: http.StatusServiceUnavailable, Title: "The fencing token can't be checked now", Retryable: true,
		Hint: "Wait for Retry-After, then retry if you still hold the lock.",
	}
)

// refuse answers a request that isn't served. It doesn't show the error of the store, which may contain internal
// addresses.
func refuse(w http.ResponseWriter, err error) {
	p := undecided
	code := op.Overloaded
	detail := "the store of tokens doesn't answer, or an older use is still in progress"
	switch e, _ := errors.AsType[*coord.Error](err); {
	case errors.Is(err, coord.ErrStaleToken):
		p = old
		code = op.StaleToken
		detail = e.Detail
	case errors.Is(err, &coord.Error{Code: op.PreconditionRequired}):
		p = required
		code = op.PreconditionRequired
		detail = e.Detail
	case isRefusal(err):
		p = wrong
		code = e.Code
		detail = e.Detail
	}
	p.Type = "urn:coord:error:" + code.String()
	p.Code = code.String()
	p.Detail = detail
	w.Header().Set("Content-Type", "application/problem+json")
	w.Header().Set("Cache-Control", "no-store")
	if p.Retryable {
		w.Header().Set("Retry-After", "1")
	}
	w.WriteHeader(p.Status)
	json.NewEncoder(w).Encode(p)
}
