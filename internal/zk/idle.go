package zk

// The stack of a reader is half of the memory of an idle session. So there is no reader after the handshake and after a ping, until
// more input arrives.

// startReaderLocked starts the reader, or leaves that to the poller.
func (c *conn) startReaderLocked() {
	if c.state.Load() == open && !c.sleepLocked() {
		c.in.reading = true
		go c.readAll()
	}
}

// sleepLocked leaves the socket to the poller, if that is possible.
func (c *conn) sleepLocked() bool {
	c.in.asleep = c.poller != nil && c.socket != nil && c.poller.Watch(c.socket, c)
	return c.in.asleep
}

// keepReading reports whether the reader goes on. If not, it must end without using the connection again, because the next reader
// may have started already.
func (c *conn) keepReading() bool {
	if c.state.Load() == open && !c.in.idle {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.in.idle = false
	c.in.reading = c.state.Load() == open && !c.sleepLocked()
	c.changed.Broadcast()
	return c.in.reading
}

// HasInput implements socket.Watcher.
func (c *conn) HasInput() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.in.asleep {
		c.forgetSocketLocked()
		c.in.reading = true
		go c.readAll()
	}
}

func (c *conn) forgetSocketLocked() {
	if c.in.asleep {
		c.in.asleep = false
		c.poller.Forget(c.socket, c)
	}
}
