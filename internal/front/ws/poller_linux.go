package ws

import (
	"os"
	"sync"
	"syscall"
	"time"
	"unsafe"
)

// poller waits for input on sockets that have no reader. Go's own poller needs a goroutine for each socket, whose stack is half
// of the memory of an idle session.
type poller struct {
	file *os.File // an epoll instance, for which Go's poller waits in turn
	fd   int

	mu      sync.Mutex
	sockets map[int32]*netConn // by descriptor
}

// newPoller returns nil if the system provides no poller.
func newPoller() *poller {
	fd, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return nil
	}
	syscall.SetNonblock(fd, true)
	p := &poller{file: os.NewFile(uintptr(fd), "epoll"), fd: fd, sockets: map[int32]*netConn{}}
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
		// The call doesn't wait, so it can be raw. syscall.EpollWait would wake Go's monitor thread.
		n, _, err := syscall.RawSyscall6(syscall.SYS_EPOLL_PWAIT, fd, uintptr(unsafe.Pointer(&events)), uintptr(len(events)), 0, 0, 0)
		for _, e := range events[:max(int(n), 0)] {
			p.mu.Lock()
			s := p.sockets[e.Fd] // if another socket has the descriptor by now, its reader starts early, which does no harm
			p.mu.Unlock()
			if s != nil {
				s.hasInput()
			}
		}
		if n == 0 || err != 0 && err != syscall.EINTR {
			return false
		}
	}
}

// watch makes the poller call s.hasInput whenever there is input, until forget. It reports whether that is possible.
func (p *poller) watch(s *netConn) (ok bool) {
	s.raw.Control(func(fd uintptr) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if ok = syscall.EpollCtl(p.fd, syscall.EPOLL_CTL_ADD, int(fd), &syscall.EpollEvent{Events: syscall.EPOLLIN, Fd: int32(fd)}) == nil; ok {
			p.sockets[int32(fd)] = s
		}
	})
	return ok
}

// forget must be called before s is closed.
func (p *poller) forget(s *netConn) {
	s.raw.Control(func(fd uintptr) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.sockets[int32(fd)] == s {
			delete(p.sockets, int32(fd))
			syscall.EpollCtl(p.fd, syscall.EPOLL_CTL_DEL, int(fd), nil)
		}
	})
}
