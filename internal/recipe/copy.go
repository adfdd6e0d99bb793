package recipe

import (
	"context"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/watch"
)

// Copier is a Conn with faster and more exact ways to keep a copy of nodes than Read and Watch.
type Copier interface {
	// Copy starts a watch that begins with a linearizable state of all nodes that f covers, however many they are. It
	// begins again with the state whenever it may have missed a change of rights. If the member has no room for the watch,
	// the updates end with history_gone; if the caller is patient, they may wait for room instead.
	Copy(f watch.Filter, patient bool) Updates

	// GetAll reads several nodes without waiting for each response. The results and errors are in the order of the paths.
	GetAll(ctx context.Context, paths []string, ro op.ReadOptions) ([]*op.Result, []error)
}

// Updates is a watch for a copy. Only one goroutine at a time may use it.
type Updates interface {
	// Next waits for the next update. The errors are those of Events.Next.
	Next(ctx context.Context) (Update, error)
	Close()
}

// Update brings a copy to Zxid. It has a whole state, or the events of complete transactions, of which there may be none.
type Update struct {
	Zxid   op.Zxid
	Whole  bool
	Nodes  []op.Node // of a whole state, parents first and then in byte order
	Events []op.Event
}
