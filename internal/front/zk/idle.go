package zk

// The stack of a reader is half of the memory of an idle session. So the reader ends after the handshake and after a ping, unless
// more input has arrived. A new one starts on anything that a waiting reader would have to handle: input, leave or close.

// sleep leaves the connection to the poller if it is idle. If sleep returns true, the reader must end without using the connection
// again, because the next reader may have started already.
func (c *conn) sleep() (asleep bool) {
	if c.in.busy || len(c.in.unread) > 0 || c.poller == nil || c.socket == nil {
		return false
	}
	c.in.busy = true // the next reader reads
	c.release()
	c.mu.Lock()
	asleep = !c.closed && !c.leaving && c.poller.Watch(c.socket, c)
	c.asleep = asleep
	c.mu.Unlock()
	if !asleep {
		c.acquire()
	}
	return asleep
}

// HasInput implements socket.Watcher.
func (c *conn) HasInput() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.startReaderLocked()
}

func (c *conn) startReaderLocked() {
	if !c.asleep {
		return
	}
	c.asleep = false
	c.poller.Forget(c.socket, c)
	go func() {
		c.acquire()
		c.readAll()
	}()
}
