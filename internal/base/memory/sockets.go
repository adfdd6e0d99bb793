package memory

import (
	"os"
	"path"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// ExcessSockets returns how many bytes the kernel's buffers for sockets take beyond a 32nd of the container's memory. That much is
// a part of what the budget leaves to the system. The result is 0 if there is no container, or its buffers aren't counted.
func ExcessSockets() int64 {
	limit := Enforced()
	if limit.Source != container && limit.Source != throttled {
		return 0
	}
	// In the background, because the kernel may take milliseconds to add up its statistics, and requests are waiting.
	if !sockets.recent.Swap(true) {
		go func() {
			sockets.bytes.Store(socketBytes(os.ReadFile))
			time.Sleep(socketsPause)
			sockets.recent.Store(false)
		}()
	}
	return max(0, sockets.bytes.Load()-limit.Bytes/32)
}

// socketsPause is the least time between two measurements.
const socketsPause = 100 * time.Millisecond

var sockets struct {
	bytes  atomic.Int64 // of the latest measurement
	recent atomic.Bool  // a measurement is running, or has just ended
}

// socketBytes reads the size of the socket buffers of the process's control group. Version 2 counts them in the group's limit.
// Version 1 counts them only if they have a limit of their own.
func socketBytes(read func(name string) ([]byte, error)) int64 {
	// A file that can't be read is empty: most systems have only one of the two.
	text := func(parts ...string) string {
		b, _ := read(path.Join(parts...))
		return string(b)
	}
	for line := range strings.Lines(text("/proc/self/cgroup")) {
		_, line, _ = strings.Cut(strings.TrimSpace(line), ":")
		var number string
		switch controller, group, _ := strings.Cut(line, ":"); controller {
		case "":
			_, number, _ = strings.Cut(text("/sys/fs/cgroup", group, "memory.stat"), "\nsock ")
		case "memory":
			number = text("/sys/fs/cgroup/memory", group, "memory.kmem.tcp.usage_in_bytes")
		}
		number, _, _ = strings.Cut(number, "\n")
		if n, err := strconv.ParseInt(number, 10, 64); err == nil {
			return n
		}
	}
	return 0
}
