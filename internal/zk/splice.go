package zk

import (
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/protocol/jute"
)

// splice is a large part of a response that isn't copied to the output: a value, or the names of a directory. It goes from the state
// to the socket as fast as the client takes it. So it costs no memory and no share of max-answer-memory, however many slow clients
// read, and none of their neighbours has to wait for them.
//
// It does cost memory once the state has changed. See frontend.Hold for the limit of that.
type splice struct {
	at    int // in output.buf
	bytes int

	value []byte
	view  *fsm.View // with dir, instead of value
	dir   string
}

// minSplice is the size from which a value or a list is spliced. A response with a smaller one fits into smallOutput.
const minSplice = smallOutput - 2*lookupFields

// splice inserts s at the end of b, which is the frame that is being appended.
func (o *output) splice(b []byte, s splice) {
	s.at = len(b)
	o.splices = append(o.splices, s)
	o.spliced += s.bytes
}

// keeps returns how much of an old state the splices may keep in memory.
func keeps(splices []splice) (bytes int64) {
	for _, s := range splices {
		if s.view != nil {
			return frontend.WholeState
		}
		bytes += int64(s.bytes)
	}
	return bytes
}

// writeTo passes the bytes to write.
func (s splice) writeTo(write func([]byte) error) error {
	if s.view == nil {
		return write(s.value)
	}
	piece := make([]byte, 0, smallOutput)
	for name := range s.view.ChildNames(s.dir) {
		if len(piece)+lengthBytes+len(name) > cap(piece) {
			if err := write(piece); err != nil {
				return err
			}
			piece = piece[:0]
		}
		piece = jute.AppendString(piece, name)
	}
	return write(piece)
}

// hold counts at most that many bytes of the current state as kept by the connection, until release is called.
func (c *conn) hold(most int64) (release func()) {
	return c.s.pools.Hold(c.who.Client, most, func() { go c.close(oldState) }) // close takes a lock that the caller of release may have
}
