package e2e

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/api/ws"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/internal/protocol/jute"
	"github.com/coord-kv/coord/internal/zk/kerberos/kerberostest"
	"github.com/coord-kv/coord/test/testenv"
)

const (
	// secretMark is in each password, key and mistyped token. Nobody may see it.
	secretMark = "PlantedSecret"
	// hiddenMark is in each name and value that the account shop may not read. Administrators and the log may have it.
	hiddenMark = "plantedname"
)

// leakTest is a member with markers in its secrets and names, and everything that it has shown so far.
type leakTest struct {
	*testing.T
	*process
	dir       string // has the files of its options
	ops, shop string // tokens

	secrets    []string          // those that can't have secretMark
	toClients  map[string]string // by place: what the account shop and callers without credentials have got
	toOperator map[string]string
}

// TestNothingLeaks puts markers into every secret and hidden name, provokes errors and findings, and searches everything that a member
// writes or shows. A new kind of secret belongs into startLeakTest, and a new way to fail into one of the steps.
func TestNothingLeaks(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	l := startLeakTest(t)
	l.plantNames()
	l.failOverHTTP()
	l.failOverWebSocket()
	l.failOverZooKeeper()
	l.failInCommand()
	l.damageFiles()
	l.readAllRoutes()
	l.stopAndReadFiles()

	search := func(places map[string]string, markers ...string) {
		for place, text := range places {
			for _, marker := range markers {
				if at := strings.Index(text, marker); at >= 0 {
					t.Errorf("%s has %s: %q", place, marker, text[max(0, at-200):min(len(text), at+100)])
				}
			}
		}
	}
	search(l.toOperator, append(l.secrets, secretMark)...)
	search(l.toClients, append(l.secrets, secretMark, hiddenMark)...)
	if log := l.toOperator[l.file("audit")]; strings.Contains(log, "planted-value") || !strings.Contains(log, `"path":"/other","result":"denied"`) {
		t.Errorf("the audit log has a node's data, or lacks the refused write:\n%s", log)
	}
}

func (l *leakTest) file(name string) string { return filepath.Join(l.dir, name) }

func (l *leakTest) write(name, text string) string {
	if err := os.WriteFile(l.file(name), []byte(text), 0o600); err != nil {
		l.Fatal(err)
	}
	return l.file(name)
}

func startLeakTest(t *testing.T) *leakTest {
	l := &leakTest{T: t, dir: newCA(t), toClients: map[string]string{}, toOperator: map[string]string{}}
	super := frontend.Digest("root", secretMark)
	key := kerberostest.Key{Principal: kerberostest.Service, Version: 1, Type: kerberostest.AES256}
	c := &cluster{t: t, prepare: func(p *process) {
		withZooKeeperPort(t)(p)
		p.flags = append(p.flags, "--log-level", "debug", "--super", super, "--audit", "writes", "--audit-log", l.file("audit"),
			"--tls-dir", l.file("n1"), "--listen", testenv.FreeAddr(t), "--plain-listen", p.http,
			"--config", l.write("coord.yaml", "zk-portable-sessions: true\n"),
			"--zk-sasl-users", l.write("users.yaml", hiddenMark+": "+secretMark+"\n"),
			"--zk-keytab", l.write("keytab", string(kerberostest.Keytab(key))))
	}}
	l.process = c.startMembers(t, 1).members[0]
	l.ops, l.shop = l.admin(t, "accounts", "add", "ops"), l.admin(t, "accounts", "add", "shop")
	// A part of the token of shop is enough, because the test also sends it damaged.
	l.secrets = []string{l.ops, l.shop[16:40], l.admin(t, "accounts", "add", hiddenMark), super, string(key.Secret().KeyValue)}
	l.admin(t, "rules", "set", "/", "ops=admin")
	l.admin(t, "rules", "set", "/shop", "shop=write")
	l.admin(t, "rules", "set", "/"+hiddenMark, hiddenMark+"=write")
	return l
}

// plantNames makes a node, a session and each kind of recipe that has metrics or a listing.
func (l *leakTest) plantNames() {
	for _, request := range []string{
		`PUT /v1/nodes/NAME/NAME?parents NAME`,
		`PUT /v1/nodes/NAME?quota {"soft_count":1}`,
		`PUT /v1/nodes/NAME/more NAME`,
		`POST /v1/sessions {"ttl":"10m","name":"NAME"}`,
		`POST /v1/locks/NAME?ttl=10m `,
		`POST /v1/elections/NAME?ttl=10m&candidate=NAME `,
		`POST /v1/queues/NAME/items NAME`,
		`PUT /v1/services/NAME/instances/NAME {"ttl":"10m","address":"NAME","port":80}`,
		`PUT /v1/config/NAME {"values":{"NAME":"NAME"}}`,
	} {
		part := strings.SplitN(strings.ReplaceAll(request, "NAME", hiddenMark), " ", 3)
		l.must(l.T, part[0], part[1], part[2], bearer(l.ops))
	}
}

// ask sends a request that may fail, and keeps the response.
func (l *leakTest) ask(places map[string]string, method, path string, header map[string]string) {
	code, body, h := l.do(l.Context(), method, path, "", header)
	if code == 0 {
		l.Fatalf("%s %s failed: %s", method, path, body)
	}
	places[fmt.Sprint("response ", len(places), " to ", method, " ", path)] = fmt.Sprint(h, body)
}

// misplaced returns credentials with secrets in the right and the wrong places, as a name and a password.
func (l *leakTest) misplaced() [][2]string {
	wrong := "coord-" + secretMark + strings.Repeat("w", 43-len(secretMark))
	short := wrong[:len(wrong)-1]
	secret := strings.TrimPrefix(l.shop, "coord-")
	return [][2]string{
		{"shop", wrong}, {"shop", short}, {"ops", l.shop}, {"ann", secretMark}, {"root", secretMark + "x"},
		{l.shop, "shop"}, {short, "shop"}, {short, l.shop}, {"Bearer " + l.shop, "x"},
		{secret[:42], l.shop}, {secret[:42], "x"}, {l.shop[1:], "shop"}, {"C" + l.shop[1:], "shop"}, {secret, ""},
	}
}

func (l *leakTest) failOverHTTP() {
	if err := errors.Join(os.Rename(l.file("audit"), l.file("audit.1")), l.cmd.Process.Signal(syscall.SIGHUP)); err != nil {
		l.Fatal(err)
	}
	opened, _ := l.must(l.T, "POST", "/v1/sessions", `{"ttl":"2m"}`, bearer(l.shop))
	session := regexp.MustCompile(`"id":"(.*?)","secret":"(.*?)"`).FindStringSubmatch(opened)
	l.secrets = append(l.secrets, session[2], l.admin(l.T, "accounts", "token", "add", "shop"))
	header := bearer(l.shop)
	header["Coord-Session"], header["Coord-Session-Secret"] = session[1], session[2]
	for rotated := []byte(nil); len(rotated) == 0; rotated, _ = os.ReadFile(l.file("audit")) {
		l.must(l.T, "PUT", "/v1/nodes/shop", "planted-value", header)
	}
	l.ask(l.toClients, "PUT", "/v1/nodes/other", header)
	l.ask(l.toClients, "DELETE", "/v1/nodes/?recursive", header)
	for _, pair := range slices.Backward(l.misplaced()) { // the audit log takes only the first refusals of a minute
		l.ask(l.toClients, "GET", "/v1/nodes/shop", map[string]string{"Authorization": "Basic " + base64.StdEncoding.EncodeToString([]byte(pair[0]+":"+pair[1]))})
	}
	for _, value := range []string{secretMark, "Bearer " + secretMark, "Basic " + secretMark, "Token " + l.shop, l.shop} {
		l.ask(l.toClients, "GET", "/v1/nodes/shop", map[string]string{"Authorization": value})
	}
	header["Coord-Session-Secret"] = secretMark
	l.ask(l.toClients, "PUT", "/v1/nodes/shop", header)
}

func (l *leakTest) failOverWebSocket() {
	// try keeps what the member sends, until it has answered all messages or closed the connection.
	try := func(protocols []string, messages ...map[string]any) {
		place := fmt.Sprint("WebSocket connection ", len(l.toClients))
		conn, response, err := (&websocket.Dialer{Subprotocols: protocols}).Dial("ws://"+l.http+"/v1/ws", nil)
		if response == nil {
			l.Fatalf("the handshake of %s failed: %v", place, err)
		}
		l.toClients[place] = fmt.Sprint(response.Header, string(orPanic(io.ReadAll(response.Body))))
		if err != nil {
			return
		}
		defer conn.Close()
		conn.SetReadDeadline(time.Now().Add(slowest))
		for _, message := range messages {
			conn.WriteJSON(message) // the read reports a failure
			_, answer, err := conn.ReadMessage()
			l.toClients[place] += fmt.Sprint(string(answer), err)
			if err != nil {
				return
			}
		}
	}
	hello := func(credentials string) map[string]any {
		return map[string]any{"id": 1, "op": "hello", "credentials": credentials}
	}
	denied := map[string]any{"id": 2, "op": "get", "path": "/other"}
	for _, pair := range l.misplaced() {
		credentials := pair[0] + ":" + pair[1]
		try(nil, hello(credentials), denied)
		try([]string{ws.JSON, "coord.bearer." + base64.RawURLEncoding.EncodeToString([]byte(credentials))}, hello(""), denied)
	}
	try([]string{ws.JSON, "coord.bearer." + l.shop[1:]})
	try([]string{l.shop})
	try(nil, hello(l.shop), denied, map[string]any{"id": 3, "op": "delete", "path": "/", "recursive": true})
	if last := l.toClients[fmt.Sprint("WebSocket connection ", len(l.toClients)-1)]; !strings.Contains(last, `"denied"`) {
		l.Errorf("shop's read of /other over WebSocket gives %s; want denied", last)
	}
}

// failInCommand runs the command as shop, and with its token damaged or misplaced.
func (l *leakTest) failInCommand() {
	run := func(token string, args ...string) string {
		cmd := exec.Command(binary, args...)
		cmd.Env = []string{"COORD_ENDPOINTS=http://" + l.http, "COORD_TOKEN=" + token, "COORD_TIMEOUT=" + slowest.String(), "XDG_CONFIG_HOME=" + l.dir}
		out, err := cmd.CombinedOutput()
		if len(out) == 0 {
			l.Errorf("coord %s prints nothing, and ends with %v; want a result or an error", args, err)
		}
		l.toClients[fmt.Sprint("output ", len(l.toClients), " of coord ", args[0])] = string(out)
		return string(out)
	}
	for _, token := range []string{l.shop[1:], l.shop[6:], "C" + l.shop[1:], l.shop[:48], "Bearer " + l.shop, l.misplaced()[0][1]} {
		run(token, "get", "/shop")
	}
	for _, line := range []string{
		"get /other", "ls /", "export /", "whoami", "status", "locks ls", "sessions ls", "get /" + l.shop, l.shop,
		"get /shop -e http://shop:" + l.shop + "@" + l.http, "get /shop -e http://" + l.http + "?token=" + l.shop,
	} {
		run(l.shop, strings.Fields(line)...)
	}
	if out := run(l.shop, "whoami", "-v"); !strings.Contains(out, "shop") {
		l.Errorf("coord whoami prints %q; want the account shop", out)
	}
}

func (l *leakTest) failOverZooKeeper() {
	// try sends requests on a new connection. Any of them may end it.
	try := func(requests ...func() (jute.Opcode, []byte)) {
		c := l.connectZK(l.T, withoutPings)
		for _, request := range requests {
			if _, _, err := c.Call(request()); err != nil {
				return
			}
		}
	}
	send := func(o jute.Opcode, body []byte) func() (jute.Opcode, []byte) {
		return func() (jute.Opcode, []byte) { return o, body }
	}
	auth := func(text string) func() (jute.Opcode, []byte) {
		return send(jute.OpAuth, jute.AppendString(jute.AppendString(jute.AppendInt(nil, 0), "digest"), text))
	}
	denied := send(jute.OpGetData, zkRead("/other", false))
	for _, pair := range l.misplaced() {
		try(auth(pair[0]+":"+pair[1]), denied)
		try(auth(l.shop), auth(pair[0]+":"+pair[1]), denied)
	}
	try(auth(secretMark), denied)
	try(auth(l.shop), send(jute.OpGetData, zkRead("/"+l.shop, false)))
	try(send(jute.OpSASL, zkPath("\x60"+secretMark)))

	c := l.connectZK(l.T, withoutPings)
	challenge, _ := callZK(l.T, c, jute.OpSASL, zkPath(""))
	nonce := regexp.MustCompile(`nonce="\w+"`).FindString(challenge.Body.String())
	if reply, _, err := c.Call(jute.OpSASL, zkPath(fmt.Sprintf(`username=%q,response=%s,%s`, l.shop+" "+l.shop[1:], secretMark, nonce))); reply.Code != jute.AuthFailed {
		l.Errorf("SASL with a token as the name gives %d, %v; want AuthFailed", reply.Code, err)
	}
	for word := range strings.FieldsSeq("srvr stat mntr conf envi cons dump wchc wchp dirs") {
		conn := orPanic(net.Dial("tcp", c.RemoteAddr().String()))
		io.WriteString(conn, word)
		l.toClients["the word "+word] = string(orPanic(io.ReadAll(conn)))
		conn.Close()
	}
}

// damageFiles makes each file with secrets unusable, and waits for the findings.
func (l *leakTest) damageFiles() {
	key := string(orPanic(os.ReadFile(l.file("n1/tls.key"))))
	l.secrets = append(l.secrets, strings.Split(key, "\n")[1])
	l.write("n1/tls.key", strings.Replace(key, "\n", "\n"+secretMark, 1))
	l.write("keytab", "\x05\x02"+secretMark)
	l.write("coord.yaml", "super: *"+secretMark+"\n")
	for line, text := range []string{"!" + secretMark, "*" + secretMark, "x\n" + secretMark + ":"} {
		l.write("users.yaml", strings.Repeat("\n", line)+hiddenMark+": "+text+"\n")
		if err := l.cmd.Process.Signal(syscall.SIGHUP); err != nil {
			l.Fatal(err)
		}
		wanted := []string{fmt.Sprint("users.yaml: line ", 1+line+strings.Count(text, "\n")), "tls-dir", "zk-keytab", "coord.yaml"}
		pollUntil(l.T, fmt.Sprint("findings with ", wanted), func() bool {
			_, health, _ := l.do(l.Context(), "GET", "/v1/cluster/health", "", bearer(l.shop))
			l.toClients[fmt.Sprint("the findings of damage ", line)] += health
			return !slices.ContainsFunc(wanted, func(s string) bool { return !strings.Contains(health, s) })
		})
	}
}

// readAllRoutes reads each route without a name in it, as each kind of caller.
func (l *leakTest) readAllRoutes() {
	var document struct{ Paths map[string]map[string]any }
	text, _ := l.must(l.T, "GET", "/openapi.json", "", nil)
	if err := json.Unmarshal([]byte(text), &document); err != nil {
		l.Fatal(err)
	}
	routes := strings.Fields(`/readyz?verbose /ui/views/cluster /ui/views/load /ui/views/pulse /v1/nodes/?depth=0 /v1/export/ /debug/log
		/debug/pprof/cmdline /debug/pprof/heap?debug=1 /debug/pprof/goroutine?debug=2`)
	for path, methods := range document.Paths {
		if methods["get"] != nil && !strings.Contains(path, "{") {
			routes = append(routes, path)
		}
	}
	if !slices.Contains(routes, "/metrics") || !slices.Contains(routes, "/v1/cluster/backup") {
		l.Fatalf("the routes are %q, want the metrics and the backup among them", routes)
	}
	for _, route := range routes {
		l.ask(l.toClients, "GET", route, nil)
		l.ask(l.toClients, "GET", route, bearer(l.shop))
		l.ask(l.toOperator, "GET", route, bearer(l.ops))
	}
}

func (l *leakTest) stopAndReadFiles() {
	l.terminate()
	l.toOperator["the log"] = l.log.String()
	files := []string{l.file("audit"), l.file("audit.1")}
	filepath.WalkDir(l.process.dir, func(path string, d fs.DirEntry, _ error) error {
		if d.Name() == "admin.sock" {
			l.Error("the socket is left after a clean stop")
		} else if !d.IsDir() && d.Name() != "reserve" {
			files = append(files, path)
		}
		return nil
	})
	for _, file := range files {
		l.toOperator[file] = string(orPanic(os.ReadFile(file)))
	}
}
