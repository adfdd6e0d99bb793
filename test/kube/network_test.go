package kube

import (
	"cmp"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strconv"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/coord-kv/coord/test/testenv"
)

// podAddress matches the addresses that the manifests use: a port of the pod itself, one of another pod, and the Service.
var podAddress = regexp.MustCompile(`(=|=https://)(?:(coord-\d)\.coord-members|(coord)\.[\w-]+\.svc)?(:\d+)`)

// resolve replaces the addresses in a pod's variable or argument with those on loopback.
func (c *cluster) resolve(pod metadata, text string) string {
	return podAddress.ReplaceAllStringFunc(text, func(match string) string {
		m := podAddress.FindStringSubmatch(match)
		return m[1] + c.addr(pod.Namespace, cmp.Or(m[2], m[3], pod.Name)+m[4])
	})
}

const service = "coord:7070"

// addr returns the address that stands for "pod:port" or the Service.
func (c *cluster) addr(namespace, hostPort string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := namespace + "/" + hostPort
	if c.addrs[key] == "" {
		c.addrs[key] = testenv.FreeAddr(c.t)
		if hostPort == service {
			ln := must(net.Listen("tcp", c.addrs[key]))
			context.AfterFunc(c.ctx, func() { ln.Close() })
			c.background.Go(func() { c.serveService(ln, namespace) })
		}
	}
	return c.addrs[key]
}

// serveService passes each connection to a pod that is ready and not deleted.
func (c *cluster) serveService(ln net.Listener, namespace string) {
	for {
		client, err := ln.Accept()
		if err != nil {
			return
		}
		go func() {
			defer client.Close()
			for _, w := range c.members(namespace) {
				if !w.ready.Load() || w.deleted() {
					continue
				}
				if member, err := net.Dial("tcp", w.addr()); err == nil {
					go func() {
						defer member.Close()
						io.Copy(member, client)
					}()
					io.Copy(client, member)
					return
				}
			}
		}()
	}
}

// serveKubelet serves kubectl logs and exec for the API server, and returns the port.
func (c *cluster) serveKubelet(files map[string][]byte) int {
	mux := http.NewServeMux()
	handle := func(verb string, f func(*worker, http.ResponseWriter, *http.Request)) {
		mux.HandleFunc("/"+verb+"/{namespace}/{pod}/{container}", func(w http.ResponseWriter, r *http.Request) {
			found := c.find(func(m metadata) bool { return m.Namespace == r.PathValue("namespace") && m.Name == r.PathValue("pod") })
			if len(found) == 0 {
				http.Error(w, "the pod hasn't started", http.StatusBadRequest)
				return
			}
			f(found[0], w, r)
		})
	}
	handle("exec", (*worker).serveExec)
	handle("containerLogs", func(pod *worker, w http.ResponseWriter, _ *http.Request) {
		text, _ := os.ReadFile(pod.log) // a container that never ran has none
		w.Write(text)
	})
	server := httptest.NewUnstartedServer(mux)
	server.TLS = &tls.Config{
		Certificates: []tls.Certificate{must(tls.X509KeyPair(files["tls.crt"], files["tls.key"]))},
		ClientAuth:   tls.RequireAndVerifyClientCert, // exec runs programs, so other users of the machine must stay out
		ClientCAs:    c.client.Transport.(*http.Transport).TLSClientConfig.RootCAs,
	}
	server.StartTLS()
	c.t.Cleanup(server.Close)
	return server.Listener.Addr().(*net.TCPAddr).Port
}

// The first byte of each message of kubectl exec names its channel.
const (
	stdinChannel  = 0
	stdoutChannel = 1
	stderrChannel = 2
	statusChannel = 3
	closeChannel  = 255
)

type channel struct {
	mu     *sync.Mutex
	conn   *websocket.Conn
	number byte
}

func (c channel) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(p), c.conn.WriteMessage(websocket.BinaryMessage, append([]byte{c.number}, p...))
}

func (w *worker) serveExec(rw http.ResponseWriter, r *http.Request) {
	p, args := w.container.Load(), r.URL.Query()["command"]
	if p == nil || len(args) == 0 || args[0] != "/coord" {
		http.Error(rw, "the container doesn't run, or the program isn't /coord, the only one in the image", http.StatusBadRequest)
		return
	}
	conn, err := (&websocket.Upgrader{Subprotocols: []string{"v5.channel.k8s.io"}}).Upgrade(rw, r, nil)
	if err != nil {
		return
	}
	defer conn.Close()
	ctx, cancel := context.WithCancel(w.c.ctx)
	defer cancel()
	mu, cmd := new(sync.Mutex), p.command(ctx, args[1:])
	cmd.Stdout, cmd.Stderr = channel{mu, conn, stdoutChannel}, channel{mu, conn, stderrChannel}
	stdin := must(cmd.StdinPipe())
	if r.FormValue("input") != "1" {
		stdin.Close()
	}
	go func() {
		defer cancel()
		for {
			switch _, message, err := conn.ReadMessage(); {
			case err != nil || len(message) == 0:
				return
			case message[0] == stdinChannel:
				stdin.Write(message[1:])
			case message[0] == closeChannel:
				stdin.Close()
			}
		}
	}()
	status := `{"status": "Success"}`
	if cmd.Run() != nil {
		code := strconv.Itoa(cmd.ProcessState.ExitCode() & 0xff)
		status = `{"status": "Failure", "reason": "NonZeroExitCode", "details": {"causes": [{"reason": "ExitCode", "message": "` + code + `"}]}}`
	}
	channel{mu, conn, statusChannel}.Write([]byte(status))
	conn.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseNormalClosure, ""), time.Now().Add(time.Second))
	<-ctx.Done() // until kubectl has read everything
}
