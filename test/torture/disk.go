//go:build linux

package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/coord-kv/coord/test/workload"
)

const (
	diskBytes = 512 << 20
	pageBytes = 4 << 10 // a power failure doesn't tear a page: ext4 wouldn't survive that in its superblock
	flushTime = time.Millisecond
)

type page = [pageBytes]byte

// cachingDisk is a disk with a volatile write cache. It is a FUSE file below a loop device, which turns a flush into fsync. Direct
// I/O doesn't bypass this cache.
type cachingDisk struct {
	fs.Inode
	mu      sync.Mutex
	pages   map[int64]*page // nil for zeros
	durable map[int64]*page // the former content of the pages that were written since the last flush
	off     bool
	lying   bool

	slowness atomic.Int64 // least time of a flush
	delayed  atomic.Int64 // 1 if a flush has waited for the current slowness
}

func (d *cachingDisk) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Mode, out.Size = 0o600, diskBytes
	return 0
}

func (d *cachingDisk) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO, 0
}

func (d *cachingDisk) Read(_ context.Context, _ fs.FileHandle, p []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := 0; i < len(p); {
		at, content := off+int64(i), &zeros
		if written := d.pages[at/pageBytes]; written != nil {
			content = written
		}
		i += copy(p[i:], content[at%pageBytes:])
	}
	return fuse.ReadResultData(p), 0
}

var zeros page

func (d *cachingDisk) Write(_ context.Context, _ fs.FileHandle, p []byte, off int64) (uint32, syscall.Errno) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.off {
		return 0, syscall.EIO
	}
	for i := 0; i < len(p); {
		at := off + int64(i)
		n, content := at/pageBytes, zeros
		if old := d.pages[n]; old != nil {
			content = *old
		}
		if _, cached := d.durable[n]; !cached {
			d.durable[n] = d.pages[n]
		}
		i += copy(content[at%pageBytes:], p[i:])
		d.pages[n] = nil
		if content != zeros {
			d.pages[n] = new(content)
		}
	}
	return uint32(len(p)), 0
}

func (d *cachingDisk) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	began := time.Now()
	time.Sleep(flushTime)
	for time.Since(began) < time.Duration(d.slowness.Load()) { // which may change meanwhile
		d.delayed.Store(1)
		time.Sleep(5 * time.Millisecond)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.off {
		return syscall.EIO
	}
	if !d.lying || rand.IntN(100) == 0 {
		clear(d.durable)
	}
	return 0
}

// obey executes a command: "off" loses all cached pages or a random part of them, "on" ends that, and "lie" makes the disk ignore
// most flushes. A duration makes each flush take that long.
func (d *cachingDisk) obey(command string) {
	if slowness, err := time.ParseDuration(command); err == nil {
		d.slowness.Store(int64(slowness))
		d.delayed.Store(0)
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lying = d.lying || command == "lie"
	d.off = command == "off"
	if !d.off {
		return
	}
	percent := []int{100, 50, 10}[rand.IntN(3)]
	for n, old := range d.durable {
		if d.lying || rand.IntN(100) < percent { // a lying disk loses all, or it would break the file system before coord
			d.pages[n] = old
		}
	}
	clear(d.durable)
}

// serveDisk serves the file dir/disk, and answers each command on standard input with 1 if a flush was delayed, else 0. It needs a
// process of its own: one that waits for its own file system can't be killed.
func serveDisk(dir string) error {
	d, root := &cachingDisk{pages: map[int64]*page{}, durable: map[int64]*page{}}, new(fs.Inode)
	_, err := fs.Mount(dir, root, &fs.Options{
		DirectMountStrict: true, DisableSplice: true, DisableXAttrs: true,
		OnAdd: func(ctx context.Context) {
			root.AddChild("disk", root.NewPersistentInode(ctx, d, fs.StableAttr{}), false)
		},
	})
	for in := bufio.NewScanner(os.Stdin); err == nil && in.Scan(); {
		d.obey(in.Text())
		fmt.Println(d.delayed.Load())
	}
	return err
}

// volume is the file system of a machine: ext4 on a cachingDisk, or else tmpfs, which is faster.
type volume struct {
	dir      string
	server   *exec.Cmd // nil for tmpfs
	commands io.Writer
	answers  io.Reader
	delayed  int // the last response
}

func (v *volume) create(caching bool) (err error) {
	if err := os.MkdirAll(v.dir, 0o700); err != nil {
		return err
	}
	if !caching {
		return syscall.Mount("disk", v.dir, "tmpfs", 0, fmt.Sprint("size=", diskBytes))
	}
	server := exec.Command("/proc/self/exe")
	server.Env = []string{envDisk + "=" + v.dir} // ext4 is mounted on top of it
	v.commands, _ = server.StdinPipe()
	v.answers, _ = server.StdoutPipe()
	if err := server.Start(); err != nil {
		return err
	}
	v.server = server
	if err := v.tell("on"); err != nil {
		return err
	}
	if err := sh("mkfs.ext4 -qF -m0 -b4096 -N2000 -Jsize=8 -Enodiscard " + v.dir + "/disk"); err != nil {
		return err
	}
	return v.mount()
}

func (v *volume) tell(command string) error {
	fmt.Fprintln(v.commands, command)
	if _, err := fmt.Fscanln(v.answers, &v.delayed); err != nil {
		return fmt.Errorf("couldn't serve a disk through /dev/fuse: %w", err)
	}
	return nil
}

func (v *volume) delayedFlushes() int {
	must(v.tell("on"))
	return v.delayed
}

// mount turns access times off, or connecting to the administration socket would wait for a stalled disk.
func (v *volume) mount() error {
	return sh(fmt.Sprintf("mount -n -t ext4 -o loop,noatime,errors=remount-ro %[1]s/disk %[1]s", v.dir))
}

// powerOn mounts the file system again after the disk was off.
func (v *volume) powerOn() error {
	err := syscall.Unmount(v.dir, 0)
	for limit := time.Now().Add(*patience); err == syscall.EBUSY && time.Now().Before(limit); err = syscall.Unmount(v.dir, 0) {
		time.Sleep(workload.PollTime) // the kernel may release the files of a process after its end
	}
	if err != nil {
		return fmt.Errorf("couldn't unmount %s: %w", v.dir, err)
	}
	if err := v.tell("on"); err != nil {
		return err
	}
	return v.mount()
}

func (v *volume) destroy() {
	for syscall.Unmount(v.dir, syscall.MNT_DETACH) == nil {
	}
	if v.server != nil {
		v.server.Process.Kill()
		v.server.Wait()
	}
}

// fill takes all free space, by making a file longer.
func fill(f *os.File) {
	var space syscall.Statfs_t
	syscall.Fstatfs(int(f.Fd()), &space)
	for pages := int64(space.Bavail); pages > 0; pages /= 2 {
		end, _ := f.Seek(0, io.SeekEnd)
		syscall.Fallocate(int(f.Fd()), 0, end, pages*pageBytes)
	}
}
