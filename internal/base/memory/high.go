package memory

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
)

// highLimit returns the memory above which the kernel throttles the process, which systemd calls MemoryHigh; 0 for no limit.
func highLimit() (uint64, error) { return lowestHigh(os.ReadFile) }

// lowestHigh reads memory.high of the process's control group and of its ancestors. Only version 2 has that file.
func lowestHigh(read func(name string) ([]byte, error)) (lowest uint64, err error) {
	groups, err := read("/proc/self/cgroup")
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	_, rest, found := strings.Cut("\n"+string(groups), "\n0::/")
	group, _, _ := strings.Cut(rest, "\n")
	if !found || strings.HasPrefix(group, "..") { // the latter is outside of the process's namespace
		return 0, err
	}
	for dir := "/" + group; ; dir = path.Dir(dir) {
		file := path.Join("/sys/fs/cgroup", dir, "memory.high")
		b, err := read(file)
		switch text := strings.TrimSpace(string(b)); {
		case errors.Is(err, fs.ErrNotExist), text == "max":
		case err != nil:
			return 0, err
		default:
			n, err := strconv.ParseUint(text, 10, 64)
			if err != nil {
				return 0, fmt.Errorf("%s: %w", file, err)
			}
			if lowest == 0 || n < lowest {
				lowest = n
			}
		}
		if dir == "/" {
			return lowest, nil
		}
	}
}
