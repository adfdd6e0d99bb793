package spec

import (
	"slices"

	"github.com/coord-kv/coord/internal/base/manual"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// The routes of watches.
var (
	Watch = newRoute[Watching, Events](Info{
		Method: "GET", Path: "/v1/watch/{path}", ID: "watch", Wait: PollWait,
		Headers: Headers{
			Request: append(slices.Clip(Reading.Request), "lastEventID"),
			Answer:  append(slices.Clip(readAnswer), "WatchPosition", "PreferenceApplied"),
		},
		Summary: "Wait for changes, by long poll or as an event stream",
		Detail: "A watch delivers every change after `since` once and in order, with all changes of a transaction together. If the " +
			"history no longer has that zxid, the error is `history_gone`. An event has the node's data unless the node has " +
			"changed again.\n\n" +
			"A long poll responds with the next changes, or after `wait` with none.\n\n" +
			"With `Accept: text/event-stream`, the response is a stream of messages whose ids are zxids: `change` (one transaction), " +
			"`bookmark` (the zxid, after 5 s without events, and as the first position of an `EventSource`), " +
			"`initial` (the state) and `reset` (the watch can't continue, and the stream ends). " +
			"`Last-Event-ID` overrides `since`.",
		Answer: "The events; none if the wait is over.", Formats: []string{"text/event-stream"},
	})
	WebSocket = newRoute[None, None](Info{
		Method: "GET", Path: "/v1/ws", ID: "webSocket", Needs: Public, Group: "watch", Headers: Headers{Request: []string{"subprotocols"}},
		Summary: "Open a WebSocket connection for requests, watches and a session",
		Detail: "The subprotocols are `coord.v1.json`, the default, and `coord.v1.bin`. " + manual.Ref("docs/reference/websocket.md") + " describes their messages and " +
			"close codes. There is no compression. Pages of other origins are refused.",
		Status: 101, Answer: "The connection is open.",
	})
)

// Watching has the parameters of Watch.
type Watching struct {
	NodePath
	Since     *op.Zxid `json:"since" doc:"continue after this zxid (default: begin now)"`
	Initial   bool     `json:"initial" doc:"send the state first, and then its changes without a gap"`
	Recursive *bool    `json:"recursive" doc:"false to watch only the node (default: also everything below it)"`
	Children  *bool    `json:"children" doc:"watch only the node and its children"`
	Patience
}

// Check reports parameters that can't be combined.
func (w *Watching) Check(fault func(name, reason string)) {
	if w.Recursive != nil && w.Children != nil {
		fault("recursive", "can't be given together with children")
	}
	if w.Initial && w.Since != nil {
		fault("initial", "can't be given together with since: it begins with the current state")
	}
}

// Scope returns which nodes are watched.
func (w *Watching) Scope() watch.Scope {
	switch {
	case w.Children != nil && *w.Children:
		return watch.Children
	case w.Recursive == nil || *w.Recursive:
		return watch.Subtree
	}
	return watch.Exact
}

// Events is the response to a long poll.
type Events struct {
	Nodes  []Node  `json:"nodes,omitempty" doc:"with initial, the state"`
	Events []Event `json:"events"`
	Latest []Event `json:"latest,omitempty" doc:"if the last event of a node lacks data: the node's present data, as far as the response has room. Its type is deleted if the node is gone or hidden"`
	Next   op.Zxid `json:"next" doc:"send this as since; it advances even if no event matches"`
}

// Event is a change of one node.
type Event struct {
	Zxid    op.Zxid     `json:"zxid"`
	Type    string      `json:"type" enum:"created,changed,deleted,acl_changed"`
	Path    string      `json:"path"`
	Kind    op.NodeKind `json:"kind"`
	Version int32       `json:"version" doc:"version of the data after the change; for a deleted node, its last version"`
	NodeValue
}
