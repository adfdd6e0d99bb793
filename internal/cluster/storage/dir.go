package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/health/platform"
)

// File names in a data directory.
const (
	lockName     = "LOCK"
	markName     = "watermark"
	manifestName = "manifest.db"
	reserveName  = "reserve"
	journalName  = "journal" // a directory, which package journal manages
	tempSuffix   = ".tmp"
	receiveName  = "incoming.ckp" // only with tempSuffix
)

// StandbyMark is an empty file that tells a starting member that its cluster was a standby of ZooKeeper when it last ran.
const StandbyMark = "standby"

var (
	segmentName    = lazy.Regexp(`^wal-([0-9]{16})\.log$`)
	checkpointName = lazy.Regexp(`^checkpoint-[0-9]{20}-[0-9a-f]{8}\.ckp$`)
)

func segmentFile(seq uint64) string { return fmt.Sprintf("wal-%016d.log", seq) }

func checkpointFile(index uint64, sum [32]byte) string {
	return fmt.Sprintf("checkpoint-%020d-%x.ckp", index, sum[:4])
}

// HasLog reports whether dir is the data directory of a member that has joined a cluster. A member that failed before
// that has no log.
func HasLog(dir string) bool {
	entries, _ := os.ReadDir(dir)
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return segmentName().MatchString(e.Name()) })
}

// InUse reports whether a process has opened the data directory of a member. Open reports all other obstacles.
func InUse(dir string) bool {
	name := path.Join(dir, lockName)
	if _, err := os.Lstat(name); err != nil { // Lock would create the file
		return false
	}
	lock, err := vfs.OS().Lock(name)
	if err == nil {
		lock.Close()
	}
	return errors.Is(err, vfs.ErrLocked)
}

// isOwnFile reports whether a store creates files with this name.
func isOwnFile(name string) bool {
	name = strings.TrimSuffix(name, tempSuffix)
	switch name {
	case lockName, markName, manifestName, reserveName, receiveName, StandbyMark:
		return true
	}
	return segmentName().MatchString(name) || checkpointName().MatchString(name)
}

// systemName matches the entries that file systems and file servers create, besides hidden directories: for recovery,
// snapshots, quotas and journals, and for files that were deleted while they were open.
var systemName = lazy.Regexp(`^(lost\+found|[.~#]snapshot|#recycle|@eaDir|System Volume Information|\$RECYCLE\.BIN|` +
	`a?quota\.(user|group|project)|\.(sujournal|journal|DS_Store|VolumeIcon\.icns)|\.(nfs|fuse_hidden|_).*)$`)

// isSystemFile reports whether a store ignores an entry of its directory. That holds for all hidden directories, such as
// .zfs and .snap, because each file system has its own, and some can't be removed. Other hidden files, such as .profile,
// show that the directory has another purpose.
func isSystemFile(i vfs.Info) bool {
	return (i.Mode.IsDir() && strings.HasPrefix(i.Name, ".")) || systemName().MatchString(i.Name)
}

// Permissions of other users. Those of the group only cause a warning, because Kubernetes (fsGroup) grants them for all
// files of a volume whenever a pod starts.
const (
	forOthers = 0o007
	forGroup  = 0o070
)

// prepareDir creates the directory if it doesn't exist. It returns an error if other users have permissions for it.
func prepareDir(fsys vfs.FS, dir string, log *slog.Logger) error {
	if err := refuseCreation(dir, fsys.MkdirAll(dir)); err != nil {
		return err
	}
	info, err := fsys.Stat(strings.TrimRight(dir, "/") + "/")
	if err != nil {
		return refuseAccess(dir, err)
	}
	infos, err := fsys.List(dir)
	if err != nil {
		return refuseAccess(dir, err)
	}

	if info.Mode.Perm()&forOthers != 0 {
		problem := fmt.Sprintf("other users have permissions for the data directory (its mode is %04o)", info.Mode.Perm())
		remedy := "run: chmod 700 " + shellWord(dir) + ", or use a new directory below it"
		if len(infos) == 0 { // a mount point looks like this until its volume is there
			return obstacle(dir, problem, "if a volume belongs here, mount it; otherwise "+remedy)
		}
		return &RefusedError{dir, problem, remedy}
	}

	group := info.Mode.Perm() & forGroup
	for _, i := range infos {
		if isSystemFile(i) || i.Name == AdminSocket || (i.Name == journalName && i.Mode.IsDir()) {
			continue
		}
		if original := originalOf(i.Name); original != "" {
			if err := checkCopy(dir, i.Name, original, infos); err != nil {
				return err
			}
			log.Warn("ignoring another program's copy of a data file: delete the copy, and keep that program out of the data directory",
				"file", path.Join(dir, i.Name))
			continue
		}
		if err := checkFile(dir, i); err != nil {
			return err
		}
		group |= i.Mode.Perm() & forGroup
	}
	if group != 0 {
		log.Warn("the group has permissions for the data directory: make sure that only coord is in this group", "dir", dir)
	}
	return nil
}

func checkFile(dir string, i vfs.Info) error {
	name := path.Join(dir, i.Name)
	switch {
	case i.Name == restoringName:
		return &RefusedError{dir, "a restore into this directory didn't finish", "empty the directory, and run coord restore again"}
	case !isOwnFile(i.Name):
		return &RefusedError{name, "this file doesn't belong to coord", "give coord a directory of its own, or move the file away"}
	case !i.Mode.IsRegular():
		return &RefusedError{name, "this is not a regular file", "put the file itself here, or use the directory that holds it"}
	case i.Mode.Perm()&forOthers != 0:
		return &RefusedError{name, fmt.Sprintf("other users have permissions for it (its mode is %04o)", i.Mode.Perm()),
			"run: chmod 600 " + shellWord(name) + ", or for all files: chmod -R u+X,o= " + shellWord(dir)}
	}
	return nil
}

// originalOf returns the file of a store from which a program such as gzip or logrotate has made the file with this name, or "".
func originalOf(name string) string {
	if isOwnFile(name) || strings.HasSuffix(name, tempSuffix) { // a start deletes the latter
		return ""
	}
	for i, c := range name {
		if (c == '.' || c == '-') && isOwnFile(name[:i]) {
			return name[:i]
		}
	}
	return ""
}

// checkCopy returns an error if a start may need the original of a compressed or renamed file. It doesn't if the member was running
// at that time: the member has then written the file again, or has replaced it by a checkpoint.
func checkCopy(dir, name, original string, infos []vfs.Info) error {
	files := listingOf(infos)
	replaced := slices.ContainsFunc(infos, func(i vfs.Info) bool { return i.Name == original })
	switch {
	case replaced, len(files.segments) == 0:
	case segmentName().MatchString(original): // the start checks that the checkpoint leaves no gap
		replaced = len(files.checkpoints) > 0 && original < files.segments[0]
	case checkpointName().MatchString(original): // the start checks that the current one exists
		replaced = len(files.checkpoints) > 0
	default:
		replaced = original != manifestName && original != markName
	}
	if replaced {
		return nil
	}
	return &RefusedError{path.Join(dir, name), "another program has compressed or renamed " + original,
		"undo that while the member is stopped, for example with gunzip, and keep that program out of the data directory"}
}

// refuseCreation adds advice to an error of creating the directory. err may be nil.
func refuseCreation(dir string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrPermission):
		return obstacle(dir, err.Error(), "if a volume belongs here, mount it; otherwise use another directory, "+
			"or create this one for the user that runs coord: "+createCommand(dir))
	}
	return refuseAccess(dir, err)
}

// createCommand returns the command with which root creates a data directory for this user.
func createCommand(dir string) string {
	return fmt.Sprintf("install -d -m 700 -o %d %s", os.Geteuid(), shellWord(dir))
}

// notRecreated returns the error for a deleted directory that a running store couldn't create again.
func notRecreated(dir string, err error) error {
	err = fmt.Errorf("%s was deleted, and couldn't be created again (%w)", dir, err)
	const saves = "%w; the member saves its data there after root has run: %s"

	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf(saves, err, createCommand(dir))
	case errors.Is(err, syscall.EROFS) && !platform.Current().Isolated():
		// The unit's writable mount has gone with the directory, and a restart would lose the data.
		// A wrapper script hides systemd from Current, so the text has the condition.
		return fmt.Errorf(saves+"; under systemd, also: systemctl bind coord %s", err, createCommand(dir), shellWord(dir))
	}
	return err
}

// refuseAccess adds advice to an error of the operating system about the directory or a file in it.
func refuseAccess(dir string, err error) error {
	// A supervisor that keeps trying would start the member on the empty mount point.
	const remount = "mount the volume for writing; if it became read-only after errors (see dmesg), " +
		"first stop the member's service, unmount the volume, and run fsck"
	switch {
	case errors.Is(err, syscall.EPERM): // a wrong owner or mode causes EACCES
		return obstacle(dir, err.Error(), "the directory or its files are probably immutable (see lsattr): run chattr -R -i "+shellWord(dir))
	case errors.Is(err, fs.ErrPermission):
		return obstacle(dir, err.Error(), fmt.Sprintf("give the directory and its files to the user that runs coord: chown -R %d %s && chmod -R u+rwX %[2]s", os.Geteuid(), shellWord(dir)))
	case errors.Is(err, syscall.EROFS) && platform.Current().Name == platform.Systemd:
		return obstacle(dir, err.Error(), "the unit lets coord write only to a few directories: run systemctl edit coord, "+
			"and add ReadWritePaths="+shellWord(dir)+" under [Service]; if that is done, "+remount)
	case errors.Is(err, syscall.EROFS):
		return obstacle(dir, err.Error(), remount)
	}
	return fmt.Errorf("couldn't use the data directory %s: %w", dir, err)
}

// shellWord quotes a file name for a shell's command line.
func shellWord(name string) string {
	if !strings.ContainsAny(name, " \t\n'\"\\$`&|;<>()*?[]#~!{}") {
		return name
	}
	return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
}

func lockDir(fsys vfs.FS, dir string) (io.Closer, error) {
	lock, err := fsys.Lock(path.Join(dir, lockName))
	if errors.Is(err, vfs.ErrLocked) {
		return nil, obstacle(dir, "another process uses this data directory",
			"stop it first (fuser "+path.Join(dir, lockName)+" names it), or give this one a directory of its own")
	}
	if err != nil {
		return nil, refuseAccess(dir, err)
	}
	return lock, nil
}

// createFile creates a file with the content that fill writes and syncs. The file gets its name only when it is
// complete. The name isn't durable yet.
func createFile(fsys vfs.FS, name string, fill func(vfs.File) error) error {
	temp := name + tempSuffix
	f, err := createTemp(fsys, temp)
	if err != nil {
		return err
	}
	err = fill(f)
	f.Close()
	if err == nil {
		err = fsys.Rename(temp, name)
	}
	if err != nil {
		_ = fsys.Remove(temp)
	}
	return err
}

// createTemp creates an unfinished file. It replaces one that an earlier attempt couldn't delete.
func createTemp(fsys vfs.FS, name string) (vfs.File, error) {
	f, err := fsys.Create(name)
	if errors.Is(err, fs.ErrExist) && fsys.Remove(name) == nil {
		return fsys.Create(name)
	}
	return f, err
}

// openAndRead opens a file and reads its content, into buf if that is large enough.
func openAndRead(fsys vfs.FS, name string, buf []byte) (vfs.File, []byte, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return nil, nil, err
	}
	size, err := f.Size()
	if err == nil {
		if size > int64(cap(buf)) {
			buf = make([]byte, size)
		}
		buf = buf[:size]
		_, err = f.ReadAt(buf, 0)
	}
	if err != nil {
		f.Close()
		return nil, nil, fmt.Errorf("couldn't read %s: %w", name, err)
	}
	return f, buf, nil
}

// AdminSocket is the name of a socket that the running member creates in its directory.
const AdminSocket = "admin.sock"
