package config

import (
	"os"
	"path/filepath"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/health/platform"
)

// warnOfSecrets warns of the files with keys or passwords that all users can read. A refusal would turn a mistake into an outage.
// A pod or container has no other users, and its secrets are mounted with such modes by default.
func (c *Config) warnOfSecrets(warn func(format string, args ...any)) {
	if platform.Current().Isolated() {
		return
	}
	key := ""
	if c.TLSDir != "" {
		key = filepath.Join(c.TLSDir, certs.KeyFile)
	}
	for _, s := range []struct{ file, content string }{
		{key, "the private key of tls-dir"},
		{c.ZooKeeper.Keytab, "the keys of zk-keytab"},
		{c.ZooKeeper.SASLUsers, "the passwords of zk-sasl-users"},
	} {
		if s.file != "" && isPublic(s.file) {
			warn("all users of this machine can read %s: give %s the mode 600, and the member's user as its owner", s.content, s.file)
		}
	}
}

// isPublic reports whether the modes of a file and its directories let all users read it. The code that opens the file reports errors.
func isPublic(file string) bool {
	name, err := filepath.Abs(file)
	if err == nil {
		name, err = filepath.EvalSymlinks(name)
	}
	if err != nil {
		return false
	}
	const read, enter = 0o004, 0o001
	for needed := os.FileMode(read); name != filepath.Dir(name); name, needed = filepath.Dir(name), enter {
		if info, err := os.Stat(name); err != nil || vfs.Mode(info)&needed == 0 {
			return false
		}
	}
	return true
}
