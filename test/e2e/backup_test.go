package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

func jsonText(body, name string) string {
	return regexp.MustCompile(`"` + name + `":"(.*?)"|$`).FindStringSubmatch(body)[1]
}

// restoreFrom gives a stopped member a new directory with the backup.
func (p *process) restoreFrom(t *testing.T, file string) string {
	p.useEmptyDir()
	return p.admin(t, "restore", file, "--name", p.name, "--cluster", p.list)
}

// joinEmpty starts members on empty directories, and waits until they vote.
func (c *cluster) joinEmpty(members ...*process) {
	for _, p := range members {
		p.useEmptyDir()
		c.start(p)
	}
	for _, p := range members {
		c.waitReady(p)
	}
}

// TestRestore backs up three members with TLS under load and restores them. Then it recovers from the loss of two.
func TestRestore(t *testing.T) {
	t.Parallel()
	ca, file := newCA(t), filepath.Join(t.TempDir(), "b")
	c := (&cluster{t: t, env: []string{smallSegments}, prepare: func(p *process) {
		p.flags, p.https = []string{"--tls-dir", filepath.Join(ca, p.name)}, httpsClient(clientConfig(ca))
	}}).startMembers(t, 3)
	n1 := c.members[0]
	n2 := c.members[1]
	n3 := c.members[2]
	pollUntil(t, "state version 2", func() bool {
		body, _ := n1.must(t, "GET", "/v1/cluster", "", nil)
		return !strings.Contains(body, `"state_level":1,`)
	})
	token := n1.admin(t, "accounts", "add", "ops")
	n1.admin(t, "rules", "set", "/", "ops=admin")
	n1.admin(t, "accounts", "set", "ops", "--byte-rate", "2MiB")
	ops := bearer(token)

	load, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	var acked atomic.Int64
	digests := map[string]string{} // by zxid
	gaps := false                  // a write has failed, so a zxid may be missing
	writer.Go(func() {
		for load.Err() == nil {
			code, _, _ := n1.do(t.Context(), "PUT", fmt.Sprint("/v1/nodes/w", acked.Load()+1), "x", ops)
			if code/100 == 2 {
				acked.Add(1)
			} else {
				gaps = true
			}
			_, body, _ := n1.do(t.Context(), "GET", "/v1/cluster", "", ops)
			digests[jsonText(body, "zxid")] += jsonText(body, "digest")
		}
	})
	pollUntil(t, "writes", func() bool { return acked.Load() > 5 })
	last := fmt.Sprint("/v1/nodes/w", acked.Load())
	expectOutput(t, 0, "saved", []string{"COORD_TOKEN=" + token, "COORD_TLS_DIR=" + ca}, binary, "backup", file, "-e", "https://"+n2.http)
	stop()
	writer.Wait()
	info := n1.admin(t, "backup", "verify", file, "-o", "json")
	if seen, ok := digests[jsonText(info, "zxid")]; (ok || !gaps) && !strings.Contains(seen, jsonText(info, "digest")) {
		t.Errorf("the backup is %s, but n1 had the digest %s", info, seen)
	}
	_, header := n1.must(t, "PUT", "/v1/nodes/lost", "", ops)

	n1.kill()
	if out := n1.restoreFrom(t, file); !strings.Contains(out, "valid again") || strings.Contains(out, "no rules") {
		t.Errorf("no warning about tokens, or one about rules: %s", out)
	}
	c.start(n1)
	pollUntil(t, "n1 to find the old cluster", func() bool {
		code, text, _ := n1.do(t.Context(), "GET", "/readyz", "", nil)
		if code == 200 {
			t.Fatal("n1 serves beside the old cluster")
		}
		return strings.Contains(text, "n2, n3")
	})
	n2.kill()
	n3.kill()
	c.joinEmpty(n2, n3)
	for _, p := range c.members {
		p.must(t, "GET", last, "", ops)
		if account, _ := p.must(t, "GET", "/v1/accounts/ops", "", ops); !strings.Contains(account, `"limit":2097152`) {
			t.Errorf("%s has the account %s, want its byte rate", p.name, account)
		}
		for url, want := range map[string]string{"/v1/nodes/lost": "no_node", "/v1/watch/w1?wait=1s&since=" + header.Get("Coord-Zxid"): "cluster_changed"} {
			if _, _, err := p.insist(t.Context(), "GET", url, "", ops); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s at %s: got %v, want %s", url, p.name, err, want)
			}
		}
	}

	n1.kill()
	n3.must(t, "PUT", "/v1/nodes/latest", "", ops) // so n2 and n3 vote
	n2.kill()
	expectOutput(t, 1, "a member is running", nil, binary, "backup", "--data-dir", n3.dir, file)
	n3.kill()
	expectOutput(t, 0, "last entry: term", nil, binary, "backup", "--data-dir", n3.dir, file)
	n3.restoreFrom(t, file)
	c.start(n3)
	c.joinEmpty(n1, n2)
	n3.kill()
	n1.must(t, "GET", "/v1/nodes/latest", "", ops)
	n2.must(t, "DELETE", last, "", map[string]string{"Authorization": ops["Authorization"], "Idempotency-Key": "last"})
}

// TestBackupSecrets: no kind of backup has a token or the secret of a session, and downloads are in the audit log.
func TestBackupSecrets(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	c, p, ops, shop := startClosed(t)
	header := bearer(shop)
	header["Idempotency-Key"] = "stored-answer"
	opened, _ := p.must(t, "POST", "/v1/sessions", `{"ttl":"1h","name":"planted-session"}`, bearer(shop))
	header["Coord-Session"], header["Coord-Session-Secret"] = jsonText(opened, "id"), jsonText(opened, "secret")
	p.must(t, "PUT", "/v1/nodes/shop", "", header)
	expectOutput(t, 6, "admin.sock", []string{"COORD_TOKEN=" + shop}, binary, "backup", dir+"/denied", "-e", p.http)
	p.admin(t, "backup", dir+"/socket")
	const metric = "\ncoord_backup_last_success_timestamp_seconds "
	if text, _ := p.must(t, "GET", "/metrics", "", bearer(ops)); strings.Contains(text, metric) {
		t.Error("the metric exists without backup-dir")
	}
	p.terminate()
	if !strings.Contains(p.log.String(), `"op":"backup"`) {
		t.Error("the audit log has no backup")
	}
	p.admin(t, "backup", "--data-dir", p.dir, dir+"/offline")
	p.flags = []string{"--backup-dir", dir, "--backup-keep", "1"}
	c.start(p)
	c.waitReady(p)
	pollUntil(t, "a scheduled backup", func() bool {
		text, _ := p.must(t, "GET", "/metrics", "", bearer(ops))
		return strings.Contains(text, metric) && !strings.Contains(text, metric+"0")
	})
	p.terminate()
	files := orPanic(filepath.Glob(dir + "/*"))
	if len(files) != 3 {
		t.Fatalf("the backups are %q", files)
	}
	for _, file := range files {
		content := string(orPanic(os.ReadFile(file)))
		for text, want := range map[string]bool{"planted-session": true, "ops": true, ops[6:]: false, shop[6:]: false, jsonText(opened, "secret"): false} {
			if strings.Contains(content, text) != want {
				t.Errorf("%s contains %q: %t", file, text, !want)
			}
		}
	}
}

// TestBackupShow deletes a subtree that is too large for one transaction, and creates it again from a backup.
func TestBackupShow(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	p, dir := startCluster(t, 1).members[0], t.TempDir()
	large := strings.Repeat("x", 600<<10)
	p.must(t, "POST", "/v1/txn", `{"ops":[{"op":"create","path":"/top/app","parents":true},
		{"op":"create","path":"/top/app/a","data":"`+large+`"}, {"op":"create","path":"/top/app/b","data":"`+large+`"},
		{"op":"create","path":"/top/app/binary","data_base64":"/wA="}, {"op":"create","path":"/top/app/empty","data":""},
		{"op":"create","path":"/top/app/null","data":null}, {"op":"create","path":"/top/app/c","kind":"container"},
		{"op":"create","path":"/top/app/c/ü \"","kind":"ttl","ttl":"1h","data":"a\nb\\","acl":[{"scheme":"world","id":"anyone","perms":"r"}]}]}`, nil)
	tree := func() string {
		body, _ := p.must(t, "POST", "/v1/txn", `{"ops":[{"op":"subtree","path":"/top/app","after":"/top/app/b"},
			{"op":"get_acl","path":"/top/app/c/ü \""},{"op":"exists","path":"/top/app/a"},{"op":"exists","path":"/top/app/b"}]}`, nil)
		return regexp.MustCompile(`"(.?zxid|.time|etag)":"[^"]*"`).ReplaceAllString(body, "")
	}
	before := tree()
	p.admin(t, "backup", dir+"/b")
	p.must(t, "DELETE", "/v1/nodes/top?recursive", "", nil)
	for txn := range strings.Lines(p.admin(t, "backup", "show", dir+"/b", "/top/app")) {
		p.must(t, "POST", "/v1/txn", txn, nil)
	}
	if after := tree(); after != before {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
	for txn := range strings.Lines(p.admin(t, "backup", "show", dir+"/b", "/", "--replace")) {
		p.must(t, "POST", "/v1/txn", strings.ReplaceAll(txn, "ü", "writable"), nil)
	}
	expectOutput(t, 3, "has no node /other", nil, binary, "backup", "show", dir+"/b", "/other")
}
