package planted

// Bugs in the code that saves time and memory.
func init() {
	bugs = append(bugs, []bug{
		{"speed-replaced-entries", "entries that were replaced are read from the disk", []edit{
			{"internal/cluster/storage/index.go", `append(entries[:l.first-base], some...)`, `append(entries[base-base:], some...)`},
		}, "internal/cluster/storage"},
		{"speed-evicts-unapplied", "entries leave memory before they are applied", []edit{
			{"internal/cluster/replica/raftlog/log.go", ` && l.firstCached() <= upTo`, ``},
		}, "internal/cluster/replica/raftlog"},
		{"speed-sleeps-with-input", "a reader ends although a message is in its buffer", []edit{
			{"api/ws/idle.go", `len(s.left)+s.in.Buffered() > 0`, `len(s.left) > 0`},
		}, "api/ws"},
		{"speed-closed-in-poller", "a connection that is closed while the poller handles its ping never ends", []edit{
			{"api/ws/idle.go", `!taken || !s.maySleepLocked()`, `!taken`},
		}, "api/ws"},
		{"speed-direct-no-sync", "Sync does nothing with direct I/O", []edit{
			{"internal/base/vfs/append_linux.go", `func (a *appender) Close()`, `func (a *appender) Sync() error { return nil }
				func (a *appender) Close()`},
		}, "internal/base/vfs"},
		{"speed-gc-chosen", "the pace of the garbage collector overrides GOMEMLIMIT", []edit{
			{"internal/limits/gcpace/gcpace.go", `os.Getenv("GOMEMLIMIT") != ""`, `false`},
		}, "internal/limits/gcpace"},
		{"speed-gc-once", "only the first garbage collection is noticed", []edit{
			{"internal/limits/gcpace/gcpace.go", `wait() // before sending`, `// before sending`},
		}, "internal/limits/gcpace"},
		{"speed-shared-events", "the history overwrites events that a watch is reading", []edit{
			{"watch/page.go", `h.wanted = true`, ``},
		}, "watch"},
		{"speed-relative-paths-early", "a member of the previous release gets a snapshot that it can't read", []edit{
			{"internal/schema/stateversion/stateversion.go", `RelativePaths = 6`, `RelativePaths = 5`},
		}, "fsm"},
		{"speed-slash-in-name", "a path in a checkpoint can be written in two ways", []edit{
			{"fsm/record.go", `l.path[dir+1:], '/') >= 0`, `l.path[dir+1:], '/') < -1`},
		}, "fsm"},
		{"speed-alone-waits", "a client that is alone has to wait for its rate of connections", []edit{
			{"internal/frontend/pool.go", `len(p.held) > 1`, `len(p.held) > 0`},
		}, "internal/frontend"},
		{"speed-one-sender", "a client that doesn't read delays the others", []edit{
			{"internal/frontend/senders.go", "}\n\t\ts.startLocked()", `}`},
		}, "internal/frontend"},
		{"speed-endless-patience", "a request for a contended lock waits for a tick", []edit{
			{"internal/cluster/replica/inbox.go", `maxPatience, b.signal`, `time.Hour, b.signal`},
		}, "internal/cluster/replica"},
		{"speed-scrape-misses", "a scrape lacks the latest requests", []edit{
			{"internal/frontend/metrics/buffer.go", `f.m.requestBuffer.flush()`, ``},
		}, "internal/frontend/metrics"},
		{"speed-pre-vote-lost", "an early pre-vote is lost, and the election waits for a tick", []edit{
			{"internal/cluster/replica/core/election.go", `c.stepChecked(m.GetFrom(), m)`, ``},
		}, "internal/cluster/replica/core"},
		{"speed-ack-never-repeated", "a follower doesn't repeat a confirmation that was lost", []edit{
			{"internal/cluster/replica/core/core.go", `c.ticked, c.lastAck = true, ack{}`, `c.ticked = true`},
		}, "internal/cluster/replica/core"},
		{"speed-frame-cut", "the rest of a frame is lost when the socket is full", []edit{
			{"internal/cluster/peer/outgoing.go", `s.buffer.Write(rest)`, ``},
		}, "internal/cluster/peer"},
		{"speed-two-lengths", "the fast path takes a request with two lengths", []edit{
			{"api/fastpath/request.go", ` && len(r.Header) == n+1`, ``},
		}, "api/fastpath"},
		{"speed-headers-stay", "a request has the credentials of the one before it", []edit{
			{"api/fastpath/request.go", `clear(r.Header)`, ``},
			{"api/fastpath/request.go", `len(r.Header) == n+1`, `len(r.Header) > n`},
		}, "api/fastpath"},
	}...)
}
