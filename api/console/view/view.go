// Package view has the summaries that the console shows and the API lacks: sorted, filtered, and cut to one screen.
//
// A view reads one state with the caller's identities, so it works without a leader. It has times instead of durations, so it
// changes only when the state does. ../ui/types.d.ts has the same types for the page.
package view

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/internal/frontend/vitals"
	"github.com/coord-kv/coord/op"
)

// Query has the parameters of all views.
type Query struct {
	Name   string   `json:"name"` // or path
	Filter string   `json:"filter"`
	Offset int      `json:"offset" min:"0" max:"1000000000"`
	Limit  int      `json:"limit" min:"1" max:"200" default:"50"`
	From   string   `json:"from"`  // first child
	Since  *op.Zxid `json:"since"` // of events
	Until  *op.Zxid `json:"until"`

	Dismissed string `json:"dismissed"` // lost services to leave out; see withoutDismissed
}

// matches reports whether one of the texts contains the filter, in any case.
func (q *Query) matches(texts ...string) bool {
	return q.Filter == "" || strings.Contains(strings.ToLower(strings.Join(texts, "\n")), strings.ToLower(strings.TrimSpace(q.Filter)))
}

// View computes a summary.
type View func(context.Context, handler.Request, *Query) (any, error)

// Answer is the view in the form of package handler's functions.
func (v View) Answer(ctx context.Context, x handler.Request, q *Query) (*any, error) {
	out, err := v(ctx, x, q)
	return &out, err
}

// history has the views that need more than one state.
type history struct{ *vitals.Recorder }

// All returns the views by name.
func All(r *vitals.Recorder) map[string]View {
	h := history{r}
	return map[string]View{
		"children": children, "events": h.events, "rights": rights, "places": places, "search": search, "find": find,
		"locks": locks, "lock": showLock, "elections": elections, "election": election, "sessions": sessions, "session": session,
		"services": h.services, "service": service, "queues": queues, "queue": queueItems, "failed": failedItems,
		"configs": configs, "application": application, "attention": h.attention, "ephemerals": ephemerals,
		"jobs": jobs, "job": showJob, "accounts": accounts, "quotas": prefixQuotas, "time_left": timeLeft,
	}
}

// page is a part of a list.
type page[T any] struct {
	Rows   []T `json:"rows"`
	Offset int `json:"offset"`
	Total  int `json:"total"`
	Hidden int `json:"hidden"` // entries that the caller may not read
}

// start returns the offset of the requested page, or of the last one if the list has become shorter.
func (q *Query) start(total int) int { return min(q.Offset, max(total-1, 0)/q.Limit*q.Limit) }

// cut returns the requested page.
func cut[T any](all []T, hidden int, q *Query) page[T] {
	from := q.start(len(all))
	return page[T]{append([]T{}, first(all[from:], q.Limit)...), from, len(all), hidden}
}

func first[T any](list []T, n int) []T { return list[:min(n, len(list))] }

// describe turns the entries of a page into rows. An entry may have nodes that the caller may not read; it is hidden then.
func describe[T, Row any](p page[T], row func(T) (Row, error)) (page[Row], error) {
	out := page[Row]{[]Row{}, p.Offset, p.Total, p.Hidden}
	for _, entry := range p.Rows {
		switch r, err := row(entry); {
		case errors.Is(err, &op.Error{Code: op.Denied}):
			out.Hidden++
		case errors.Is(err, &op.Error{Code: op.BadPath}), errors.Is(err, &op.Error{Code: op.NoNode}): // not as the recipe has made it
		case err != nil:
			return out, err
		default:
			out.Rows = append(out.Rows, r)
		}
	}
	return out, nil
}

// names returns the readable children of dir that match. Hidden doesn't depend on the filter, which would reveal their names.
func names(x handler.Request, dir string, q *Query) (list []string, hidden int, err error) {
	return someNames(x, dir, q, math.MaxInt)
}

// someNames is names for the first n children.
func someNames(x handler.Request, dir string, q *Query, n int) (list []string, hidden int, err error) {
	all, err := x.Names(dir, "")
	if err != nil {
		return nil, 0, err
	}
	for name, readable := range all {
		n--
		if n < 0 {
			break
		}
		if !readable {
			hidden++
		} else if q.matches(name) {
			list = append(list, name)
		}
	}
	return list, hidden, nil
}

// preview returns as much of data as a row shows.
func preview(data []byte) string {
	const most = 120
	switch {
	case !utf8.Valid(data):
		return fmt.Sprintf("(%d bytes, not text)", len(data))
	case len(data) > most:
		return strings.ToValidUTF8(string(data[:most]), "") + "…"
	}
	return string(data)
}
