package cli

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/test/testenv"
)

func checkStored(t *testing.T, want map[string]string) {
	t.Helper()
	var got struct{ Values map[string]string }
	if err := json.Unmarshal([]byte(succeed(t, "", "config", "get", "shop", "-o", "json").out), &got); err != nil {
		t.Fatal(err)
	}
	if !maps.Equal(got.Values, want) {
		t.Errorf("shop has %q, want %q", got.Values, want)
	}
}

// TestEnvIsReadBack: an edit of the output of get -o env changes the key that it came from, and no
// other.
func TestEnvIsReadBack(t *testing.T) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	want := map[string]string{
		"db.url": "old", "limit": "old", "hosts[0]": "a", "hosts[1]": "old", "2fa": "pa$$word", "dir": `it's C:\`,
		"motd": "it's\n#1 ", "http_proxy": "a", "HTTP_PROXY": "old", "path": "/x", "port": "${PORT:80}",
	}
	for _, flags := range []string{"", "--replace"} {
		file, _ := json.Marshal(want)
		succeed(t, string(file), "config", "set", "shop", "-f", "-", "--replace")

		edited := strings.ReplaceAll(succeed(t, "", "config", "get", "shop", "-o", "env").out, "'old'", "'new'")
		succeed(t, "\ufeff"+strings.ReplaceAll(edited, "\n", "\r\n"), strings.Fields("config set shop -f - "+flags)...)
		after := maps.Clone(want)
		for _, key := range []string{"db.url", "limit", "hosts[1]", "HTTP_PROXY"} {
			after[key] = "new"
		}
		checkStored(t, after)
	}
}

func TestVariableChangesOneItem(t *testing.T) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	succeed(t, "", "config", "set", "shop", "hosts[0]=a", "hosts[1]=b")
	succeed(t, "HOSTS_0_='c'\n", "config", "set", "shop", "-f", "-")
	checkStored(t, map[string]string{"hosts[0]": "c", "hosts[1]": "b"})
}

// TestListReplacesSimultaneousOne: a longer list that arrives between the command's read and its
// write leaves no items behind.
func TestListReplacesSimultaneousOne(t *testing.T) {
	member := startMember(t)
	t.Setenv("COORD_ENDPOINTS", member)
	target, err := url.Parse("http://" + strings.TrimPrefix(member, "http://"))
	if err != nil {
		t.Fatal(err)
	}

	overtake := sync.OnceFunc(func() { execute(t.Context(), "", "config", "set", "shop", "hosts[0]=x", "hosts[1]=y") })
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		if r.In.Method == http.MethodPut {
			overtake()
		}
		r.SetURL(target)
	}})
	defer proxy.Close()

	succeed(t, "", "config", "set", "shop", "hosts[0]=old")
	succeed(t, "hosts[0]=new\n", "config", "set", "shop", "-f", "-", "--format", "properties", "-e", proxy.URL)
	checkStored(t, map[string]string{"hosts[0]": "new"})
}

func TestConfigRunNeedsConfiguration(t *testing.T) {
	testenv.NeedProcesses(t)
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	r := execute(t.Context(), "", "config", "run", "shop", "-q", "--", "echo", "started")
	if r.code != command.ExitWrapper || r.out != "" || !strings.Contains(r.err, "--require=false") {
		t.Errorf("want a refusal that names --require=false, got %s", r.show())
	}
	succeed(t, "", "config", "run", "shop", "--require=false", "--", "true")
}

// TestOwnPlaceholder: a variable comes from the environment, or else from the placeholder's
// default.
func TestOwnPlaceholder(t *testing.T) {
	testenv.NeedProcesses(t)
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	t.Setenv("T_SET", "mine")
	t.Setenv("X_T_OTHER", "mine")
	for _, c := range []struct{ flags, value, name, want string }{
		{"", "t.set=${T_SET:local}", "T_SET", "mine"},
		{"", "t.set=${t.set}", "T_SET", "mine"},
		{"", "T_SET=a/${T_SET:-b}/c", "T_SET", "mine"},
		{"", "t_set=${T_SET:local}", "t_set", "unset"},
		{"", "t.set=${T_SETTING:a}", "T_SET", "${T_SETTING:a}"},
		{"", "t.free=${T_FREE:local}", "T_FREE", "local"},
		{"", "t.free=${T_FREE:}", "T_FREE", ""},
		{"", "t.free=${T_FREE:-1}", "T_FREE", "unset"},
		{"", "t.free=${T_FREE}", "T_FREE", "unset"},
		{"--prefix X_", "t.other=${X_T_OTHER:a}", "X_T_OTHER", "mine"},
		{"--prefix X_", "t.set=${T_SET:a}", "X_T_SET", "${T_SET:a}"},
	} {
		succeed(t, "", "config", "set", "shop", "--replace", c.value)
		args := append(strings.Fields("config run shop "+c.flags), "--", "sh", "-c", `printf %s "${`+c.name+`-unset}"`)
		if got := succeed(t, "", args...).out; got != c.want {
			t.Errorf("%s %s: %s is %q, want %q", c.flags, c.value, c.name, got, c.want)
		}
	}
}
