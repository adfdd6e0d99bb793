package cli

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/test/testenv"
)

// closedMember starts a member on which shop may write everything. admin runs a command as an administrator. issue adds a
// token of shop, and writes it to file.
func closedMember(t *testing.T) (url, file string, admin func(args ...string) string, issue func(name string)) {
	url, dir := startMember(t), t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", dir)
	t.Setenv("COORD_ENDPOINTS", url)
	admin = func(args ...string) string {
		t.Helper()
		r := execute(t.Context(), "", append(args, "-e", url)...)
		if r.code != 0 {
			t.Fatal(args, r.err)
		}
		return r.out
	}
	write := func(name, token string) string {
		name = filepath.Join(dir, name)
		if err := os.WriteFile(name, []byte(token), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	ops, file := write("ops", admin("accounts", "add", "ops")), write("shop", admin("accounts", "add", "shop"))
	t.Setenv("COORD_TOKEN_FILE", ops)
	admin("rules", "set", "/", "ops=admin", "shop=write")
	return url, file, admin, func(name string) { write("shop", admin("accounts", "token", "add", "shop", name)) }
}

// TestRightLost: each command that follows something ends with an error when its right is taken away.
func TestRightLost(t *testing.T) {
	_, file, admin, _ := closedMember(t)
	admin("config", "set", "a", "limit=1")
	var all []*process
	for _, line := range []string{"watch /a -R", "services watch a", "groups watch a -o json", "config watch a", "elections watch a"} {
		p := start(t, append(strings.Fields(line), "--token-file", file)...)
		until(t, line+" has begun", func() bool { return p.out.String()+p.err.String() != "" })
		all = append(all, p)
	}
	admin("rules", "set", "/", "ops=admin")
	for _, p := range all {
		if code := p.wait(t); code != command.ExitDenied {
			t.Errorf("exit %d:\n%s", code, p.err.String())
		}
	}
}

// TestCacheAndRules: a change of the rules ends the watch of a Cache with history_gone or denied. The copy then has what its
// caller may read. The test is here because only these members have administrators.
func TestCacheAndRules(t *testing.T) {
	testenv.Long(t)
	url, file, admin, _ := closedMember(t)
	admin("set", "/t/a/b", "1", "--parents")
	client, err := coord.New(coord.WithEndpoints(url), coord.WithTokenFile(file))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	c, err := client.Cache(t.Context(), "/t", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	has := func(want string, wantErr error) func() bool {
		return func() bool {
			var got []string
			nodes, _ := c.Subtree("/t")
			for _, n := range nodes {
				got = append(got, n.Path+"="+string(n.Data))
			}
			return strings.Join(got, " ") == want && errors.Is(c.Err(), wantErr)
		}
	}
	admin("rules", "set", "/t/a", "ops=admin")
	until(t, "the hidden part is gone", has("/t=", nil))
	admin("rules", "rm", "/t/a")
	until(t, "it is back", has("/t= /t/a= /t/a/b=1", nil))
	admin("rules", "set", "/t", "ops=admin")
	admin("set", "/t/a/b", "2")
	until(t, "the copy stays, with an error", has("/t= /t/a= /t/a/b=1", coord.ErrDenied))
	admin("rules", "rm", "/t")
	until(t, "it follows again", has("/t= /t/a= /t/a/b=2", nil))
}

// TestGroupWatchAndRules: a rule that hides or reveals one member causes no event of that member, but the watch shows it.
func TestGroupWatchAndRules(t *testing.T) {
	_, file, admin, _ := closedMember(t)
	admin("set", "/groups/g/a", "1", "--parents")
	p := start(t, "groups", "watch", "g", "--token-file", file)
	printed := func(want string) {
		t.Helper()
		until(t, "groups watch has printed\n"+want, func() bool { return p.out.String() == want })
	}
	printed("+ a  \"1\"\n")
	admin("rules", "set", "/groups/g/a", "ops=admin")
	printed("+ a  \"1\"\n- a\n")
	admin("set", "/groups/g/a", "2")
	admin("rules", "rm", "/groups/g/a")
	printed("+ a  \"1\"\n- a\n+ a  \"2\"\n")
	p.interrupt()
	p.wait(t)
}

// TestTokenReplaced: commands go on with the new token of a file or a context. With a fixed token, they fail.
func TestTokenReplaced(t *testing.T) {
	testenv.NeedProcesses(t)
	url, file, admin, issue := closedMember(t)
	ops := os.Getenv("COORD_TOKEN_FILE")
	withToken := func(f func()) {
		token, _ := os.ReadFile(file)
		t.Setenv("COORD_TOKEN", string(token))
		t.Setenv("COORD_TOKEN_FILE", "")
		f()
		t.Setenv("COORD_TOKEN", "")
		t.Setenv("COORD_TOKEN_FILE", ops)
	}
	store := func() {
		token, _ := os.ReadFile(file)
		if r := execute(t.Context(), string(token), "contexts", "add", "shop", "-e", url, "--token-file", "-"); r.code != 0 {
			t.Fatal(r.show())
		}
	}
	begin := func(args ...string) *process {
		p := start(t, args...)
		until(t, "it has begun", func() bool { return p.out.String()+p.err.String() != "" })
		return p
	}
	var fixed *process
	withToken(func() { fixed = begin("services", "register", "web", "--port", "80") })
	store()
	t.Setenv("COORD_TOKEN_FILE", "")
	t.Setenv("COORD_ENDPOINTS", "")
	followers := []*process{begin("watch", "/elections/a"), begin("watch", "/elections/a", "-e", url, "--token-file", file)}
	leaders := begin("elections", "watch", "a")
	t.Setenv("COORD_TOKEN_FILE", ops)

	issue("second")
	store()
	admin("accounts", "token", "rm", "shop", "first")
	if code := fixed.wait(t); code != command.ExitDenied {
		t.Errorf("with a fixed token: exit %d:\n%s", code, fixed.err.String())
	}

	program, finish := waitingProgram(t)
	elected := start(t, "elect", "a", "--candidate", "ann", "-e", url, "--", "sh", "-c", program)
	for _, p := range followers {
		until(t, "the watch goes on", func() bool { return strings.Contains(p.out.String(), "created") })
	}
	until(t, "the long poll goes on", func() bool { return strings.Contains(leaders.out.String(), "ann") })

	finish()
	if code := elected.wait(t); code != 0 {
		t.Errorf("elect: exit %d:\n%s", code, elected.err.String())
	}
	for _, p := range append(followers, leaders) {
		p.interrupt()
		p.wait(t)
	}
}

// TestMessagesHideSecrets: a token or password in the wrong place isn't printed.
func TestMessagesHideSecrets(t *testing.T) {
	token := spec.NewToken()
	for _, line := range []string{
		"get /a -e https://shop:TOKEN@localhost", "get /a -e https://ann:hunter2@localhost", "get /a -e localhost?key=hunter2",
		"get /a -e shop:TOKEN", "get /a --token-file TOKEN", "get TOKEN", "contexts explain -e ann:hunter2@localhost,localhost/TOKEN",
		"contexts add a -e https://ann:hunter2@localhost",
	} {
		r := execute(t.Context(), "", strings.Fields(strings.ReplaceAll(line, "TOKEN", token))...)
		if all := r.out + r.err; strings.Contains(all, token) || strings.Contains(all, "hunter2") || !strings.Contains(all, "xxx") {
			t.Errorf("%s:\n%s", line, all)
		}
	}
}
