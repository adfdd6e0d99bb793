package zkmove

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/base/userfile"
)

// Dirs are the directories that contain the files of one ZooKeeper server. They may be the same.
type Dirs struct {
	Snapshots, Logs string
	config          string // the zoo.cfg that names them; may be empty
}

// versionDir is the directory that ZooKeeper creates in dataDir and dataLogDir.
const versionDir = "version-2"

const nameSource = "name ZooKeeper's dataDir, its version-2, or zoo.cfg"

// Locate returns the directories that source stands for: dataDir, a directory with ZooKeeper's files, or zoo.cfg. logDir may be
// empty, or replace the directory of the logs. The directories needn't exist.
func Locate(source, logDir string) (Dirs, error) {
	data := source
	logs := ""
	config := ""
	if info, err := os.Stat(source); err == nil && !info.IsDir() {
		config = source
		if data, logs, err = readConfig(source); err != nil {
			return Dirs{}, err
		}
	}
	return Dirs{filesIn(data), filesIn(cmp.Or(logDir, logs, data)), config}, nil
}

// filesIn returns the directory in which ZooKeeper's files are or belong: dir, or its version-2.
func filesIn(dir string) string {
	below := filepath.Join(dir, versionDir)
	if _, err := os.Stat(below); err == nil {
		return below
	}
	entries, _ := os.ReadDir(dir)
	full, _ := filepath.Abs(dir)
	if filepath.Base(full) == versionDir || slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return fileName().MatchString(e.Name()) }) {
		return filepath.Clean(dir)
	}
	return below
}

// Contain reports whether a file with this name would be in one of the directories.
func (d Dirs) Contain(name string) bool {
	return sameFile(filepath.Dir(name), d.Snapshots) || sameFile(filepath.Dir(name), d.Logs)
}

func sameFile(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	return errX == nil && errY == nil && os.SameFile(x, y)
}

// readConfig returns dataDir and dataLogDir of a zoo.cfg. The latter may be empty.
func readConfig(name string) (data, logs string, err error) {
	if fileName().MatchString(filepath.Base(name)) {
		return "", "", &Error{name, -1, "it is one file of ZooKeeper's data", nameSource}
	}
	values, err := readProperties(name)
	if err != nil {
		return "", "", err
	}
	if values["dataDir"] == "" {
		return "", "", &Error{name, -1, "it isn't a zoo.cfg with a line dataDir=", nameSource}
	}
	if strings.ContainsRune(values["dataDir"]+values["dataLogDir"], '\ufffd') {
		return "", "", &Error{name, -1, "its dataDir or dataLogDir isn't UTF-8", `write such a character as an escape, such as \u00e9`}
	}
	if data, err = resolve(name, values["dataDir"]); err == nil && values["dataLogDir"] != "" {
		logs, err = resolve(name, values["dataLogDir"])
	}
	return data, logs, err
}

func readProperties(name string) (map[string]string, error) {
	raw, err := userfile.Read(name, 1<<20)
	if err != nil && !errors.Is(err, userfile.ErrTooLarge) {
		return nil, unreadable(name, err)
	}

	// Java's properties are Latin-1, and a running ZooKeeper's file mustn't be refused for a
	// comment. So invalid bytes become U+FFFD here, and readConfig refuses a path that has one.
	var text string
	lenient := transform.Chain(unicode.BOMOverride(transform.Nop), unicode.UTF8.NewDecoder())
	if raw, _, err = transform.Bytes(lenient, raw); err == nil {
		text, err = userfile.Text(raw)
	}
	if err != nil {
		return nil, &Error{name, -1, err.Error(), nameSource}
	}
	return properties(text), nil
}

var (
	comment      = lazy.Regexp(`(?m)^[ \t\f]*[#!].*$`)
	continuation = lazy.Regexp(`(?m)((?:^|[^\\])(?:\\\\)*)\\\n[ \t\f]*`)
	property     = lazy.Regexp(`(?m)^[ \t\f]*([^\s=:]+)[ \t\f]*[=:]?(.*)$`)
	escape       = lazy.Regexp(`\\(u[0-9a-fA-F]{4}|.)`)
)

// properties parses the format of java.util.Properties. Like ZooKeeper, it removes spaces around values.
func properties(text string) map[string]string {
	values := map[string]string{}
	for _, m := range property().FindAllStringSubmatch(continuation().ReplaceAllString(comment().ReplaceAllString(text, ""), "$1"), -1) {
		values[m[1]] = strings.TrimSpace(escape().ReplaceAllStringFunc(m[2], func(e string) string {
			if s, err := strconv.Unquote(`"` + e + `"`); err == nil && strings.Contains("utnrf", e[1:2]) {
				return s
			}
			return e[1:]
		}))
	}
	return values
}

// resolve returns the directory that a path in a zoo.cfg stands for. ZooKeeper starts a relative path at its working directory,
// which is unknown here. It is usually that of the installation, or one beside conf.
func resolve(config, dir string) (string, error) {
	if filepath.IsAbs(dir) {
		return dir, nil
	}
	const next = "name the directories themselves, instead of zoo.cfg"
	var found []string
	for _, base := range []string{".", filepath.Dir(config), filepath.Join(filepath.Dir(config), "..")} {
		path := filepath.Join(base, dir)
		if _, err := os.Stat(path); err == nil && !slices.ContainsFunc(found, func(f string) bool { return sameFile(f, path) }) {
			found = append(found, path)
		}
	}
	switch len(found) {
	case 0:
		return "", &Error{config, -1, fmt.Sprintf("the relative path %q exists neither here, nor beside or above that file", dir), next}
	case 1:
		return found[0], nil
	}
	return "", &Error{config, -1, fmt.Sprintf("the relative path %q may be %s", dir, strings.Join(found, " or ")), next}
}

// unreadable converts an error of the operating system.
func unreadable(name string, err error) *Error {
	err = userfile.WithoutPath(err)
	next := "check the path and the disk"
	if errors.Is(err, fs.ErrPermission) {
		next = "run the command as ZooKeeper's user, or as root"
	}
	return &Error{name, -1, err.Error(), next}
}

// file is a snapshot or a log.
type file struct {
	path           string
	zxid           int64 // a snapshot has at least the changes up to it, and a log begins with it
	size, modified int64
}

var fileName = lazy.Regexp(`^(?:snapshot|log)\.([0-9a-f]{1,15}|[0-7][0-9a-f]{15})(?:\.gz|\.snappy)?$`)

// list returns the files of a kind ("snapshot" or "log") by zxid, and the paths of others whose names begin alike.
func list(dir, kind string) (files []file, others []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, unreadable(dir, err)
	}
	for _, e := range entries {
		path, m := filepath.Join(dir, e.Name()), fileName().FindStringSubmatch(e.Name())
		if !strings.HasPrefix(e.Name(), kind+".") {
			continue
		}
		info, err := os.Stat(path)
		switch {
		case err != nil:
			return nil, nil, unreadable(path, err)
		case m == nil || !info.Mode().IsRegular():
			others = append(others, path)
		default:
			zxid, _ := strconv.ParseInt(m[1], 16, 64)
			files = append(files, file{path, zxid, info.Size(), info.ModTime().UnixNano()})
		}
	}
	slices.SortStableFunc(files, func(a, b file) int { return cmp.Compare(a.zxid, b.zxid) })
	return files, others, nil
}
