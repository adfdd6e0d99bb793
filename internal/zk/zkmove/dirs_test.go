package zkmove

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLocate(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, dir := range []string{"zk/conf", "zk/data/version-2", "zk/my logs/version-2", "zk/é/version-2", "zk/twice", "twice", "copy"} {
		must(0, os.MkdirAll(dir, 0o700))
	}
	must(0, os.WriteFile("copy/snapshot.5", nil, 0o600))
	const (
		config = "zk/conf/zoo.cfg"
		data   = "zk/data/version-2"
		logs   = "zk/my logs/version-2"
	)
	absolute := filepath.ToSlash(must(filepath.Abs("zk/data")))
	for _, c := range []struct{ source, logDir, config, snapshots, logs, fails string }{
		{source: "zk/data/", snapshots: data, logs: data},
		{source: data + "/", logDir: "zk/my logs", snapshots: data, logs: logs},
		{source: "copy", snapshots: "copy", logs: "copy"},
		{source: "copy/snapshot.5", fails: "one file"},
		{config: "tickTime=2000\ndataDir=" + absolute + "\n", snapshots: data, logs: data},
		{config: "\ufeffdataDir = data \r\n#dataDir=/old\r\ndataLogDir: ../my logs\r\n", snapshots: data, logs: logs},
		{config: "\xff\xfed\x00a\x00t\x00a\x00D\x00i\x00r\x00=\x00d\x00a\x00t\x00a\x00", snapshots: data, logs: data},
		{config: "! caf\xe9 \\\ndataDir=/old\ndataDir zk/\\\n   data\ndataLogDir=my\\ logs", snapshots: data, logs: logs},
		{config: `dataDir=\u00e9` + "\ndataLogDir=data\n", logDir: logs, snapshots: "zk/é/version-2", logs: logs},
		{config: "dataDir=twice", fails: "may be"},
		{config: "dataDir=data\ndataLogDir=missing", fails: `"missing" exists neither`},
		{config: "", fails: "dataDir="},
		{config: "\x00\x01", fails: "zero byte"},
		{config: "dataDir=/caf\xe9", fails: "isn't UTF-8"},
		{config: "\ufeff# caf\xe9\ndataDir=data", snapshots: data, logs: data},
	} {
		if c.source == "" {
			c.source = config
			must(0, os.WriteFile(config, []byte(c.config), 0o600))
		}
		switch d, err := Locate(c.source, c.logDir); {
		case c.fails != "" && err != nil && strings.Contains(err.Error(), c.fails):
		case err != nil || !sameFile(d.Snapshots, c.snapshots) || !sameFile(d.Logs, c.logs):
			t.Errorf("%#v: got %v, %v", c, d, err)
		}
	}
}
