package socket

import (
	"os"
	"sync"
	"syscall"
	"time"
	"unsafe"
)

// Poller waits for input on sockets that have no reader. Go's own poller needs a goroutine for each socket, whose stack is half
// of the memory of an idle session.
type Poller struct {
	file *os.File // an epoll instance, for which Go's poller waits in turn
	fd   int

	mu      sync.Mutex
	sockets map[int32]Watcher // by descriptor
}

// NewPoller returns nil if the system provides no poller.
func NewPoller() *Poller {
	fd, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return nil
	}
	syscall.SetNonblock(fd, true)
	p := &Poller{file: os.NewFile(uintptr(fd), "epoll"), fd: fd, sockets: map[int32]Watcher{}}
	raw, err := p.file.SyscallConn()
	if err != nil || p.file.SetReadDeadline(time.Time{}) != nil { // only files in Go's poller have deadlines
		p.Close()
		return nil
	}
	go raw.Read(p.wakeReady)
	return p
}

// Close may be called when all sockets are closed.
func (p *Poller) Close() { p.file.Close() }

func (p *Poller) wakeReady(fd uintptr) (done bool) {
	var events [128]syscall.EpollEvent
	for {
		// The call doesn't wait, so it can be raw. syscall.EpollWait would wake Go's monitor thread.
		n, _, err := syscall.RawSyscall6(syscall.SYS_EPOLL_PWAIT, fd, uintptr(unsafe.Pointer(&events)), uintptr(len(events)), 0, 0, 0)
		for _, e := range events[:max(int(n), 0)] {
			p.mu.Lock()
			s := p.sockets[e.Fd] // if another socket has the descriptor by now, its reader starts early, which does no harm
			p.mu.Unlock()
			if s != nil {
				s.HasInput()
			}
		}
		if n == 0 || (err != 0 && err != syscall.EINTR) {
			return false
		}
	}
}

// Watch makes the poller call s.HasInput whenever there is input, until Forget. It reports whether that is possible.
func (p *Poller) Watch(raw syscall.RawConn, s Watcher) (ok bool) {
	raw.Control(func(fd uintptr) {
		p.mu.Lock()
		defer p.mu.Unlock()
		ok = syscall.EpollCtl(p.fd, syscall.EPOLL_CTL_ADD, int(fd), &syscall.EpollEvent{Events: syscall.EPOLLIN, Fd: int32(fd)}) == nil
		if ok {
			p.sockets[int32(fd)] = s
		}
	})
	return ok
}

// Forget must be called before the socket is closed.
func (p *Poller) Forget(raw syscall.RawConn, s Watcher) {
	raw.Control(func(fd uintptr) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.sockets[int32(fd)] == s {
			delete(p.sockets, int32(fd))
			syscall.EpollCtl(p.fd, syscall.EPOLL_CTL_DEL, int(fd), nil)
		}
	})
}

// Len returns the number of watched sockets.
func (p *Poller) Len() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.sockets)
}
