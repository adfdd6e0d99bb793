package frontend

import "github.com/coord-kv/coord/internal/base/memory"

// ManyEvents is from how many events or nodes on the preparation of a message may have to wait.
const ManyEvents = 64

// CatchUp calls prepare, which makes a message of n events or nodes and must not block. With many, it first waits for one of
// the processors, of which one always stays free for other work. Otherwise, a hundred watches that catch up after a change of
// leader would each get ten milliseconds of a processor before a goroutine that has just become runnable, and every write and
// keep-alive would take seconds.
//
// It also waits while the process has no memory, because one event can cause a large message for each of many clients.
func (f *Frontend) CatchUp(n int, prepare func()) {
	memory.Admit()
	if n >= ManyEvents {
		f.catchUp <- struct{}{}
		defer func() { <-f.catchUp }()
	}
	prepare()
}

// AsNodes returns as how many nodes that many bytes count: a large response as ManyEvents.
func AsNodes(bytes int) int { return bytes / (LargeAnswer / ManyEvents) }

// Build is CatchUp for a message that may be large with few nodes. read finds the nodes, and returns
// their size. Values take no memory until encode copies them, but a long list of nodes does.
func (f *Frontend) Build(nodes int, read func() (bytes int), encode func()) {
	if nodes < ManyEvents {
		f.CatchUp(AsNodes(read()), encode)
		return
	}

	f.CatchUp(nodes, func() {
		read()
		encode()
	})
}
