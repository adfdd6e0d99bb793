package storage

import (
	"fmt"
	"hash/crc32"
	"os"
	"regexp"
	"runtime"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

const mappedValues, mappedBytes = 64, 64 << 10

// withHistory returns a manifest with values like the chunks of a history, none of which is in the page cache.
func withHistory(t *testing.T) *boltManifest {
	dir := t.TempDir()
	var volume unix.Statfs_t
	must(t, unix.Statfs(dir, &volume))
	if volume.Type != unix.EXT4_SUPER_MAGIC {
		t.Skip("needs ext4, because other file systems may ignore the advice for a mapping")
	}
	m, err := OpenBolt(dir, true)
	must(t, err)
	t.Cleanup(func() { m.Close() })
	set := map[string][]byte{}
	for i := range mappedValues {
		set[fmt.Sprint(i)] = make([]byte, mappedBytes)
	}
	must(t, m.Commit(set, nil))
	bolt := m.(*boltManifest)
	bolt.uncache()
	return bolt
}

func readAll(t *testing.T, m Manifest) {
	must(t, m.Scan("", func(_ string, value []byte) error {
		crc32.ChecksumIEEE(value)
		return nil
	}))
}

// TestScanLeavesNoMemory: what a start has checked doesn't count as memory of the member.
func TestScanLeavesNoMemory(t *testing.T) {
	m := withHistory(t)
	readAll(t, m)
	maps, err := os.ReadFile("/proc/self/smaps")
	must(t, err)
	found := regexp.MustCompile(`(?s)` + regexp.QuoteMeta(m.name) + `\n.*?\nRss: +(\d+) kB`).FindSubmatch(maps)
	if found == nil {
		t.Skip("smaps doesn't show the mapping under this name")
	}
	if kib, _ := strconv.Atoi(string(found[1])); kib<<10 > mappedValues*mappedBytes/4 {
		t.Errorf("after a scan of %d KiB, %d KiB are resident", mappedValues*mappedBytes>>10, kib)
	}
}

// TestValuesAreReadAtOnce: a start or a snapshot doesn't wait for the disk for each page of the history.
func TestValuesAreReadAtOnce(t *testing.T) {
	for name, read := range map[string]func(*testing.T, Manifest){
		"Scan": readAll,
		"Get": func(t *testing.T, m Manifest) {
			for i := range mappedValues {
				_, err := m.Get(fmt.Sprint(i))
				must(t, err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := withHistory(t)
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			var before, after unix.Rusage
			must(t, unix.Getrusage(unix.RUSAGE_THREAD, &before))
			read(t, m)
			must(t, unix.Getrusage(unix.RUSAGE_THREAD, &after))
			if waits := after.Majflt - before.Majflt; waits > 4*mappedValues {
				t.Errorf("reading %d values has waited for the disk %d times", mappedValues, waits)
			}
		})
	}
}
