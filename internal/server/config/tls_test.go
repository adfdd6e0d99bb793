package config

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// TestTLSOptions compares the errors and warnings of configuration files with patterns.
func TestTLSOptions(t *testing.T) {
	const exposed = "listen: ':1'\npeer-listen: ':2'\ncluster: a=h:1,b=h:2,c=h:3\n"
	for text, want := range map[string]string{
		exposed:                    `^clients connect to :1 .*tls-dir.*\nmembers connect to :2 .*insecure`,
		exposed + "insecure: true": `^$`,
		exposed + "tls-dir: d":     `^$`,
		exposed + "tls-dir: d\ntls-peers: optional":                `^members .*remove tls-peers`,
		exposed + "tls-dir: d\nplain-listen: ':3'":                 `^clients connect to :3 .*remove plain-listen.*$`,
		exposed + "tls-dir: d\nplain-listen: ':1'":                 `also the address of listen`,
		"zk-keytab: k\nzk-kerberos-rules: " + `RULE:[1:$0](A\\.B)`: `^zk-kerberos-rules has \\\\,`,
		"zk-keytab: k\nzk-kerberos-rules: " + `RULE:[1:$0](A\.B)`:  `^$`,
		"tls-peers: required":                                      `requires tls-dir`,
		"plain-listen: ':3'":                                       `requires tls-dir`,
		"cluster: a=h:1,A=h:2,c=h:3":                               `^$`,
		"cluster: a=h:1,A=h:2,c=h:3\ntls-dir: d":                   `names a and A`,
	} {
		c := New()
		c.Name = "a"
		c.DataDir = "data"
		c.File = filepath.Join(t.TempDir(), "coord.yaml")
		if err := os.WriteFile(c.File, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		err := c.Load(new(pflag.FlagSet), func(string) (string, bool) { return "", false })
		got := strings.Join(c.Warnings(hour), "\n")
		if err != nil {
			got = err.Error()
		}
		if !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%q: got %q, want %s", text, got, want)
		}
	}
}
