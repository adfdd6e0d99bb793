package ws

import (
	"os"
	"sync"
	"syscall"
	"time"
)

// poller waits for input on sockets that have no reader. Go's own poller needs a goroutine for each socket, whose stack is half
// of the memory of an idle session.
type poller struct {
	file *os.File // an epoll instance, for which Go's poller waits in turn
	fd   int

	mu      sync.Mutex
	sockets map[int32]*wsSocket // by descriptor
}

// newPoller returns nil if the system provides no poller.
func newPoller() *poller {
	fd, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return nil
	}
	syscall.SetNonblock(fd, true)
	p := &poller{file: os.NewFile(uintptr(fd), "epoll"), fd: fd, sockets: map[int32]*wsSocket{}}
	raw, err := p.file.SyscallConn()
	if err != nil || p.file.SetReadDeadline(time.Time{}) != nil { // only files in Go's poller have deadlines
		p.close()
		return nil
	}
	go raw.Read(p.wakeReady)
	return p
}

// close may be called when all sockets are closed.
func (p *poller) close() { p.file.Close() }

func (p *poller) wakeReady(fd uintptr) (done bool) {
	var events [128]syscall.EpollEvent
	for {
		n, err := syscall.EpollWait(int(fd), events[:], 0)
		for _, e := range events[:max(n, 0)] {
			p.mu.Lock()
			s := p.sockets[e.Fd] // if another socket has the descriptor by now, its reader starts early, which does no harm
			p.mu.Unlock()
			if s != nil {
				s.wake()
			}
		}
		if n < len(events) && err != syscall.EINTR {
			return false
		}
	}
}

// watch makes the poller wake s once, as soon as it has input. It reports whether that is possible.
func (p *poller) watch(s *wsSocket) (ok bool) {
	s.raw.Control(func(fd uintptr) {
		change := syscall.EPOLL_CTL_MOD
		p.mu.Lock()
		if p.sockets[int32(fd)] != s {
			p.sockets[int32(fd)], change = s, syscall.EPOLL_CTL_ADD
		}
		p.mu.Unlock()
		ok = syscall.EpollCtl(p.fd, change, int(fd), &syscall.EpollEvent{Events: syscall.EPOLLIN | syscall.EPOLLONESHOT, Fd: int32(fd)}) == nil
	})
	return ok
}

// forget is called before s is closed.
func (p *poller) forget(s *wsSocket) {
	s.raw.Control(func(fd uintptr) {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.sockets, int32(fd))
	})
}
