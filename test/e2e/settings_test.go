package e2e

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

// A source is a way to tell a command its cluster and its caller, the account team. All paths are
// relative. $HOME_CLUSTER is the cluster that is meant, and $OTHER must not be contacted.
var settingSources = []struct{ name, before, flags string }{
	{"flags", "", "-e $HOME_CLUSTER --cacert ca/ca.crt --token-file team.token"},
	{"flags over variables", exportOther, "-e $HOME_CLUSTER --cacert ca/ca.crt --token-file team.token"},
	{"variables", "export COORD_ENDPOINTS=$HOME_CLUSTER COORD_CACERT=ca/ca.crt COORD_TOKEN_FILE=team.token", ""},
	{"token variable", "export COORD_ENDPOINTS=$HOME_CLUSTER COORD_TLS_DIR=ca COORD_TOKEN=$(cat team.token)", ""},
	{"token from a pipe", "", "-e $HOME_CLUSTER --tls-dir ca --token-file <(cat team.token)"},
	{"typed context", "", "-c team"},
	{"typed context with a stored token", "", "-c stored"},
	{"typed context over variables", exportOther, "-c stored"},
	{"typed context over COORD_CONTEXT", "export COORD_CONTEXT=other", "-c team"},
	{"typed context with its own endpoint", exportOther, "-c team -e $HOME_CLUSTER"},
	{"typed context and variables that agree", "export COORD_ENDPOINTS=$HOME_CLUSTER COORD_TOKEN_FILE=team.token", "-c stored"},
	{"COORD_CONTEXT and variables that agree", "export COORD_CONTEXT=stored COORD_ENDPOINTS=$HOME_CLUSTER COORD_TOKEN_FILE=team.token", ""},
	{"typed context and a token file", "coord contexts use ops", "-c ops --token-file team.token"},
	{"typed context beside a current one of that cluster", "coord contexts use ops", "-c stored"},
	{"COORD_CONTEXT", "export COORD_CONTEXT=stored", ""},
	{"current context", "coord contexts use team", ""},
	{"current context with its own endpoint", "coord contexts use team; export COORD_ENDPOINTS=$HOME_CLUSTER", ""},
	{"token variable over the current context", "coord contexts use ops; export COORD_TOKEN=$(cat team.token)", ""},
	{"token variable in the gap of its context", "coord contexts use bare; export COORD_TOKEN=$(cat team.token)", "-c bare"},
}

const exportOther = "export COORD_ENDPOINTS=$OTHER COORD_CACERT=other.crt COORD_TOKEN=$(cat ops.token)"

// programRunners are all commands that run a program. $NAME is new in each script.
var programRunners = map[string]string{
	"lock":              "lock $NAME --",
	"elect":             "elect $NAME --",
	"once":              "once $NAME --every 1h --",
	"barrier":           "barrier $NAME --count 1 --",
	"groups join":       "groups join $NAME --",
	"queues pop":        "queues pop $NAME --",
	"services register": "services register $NAME --address 127.0.0.1 --port 80 --",
	"config run":        "config run $NAME --require=false --",
	"watch":             "watch /queues/$NAME -R --since 1 --once --exec",
	"lock in a lock":    "lock $NAME -- coord lock $NAME-inner --",
}

// company is a cluster with TLS and accounts, and the files of one of its users.
type company struct {
	member    *process
	dir, path string
	team      string // the token of that account
	scripts   atomic.Int32
}

func startCompany(t *testing.T) *company {
	certs := newCA(t)
	c := (&cluster{t: t, prepare: func(p *process) {
		p.flags, p.https = []string{"--tls-dir", filepath.Join(certs, p.name)}, httpsClient(clientConfig(certs))
	}}).startMembers(t, 1)

	co := &company{member: c.members[0], dir: t.TempDir(), path: filepath.Dir(binary) + ":" + os.Getenv("PATH")}
	co.must(t, "", fmt.Sprintf(`mkdir ca; cp %s/ca.crt ca; cp -r %[1]s/ops client; cp %s/ca.crt other.crt
		coord -e $SOCKET accounts add ops >ops.token
		coord -e $SOCKET accounts add team >team.token
		coord -e $SOCKET rules set / ops=admin team=write

		export XDG_CONFIG_HOME=$PWD/config
		coord contexts add ops -e $HOME_CLUSTER --tls-dir ca --token-file ops.token
		coord contexts add team -e $HOME_CLUSTER --cacert ca/ca.crt --token-file team.token
		coord contexts add bare -e $HOME_CLUSTER --cacert ca/ca.crt
		coord contexts add stored -e $HOME_CLUSTER --tls-dir ca --token-file - <team.token`, certs, newCA(t)))
	co.team = strings.TrimSpace(string(orPanic(os.ReadFile(co.dir + "/team.token"))))
	return co
}

// run runs a script with contexts of its own. If there is another cluster, its context is current.
func (co *company) run(t *testing.T, other, script string) (string, error) {
	if other != "" {
		script = `cp -a config/coord "$XDG_CONFIG_HOME"; coord contexts add other -e $OTHER --use 2>/dev/null` + "\n" + script
	}

	cmd := exec.CommandContext(t.Context(), "bash", "-ec", script)
	cmd.Dir = co.dir
	cmd.Env = []string{
		"PATH=" + co.path, "COORD_TIMEOUT=" + slowest.String(), "XDG_CONFIG_HOME=" + t.TempDir(), "OTHER=" + other,
		"HOME_CLUSTER=" + co.member.http, "SOCKET=unix:" + co.member.dir + "/admin.sock",
		fmt.Sprint("NAME=n", co.scripts.Add(1)), "CLIENTS=" + orPanic(filepath.Abs("../../clients")),
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (co *company) must(t *testing.T, other, script string) string {
	t.Helper()
	out, err := co.run(t, other, script)
	if err != nil {
		t.Fatalf("%s\n%v:\n%s", script, err, out)
	}
	return out
}

// forbiddenCluster returns an address at which any connection fails the test.
func forbiddenCluster(t *testing.T) string {
	ln := orPanic(net.Listen("tcp", "127.0.0.1:0"))
	var wg sync.WaitGroup
	wg.Go(func() {
		if conn, err := ln.Accept(); err == nil {
			conn.Close()
			t.Error("the other cluster has got a connection")
		}
	})
	t.Cleanup(func() { ln.Close(); wg.Wait() })
	return ln.Addr().String()
}

// openCluster returns the URL of a server that answers whoami with the request's credentials.
func openCluster(t *testing.T) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"identities":[],"principal":"got [%s]"}`, r.Header.Get("Authorization"))
	}))
	t.Cleanup(s.Close)
	return s.URL
}

// expectTeam runs a command line with each source. Its last step must print the caller.
func (co *company) expectTeam(t *testing.T, before, line string) {
	for _, source := range settingSources {
		t.Run(source.name, func(t *testing.T) {
			t.Parallel()
			script := fmt.Sprintf("%s\n%s\ncoord %s %s", before, source.before, source.flags, line)
			out := co.must(t, forbiddenCluster(t), script)

			if !strings.Contains(out, `"id":"team"`) || strings.Contains(out, `"id":"ops"`) {
				t.Errorf("%s\nprinted\n%s\nwant only the account team", script, out)
			}
			if strings.Contains(out, co.team) && !strings.Contains(source.before, "$(cat team.token)") {
				t.Errorf("%s\nhas put the token into the environment:\n%s", script, out)
			}
		})
	}
}

// expectClient checks a program that prints its caller at the endpoint in its argument, or else at
// that of its environment.
func (co *company) expectClient(t *testing.T, program string) {
	co.expectTeam(t, "", "lock $NAME -- env -C / "+program)

	t.Run("another cluster", func(t *testing.T) {
		if out := co.must(t, openCluster(t), "coord -c stored lock $NAME -- "+program+" $OTHER"); !strings.Contains(out, "got []") {
			t.Errorf("got\n%s\nwant a request without a token", out)
		}
	})
	t.Run("own token", func(t *testing.T) {
		out := co.must(t, forbiddenCluster(t), "coord -c stored lock $NAME -- env COORD_TOKEN_FILE=ops.token "+program)
		if !strings.Contains(out, `"id":"ops"`) {
			t.Errorf("got\n%s\nwant the account ops", out)
		}
	})
	t.Run("exported token", func(t *testing.T) {
		const exported = "export COORD_ENDPOINTS=$HOME_CLUSTER COORD_CACERT=ca/ca.crt COORD_TOKEN_FILE=team.token\n"
		for _, command := range []string{
			"--token-file ops.token", "--token-file <(cat ops.token)", "--tls-dir client", "-c ops",
			"lock $NAME-outer -- coord --token-file ops.token", "--token-file ops.token lock $NAME-outer -- coord",
		} {
			out := co.must(t, forbiddenCluster(t), exported+"coord "+command+" lock $NAME -- "+program+" 2>/dev/null")
			if !strings.Contains(out, `"id":"team"`) || strings.Contains(out, "ops") {
				t.Errorf("under coord %s lock: got\n%s\nwant only the account team", command, out)
			}
		}
	})
	t.Run("exported certificate", func(t *testing.T) {
		out := co.must(t, forbiddenCluster(t), "COORD_TLS_DIR=client coord -e $HOME_CLUSTER --token-file team.token lock $NAME -- "+program)
		if !strings.Contains(out, "CN=ops") || strings.Contains(out, "team") {
			t.Errorf("got\n%s\nwant only the program's certificate", out)
		}
	})
	t.Run("two exported tokens", func(t *testing.T) {
		const both = "export COORD_ENDPOINTS=$HOME_CLUSTER COORD_TLS_DIR=ca COORD_TOKEN=$(cat team.token) COORD_TOKEN_FILE="
		if out, err := co.run(t, "", both+"ops.token; "+program); err == nil || !strings.Contains(out, "different tokens") {
			t.Errorf("got %v:\n%s\nwant a refusal", err, out)
		}
		co.must(t, "", both+"team.token; "+program)
	})
	t.Run("context of the program", func(t *testing.T) {
		// A nested command goes to that context. A library can't, and must not use the command's.
		if out, _ := co.run(t, openCluster(t), "coord -c team lock $NAME -- env COORD_CONTEXT=other "+program); !regexp.MustCompile(`got \[\]|reads no contexts`).MatchString(out) {
			t.Errorf("got\n%s\nwant the other cluster, or a refusal", out)
		}
		if out := co.must(t, forbiddenCluster(t), "coord -c team lock $NAME -- env COORD_CONTEXT=team "+program); !strings.Contains(out, `"id":"team"`) {
			t.Errorf("got\n%s\nwant the account team", out)
		}
	})
	t.Run("token without a scheme", func(t *testing.T) {
		out, err := co.run(t, "", "COORD_ENDPOINTS=coord.invalid COORD_TOKEN_FILE=team.token "+program)
		if err == nil || !strings.Contains(out, "https://coord.invalid, or http://coord.invalid") {
			t.Errorf("got %v:\n%s\nwant a refusal with both schemes", err, out)
		}
	})

	t.Run("client certificate", func(t *testing.T) {
		const lock = "coord -e $HOME_CLUSTER --tls-dir client --token-file team.token lock $NAME -- "
		if out := co.must(t, forbiddenCluster(t), lock+"env -C / "+program); !strings.Contains(out, "CN=ops") {
			t.Errorf("got\n%s\nwant the command's certificate", out)
		}
		if out := co.must(t, forbiddenCluster(t), lock+"env COORD_TOKEN_FILE=team.token "+program); strings.Contains(out, "CN=ops") {
			t.Errorf("got\n%s\nwant only the program's own token", out)
		}
	})
	t.Run("no token", func(t *testing.T) {
		out := co.must(t, forbiddenCluster(t), "COORD_TOKEN_FILE=ops.token coord -e $HOME_CLUSTER --tls-dir ca lock $NAME -- env -u COORD_TOKEN_FILE "+program)
		if !strings.Contains(out, `"principal"`) || strings.Contains(out, `"id":"ops"`) {
			t.Errorf("got\n%s\nwant a caller without an account", out)
		}
	})
	t.Run("exported token for another cluster", func(t *testing.T) {
		out := co.must(t, openCluster(t), "COORD_TOKEN_FILE=team.token coord -e $HOME_CLUSTER --tls-dir ca --token-file ops.token lock $NAME -- "+program+" $OTHER")
		if !strings.Contains(out, co.team) {
			t.Errorf("got\n%s\nwant the exported token", out)
		}
	})

	// So it is for a job under su.
	t.Run("variables instead of files that can't be read", func(t *testing.T) {
		out := co.must(t, forbiddenCluster(t), `files=$(mktemp -d -p .); cp ops.token ca/ca.crt $files
			export COORD_TOKEN=$(cat team.token) COORD_TLS_DIR=ca
			coord -e $HOME_CLUSTER --tls-dir $files --token-file $files/ops.token lock $NAME -- sh -c 'rm -r $0; exec "$@"' $files `+program)
		if !strings.Contains(out, `"id":"team"`) {
			t.Errorf("got\n%s\nwant the account team", out)
		}
	})
	t.Run("files that can't be read", func(t *testing.T) {
		out := co.must(t, forbiddenCluster(t), `files=$(mktemp -d -p .); cp team.token ca/ca.crt $files
			coord -e $HOME_CLUSTER --tls-dir $files --token-file $files/team.token lock $NAME -- \
				sh -c 'rm -r $0; COORD_CACERT=ca/ca.crt exec "$@"' $files `+program)
		if !strings.Contains(out, `"principal"`) || strings.Contains(out, `"id":"team"`) {
			t.Errorf("got\n%s\nwant a caller without an account", out)
		}
	})
}

// TestSettings has each source of settings against the command, each command that runs a program,
// and the Go client.
func TestSettings(t *testing.T) {
	testenv.Long(t)
	testenv.NeedLinux(t, "env -C")
	t.Parallel()
	co := startCompany(t)

	t.Run("command", func(t *testing.T) { co.expectTeam(t, "", "whoami -o json") })
	for name, runner := range programRunners {
		t.Run(name, func(t *testing.T) {
			co.expectTeam(t, "coord -e $SOCKET queues push $NAME item", runner+" sh -c 'cd /; env; coord whoami -o json'")
		})
	}
	t.Run("check of config run", func(t *testing.T) {
		co.expectTeam(t, `export OUT=$XDG_CONFIG_HOME/out`, `config run $NAME --require=false --check 'cd /; coord whoami -o json >$OUT' -- cat $OUT`)
	})

	t.Run("nested command", func(t *testing.T) { co.expectClient(t, `sh -c 'coord whoami -o json ${1:+-e $1}' sh`) })
	t.Run("context of a job that may not read the token", func(t *testing.T) {
		job := "coord whoami"
		if os.Geteuid() == 0 {
			testenv.NeedPrograms(t, "setpriv")
			job = "setpriv --bounding-set=-dac_override,-dac_read_search " + job
		}
		out := co.must(t, forbiddenCluster(t), `coord contexts use team; cp ops.token $NAME
			coord -c bare --token-file $NAME lock $NAME -- sh -c 'chmod 0 $NAME; `+job+"'")
		if !strings.Contains(out, "user:team") {
			t.Errorf("got\n%s\nwant the account team", out)
		}
	})
	t.Run("Go", func(t *testing.T) {
		program := filepath.Join(t.TempDir(), "whoami")
		if err := testenv.Build("test/e2e/testdata/whoami", program); err != nil {
			t.Fatal(err)
		}
		co.expectClient(t, program)
	})
}

// TestLanguagesSettings continues the table of TestSettings.
func TestLanguagesSettings(t *testing.T) {
	needLanguages(t)
	co := startCompany(t)

	for name, program := range map[string]string{
		"python": `env PYTHONPATH=$CLIENTS/python python3 -Bc 'import coordkv, json, sys
print(json.dumps(coordkv.Client(sys.argv[1:]).request("GET", "/v1/whoami"), separators=",:"))'`,
		"node": `node -e 'import(process.argv[1]).then(async ({ Client }) => {
const client = new Client({ endpoints: process.argv[2] })
console.log(JSON.stringify(await client.request("GET", "/v1/whoami")))
await client.close() })' $CLIENTS/node/src/index.js`,
	} {
		t.Run(name, func(t *testing.T) { co.expectClient(t, program) })
	}
}

// TestOtherCluster has the ways in which a user names a second cluster on purpose.
func TestOtherCluster(t *testing.T) {
	t.Parallel()
	co, other := startCompany(t), openCluster(t)

	const hook = "watch / -R --since 1 --once --exec "
	const exported = "export COORD_ENDPOINTS=$HOME_CLUSTER COORD_CACERT=ca/ca.crt COORD_TOKEN_FILE=ops.token\n"
	const otherHasToken = "coord contexts add other -e $OTHER --token-file team.token 2>/dev/null\n"
	for _, c := range []struct{ script, want string }{
		{exported + "coord -q -c other whoami -o json", `^WARNING: --context other overrides COORD_ENDPOINTS, COORD_TOKEN_FILE and COORD_CACERT\n.*got \[\]`},
		{exported + "coord -c other contexts use ops; coord -c ops whoami -o json", `^\{`},
		{exported + "coord contexts use ops; coord contexts use other || coord contexts ls", `still use COORD_ENDPOINTS,(?s:.*)\* +ops`},
		{exported + "coord contexts use team || true", `run unset COORD_TOKEN_FILE,`},
		{exported + "coord contexts add new -e $OTHER --use || coord contexts ls 2>/dev/null | grep -c . ", `couldn't switch(?s:.*)\n5\n$`},
		{"COORD_ENDPOINTS=$SOCKET coord contexts use ops", `^$`},
		{exported + "coord contexts ls >/dev/null", `^WARNING: the current context other is overridden by COORD_ENDPOINTS`},
		{"coord contexts use ops; COORD_TOKEN_FILE=ops.token coord -c other whoami -o json", `overrides COORD_TOKEN_FILE\n.*got \[\]`},
		{"coord contexts use ops; coord -e $OTHER whoami -o json", `got \[\]`},
		{"coord -c ops -e $OTHER,$HOME_CLUSTER contexts explain", `aren't sent(?s:.*)\ntoken +- +default`},
		{"coord -c ops lock a -- env COORD_CONTEXT=other coord whoami -o json", `^[^W]*got \[\]`},
		{"COORD_CONTEXT=other coord -e $SOCKET lock i -- env -u COORD_ENDPOINTS coord whoami -o json", `got \[\]`},
		{exported + "COORD_TOKEN_FILE=team.token coord lock m -- env COORD_CONTEXT=ops coord whoami || true", `contradicts COORD_TOKEN_FILE`},
		{exported + "COORD_TOKEN_FILE=team.token coord lock n --token-file ops.token -- coord locks acquire o || true", `put COORD_SESSION= before`},
		{otherHasToken + "COORD_TOKEN_FILE=team.token coord -c ops lock p -- coord whoami", `user:ops`},
		{otherHasToken + "COORD_TOKEN_FILE=team.token coord -e $HOME_CLUSTER --tls-dir ca --token-file ops.token lock q -- coord whoami", `user:ops`},
		{"COORD_TOKEN_FILE=team.token coord -c ops lock r -- coord whoami", `user:ops`},
		{otherHasToken + "COORD_TOKEN_FILE=ops.token coord -c team lock s -- echo ran || echo $?", `unclear which credentials.*\n.*\n.*-- env .*\n125\n$`},
		{otherHasToken + "COORD_TOKEN_FILE=ops.token coord -c team " + hook + "true || true", `unclear which credentials`},
		{otherHasToken + "COORD_TOKEN_FILE=ops.token coord -c ops lock t -- coord whoami", `user:ops`},
		{"COORD_CONTEXT=team coord lock u -- env XDG_CONFIG_HOME=$PWD/ops.token coord whoami", `user:team`},
		{"cat >>$XDG_CONFIG_HOME/coord/contexts.yaml <<<'  old: {endpoints: [n1], user: ann, password: x}'; coord -q -c old get / || true", `correct the endpoints of context old in /`},
		{"COORD_CONTEXT=ops coord --token-file team.token lock j -- coord whoami", `user:team`},
		{"coord -c ops lock k -- env COORD_CONTEXT=other COORD_TOKEN_FILE=team.token coord whoami -o json", `got \[Bearer`},
		{"coord -c ops lock l -- env COORD_CONTEXT=ops COORD_TOKEN_FILE=team.token coord whoami || true", `contradicts COORD_TOKEN_FILE`},
		{"coord -c ops " + hook + "env COORD_CONTEXT=other coord whoami -o json", `got \[\]`},
		{"coord contexts use ops; cp team.token copy; coord -c bare --token-file copy lock g -- sh -c 'rm copy; coord get /' || true", `unauthenticated`},
		{"coord contexts use team; coord " + hook + "env COORD_TLS_DIR=ca coord whoami", `user:team`},
		{exported + "COORD_TLS_DIR=client coord -c team lock h -- coord whoami -o json", `^WARNING.*\n.*CN=ops`},
		{exported + "COORD_TLS_DIR=client coord -c team whoami -o json", `^WARNING.*\n[^C]*"user:team"[^C]*$`},
		{"COORD_TOKEN=$(cat team.token) coord -c stored lock f -- sh -c 'echo ${#COORD_TOKEN}'", `^49\n$`},
		{"coord -c ops --token-file <(cat team.token) get /none || true", `see: coord ls / --context ops --token-file TOKEN_FILE\n`},
		{"coord -c ops lock b -- coord -c other whoami -o json", `got \[\]`},
		{"coord contexts use ops; COORD_CONTEXT=team coord lock c -- env -u COORD_ENDPOINTS coord whoami", `user:team`},
		{exported + "coord lock d -- env COORD_CONTEXT=other coord whoami -o json", `got \[\]`},
		{exported + "COORD_CONTEXT=other coord whoami || echo $?", `^coord: COORD_CONTEXT contradicts COORD_ENDPOINTS\n.*\n.*--context other.*\n2\n$`},
		{exported + "COORD_CONTEXT=team coord whoami || true", `^coord: COORD_CONTEXT contradicts COORD_TOKEN_FILE\n`},
		{exported + "COORD_CONTEXT=team coord --token-file ops.token whoami", `user:ops`},
		{exported + "COORD_CONTEXT=other coord -e $HOME_CLUSTER whoami", `user:ops`},
		{exported + "COORD_TOKEN=$(cat team.token) coord --token-file team.token whoami", `user:team`},
		{exported + "COORD_CONTEXT=team COORD_TOKEN=$(cat team.token) COORD_ENDPOINTS=$SOCKET coord ls / >/dev/null", `^$`},
		{"coord -c ops lock e -- sh -c 'export COORD_ENDPOINTS=$SOCKET; coord lock e -- true' || true", `would wait for itself`},
		{"coord -e $HOME_CLUSTER get / || true", `context bare has these endpoints`},
		{"coord contexts use ops; coord -e $HOME_CLUSTER --tls-dir client whoami -o json", `"identities":\[(\{"scheme":"(x509|ip|world)","id":"[^"]*"\},?)+\]`},
		{"cp ops.token gone; coord contexts add other -e $OTHER --token-file gone; rm gone; coord -e $OTHER whoami -o json", `isn't used.*\n.*got \[\]`},
		{"COORD_CONTEXT=team coord rm a/b || true", `see: coord rm /a/b --context team\n`},
		{"XDG_CONFIG_HOME=/none COORD_DATA_DIR=$(dirname ${SOCKET#unix:}) coord " + hook + "sh -c 'echo [$COORD_ENDPOINTS]'", `\[\]`},
		{"COORD_TOKEN=$(cat ops.token) coord contexts add new -e $OTHER", `^context new has no token\nCOORD_TOKEN isn't stored.*\n$`},
		{"COORD_TOKEN_FILE=ops.token coord contexts add new -e $OTHER; coord -c new whoami -o json", `got \[\]`},
		{"coord contexts add new -e $OTHER --token-file <(cat team.token); coord -c new whoami -o json", `a copy of the token\n.*got \[Bearer`},
		{"COORD_TOKEN=$(cat ops.token) coord contexts add stored -e $OTHER || coord -c stored whoami", `would lose its credentials(?s:.*)user:team`},
		{"coord contexts add new -e n1 --token-file ops.token || true", `https://n1, or http://n1`},
		{"coord __complete get -c ''; coord __complete contexts use ''", `^(bare\nops\nother\nstored\nteam\n:4\n.*\n){2}$`},
	} {
		if out := co.must(t, other, c.script); !regexp.MustCompile(c.want).MatchString(out) {
			t.Errorf("%s\nprinted\n%s\nwant %q", c.script, out, c.want)
		}
	}
}

// TestSecretOfSession: the secret goes to each address of its cluster, and to no other cluster.
func TestSecretOfSession(t *testing.T) {
	t.Parallel()
	co, second := startCompany(t), startCluster(t, 1).members[0]

	const txn = `txn <<<'{"ops":[{"op":"create","path":"/'$NAME'","kind":"ephemeral"}]}'`
	co.must(t, second.http, "coord -e $SOCKET lock a -- coord -c team "+txn)

	for _, line := range []string{
		txn, "locks acquire b", "locks release a", "elections resign a", "create /a --ephemeral",
		"sessions keepalive", "sessions ttl 1m", "sessions close", "sessions close s-99",
	} {
		for _, opener := range []string{
			"coord -c team lock a --",
			`eval "$(coord -c team locks acquire $NAME -o raw)";`,
			`eval "$(coord -c team sessions open -o raw)";`,
		} {
			out, err := co.run(t, second.http, opener+" coord -v -e $OTHER "+line)
			out = strings.ReplaceAll(out, "/v1/whoami", "")
			if err == nil || !strings.Contains(out, "belongs to another cluster") || strings.Contains(out, "/v1/") {
				t.Errorf("%s coord %s: %v\n%s\nwant a refusal before the request", opener, line, err, out)
			}
		}
	}

	const open = `eval "$(coord -c team sessions open --ttl 10m -o raw)"; `
	co.must(t, second.http, `eval "$(coord -e $SOCKET sessions open --ttl 10m -o raw)"; coord -c team sessions close`)
	out, err := co.run(t, second.http, open+"COORD_PREVIOUS_SECRET=$COORD_SESSION_SECRET coord sessions open --identity a")
	if err == nil || !strings.Contains(out, "belongs to another cluster") {
		t.Errorf("with the previous secret of another cluster: %v\n%s\nwant a refusal", err, out)
	}

	// A secret that a script sets by hand isn't that of COORD_SESSION_ORIGIN.
	co.must(t, second.http, open+`eval "$(coord sessions open --ttl 10m -o raw | grep -v ORIGIN)"; coord sessions close`)
	co.must(t, second.http, "coord -c team lock a -- env COORD_SESSION= coord -e $OTHER locks acquire b")
}

// TestAdviceKeepsSettings pastes advice into a shell that has none of the variables, and whose
// current context is another cluster.
func TestAdviceKeepsSettings(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	co := startCompany(t)

	for _, source := range settingSources {
		t.Run(source.name, func(t *testing.T) {
			t.Parallel()
			other := forbiddenCluster(t)
			const node = `"/$NAME --endpoints a -- b: coord rm"`
			out, _ := co.run(t, other, fmt.Sprintf("coord -e $SOCKET set -p %s/child x\n%s\ncoord %s rm %[1]s", node, source.before, source.flags))
			_, advice, _ := strings.Cut(out, "see: ")
			if advice == "" || strings.Contains(out, co.team) {
				t.Fatalf("got\n%s\nwant advice without the token", out)
			}

			// A token without a file has no flag, so the reader must have it.
			if strings.Contains(source.name, "token variable") {
				advice = "export COORD_TOKEN=$(cat team.token)\n" + advice
			}
			advice = strings.Replace(advice, " TOKEN_FILE", " team.token", 1)
			if out := co.must(t, other, advice); !strings.Contains(out, "deleted, 2 nodes") {
				t.Errorf("%s\nprinted\n%s\nwant a deletion", advice, out)
			}
		})
	}
}
