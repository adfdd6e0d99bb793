package e2e

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/miekg/dns"

	"github.com/coord-kv/coord/test/testenv"
)

var (
	testAddresses   = flag.Bool("addresses", false, "test how all clients find a working member")
	allAddressCells = flag.Bool("all-address-cells", false, "run each fault of TestAddressFaults both with and without DNS")
	addressCheckout = flag.String("address-checkout", "../..", "`directory` with the source of the clients for -addresses; -fleet-program names its binary")
)

// goClientVariable has the path of the Go client's program. It is set only in the namespaces.
const goClientVariable = "E2E_GO_CLIENT"

// Only loopback exists there. When the test ends, the kernel ends all other processes.
var addressNamespaces = strings.Fields("--user --map-root-user --net --pid --mount-proc --kill-child")

// inOwnNetwork starts the test again in namespaces, where the system's resolver asks the test.
func inOwnNetwork(t *testing.T, test func(*testing.T, *nameServer)) {
	if os.Getenv(goClientVariable) != "" {
		// Syncs of a busy disk would cause elections.
		if err := syscall.Mount("tmpfs", os.TempDir(), "tmpfs", 0, ""); err != nil {
			t.Fatal(err)
		}
		runVisibly(t, exec.Command("ip", "link", "set", "lo", "up"))
		test(t, startNameServer(t))
		return
	}

	if !*testAddresses {
		t.Skip("the test needs the flag -addresses")
	}
	testenv.NeedPrograms(t, "python3", "node", "unshare", "ip")
	unshare := func(args ...string) *exec.Cmd {
		return exec.Command("unshare", slices.Concat(addressNamespaces, args)...)
	}
	if out, err := unshare("true").CombinedOutput(); err != nil {
		t.Skipf("the test needs namespaces: %v %s", err, out)
	}

	client := filepath.Join(t.TempDir(), "client")
	source := orPanic(filepath.Abs("testdata/address/client.go"))
	runVisibly(t, exec.Command("go", "build", "-C", *addressCheckout, "-ldflags=-s", "-o", client, source))

	again := unshare(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=9m",
		fmt.Sprint("-all-address-cells=", *allAddressCells),
		"-fleet-program", binary, "-address-checkout", orPanic(filepath.Abs(*addressCheckout)))
	again.Env = []string{ // without proxies and options of the resolver
		"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME"), "TMPDIR=" + testenv.SocketDir(t),
		goClientVariable + "=" + client,
	}
	again.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	runVisibly(t, again)
}

func runVisibly(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		t.Fatalf("%s: %v", cmd.Args[0], err)
	}
}

// nameServer is the only DNS server. The resolvers have their default timeouts.
type nameServer struct {
	names    sync.Map
	answered sync.Map // has each dns.Question that got a response as a key
}

func startNameServer(t *testing.T) *nameServer {
	files := map[string]string{"resolv.conf": "nameserver 127.0.0.1\n", "nsswitch.conf": "hosts: files dns\n"}
	for name, text := range files {
		own := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(own, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		// Without the file, these are the defaults.
		if err := syscall.Mount(own, "/etc/"+name, "", syscall.MS_BIND, ""); err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
	}

	s := new(nameServer)
	conn := orPanic(net.ListenPacket("udp", "127.0.0.1:53"))
	t.Cleanup(func() { conn.Close() })
	go dns.ActivateAndServe(nil, conn, s)
	return s
}

// set gives a name its addresses. With none, questions about it get no response.
func (s *nameServer) set(name string, ips ...string) { s.names.Store(name+".", ips) }

// hasAnswered reports whether a lookup of the name is complete. A resolver waits for both types.
func (s *nameServer) hasAnswered(name string) bool {
	for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
		question := dns.Question{Name: name + ".", Qtype: kind, Qclass: dns.ClassINET}
		if _, ok := s.answered.Load(question); !ok {
			return false
		}
	}
	return true
}

func (s *nameServer) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	question := query.Question[0]
	response := new(dns.Msg).SetReply(query)
	response.RecursionAvailable = true

	// A resolver also tries the name below the machine's domain.
	name, _, _ := strings.Cut(question.Name, ".test.")
	entry, exists := s.names.Load(name + ".test.")
	ips, _ := entry.([]string)
	switch {
	case !exists:
		response.Rcode = dns.RcodeNameError
	case len(ips) == 0:
		return
	case question.Qtype == dns.TypeA:
		for _, ip := range ips {
			response.Answer = append(response.Answer, orPanic(dns.NewRR(question.Name+" 0 A "+ip)))
		}
	}
	w.WriteMsg(response)
	s.answered.Store(question, nil)
}
