package server

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/internal/zk/kerberos"
	"github.com/coord-kv/coord/internal/zk/kerberos/kerberostest"
)

// TestSASLUsers: a reload takes a file as editors save it. After an invalid one, the earlier users stay.
func TestSASLUsers(t *testing.T) {
	file := filepath.Join(t.TempDir(), "users.yaml")
	p := &zooKeeperPort{options: &config.ZooKeeper{SASLUsers: file}}
	for _, test := range []struct{ content, password, problem string }{
		{"kafka: first\n", "first", ""},
		{"\ufeffkafka: 007\r\nsolr: other\r\n", "007", ""},
		{"kafka: \"\"\n", "007", `a user has no password`},
		{"kafka: a\nsecret:\n", "007", `line 2: each user needs one line of the form NAME: "PASSWORD", in UTF-8`},
		{"kafka: a\nkafka: b\n", "007", "line 2"},
	} {
		if err := os.WriteFile(file, []byte(test.content), 0o600); err != nil {
			t.Fatal(err)
		}
		err := p.load()
		if got := (*p.users.Load())["kafka"]; got != test.password || (err == nil) != (test.problem == "") || (err != nil && !strings.Contains(err.Error(), test.problem)) {
			t.Errorf("%q: got %q, %v", test.content, got, err)
		}
	}
}

// TestKeytab: new keys take effect at once, even if the file keeps its time and size. After a damaged file, the earlier keys stay.
func TestKeytab(t *testing.T) {
	o := config.New()
	o.DataDir = ""
	o.ZooKeeper.Listen = "127.0.0.1:0"
	o.ZooKeeper.Keytab = filepath.Join(t.TempDir(), "zk.keytab")
	key := func(version int) kerberostest.Key {
		return kerberostest.Key{Principal: kerberostest.Service, Version: version, Type: kerberostest.AES256}
	}
	var k keytab
	for _, test := range []struct {
		content []byte
		version int
		problem string
	}{
		{kerberostest.Keytab(key(1)), 1, ""},
		{kerberostest.Keytab(key(2)), 2, ""},
		{kerberostest.Keytab(key(3))[:70], 2, "damaged"},
		{nil, 2, "damaged"},
		{kerberostest.Keytab(kerberostest.Key{Principal: "HTTP/h@A", Type: kerberostest.AES256}), 2, "HTTP/h@A"},
		{kerberostest.Keytab(key(3)), 3, ""},
	} {
		if err := errors.Join(os.WriteFile(o.ZooKeeper.Keytab, test.content, 0o600), os.Chtimes(o.ZooKeeper.Keytab, time.Unix(1, 0), time.Unix(1, 0))); err != nil {
			t.Fatal(err)
		}
		keys, _ := k.load(&o.ZooKeeper)
		x := kerberos.Exchange{Keys: keys, Names: new(kerberos.Names), Replays: new(kerberos.Replays)}
		if _, _, err := x.Step(kerberostest.NewLogin("ann@A", key(test.version), time.Now()).Request(), time.Now()); err != nil {
			t.Errorf("version %d: %v", test.version, err)
		}
		if err := checkFiles(o)["zk-keytab"]; (err == nil) != (test.problem == "") || (err != nil && !strings.Contains(err.Error(), test.problem)) {
			t.Errorf("want %q, got %v", test.problem, err)
		}
	}
}
