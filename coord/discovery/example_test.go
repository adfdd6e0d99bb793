package discovery_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/discovery"
)

// The examples find the service through COORD_ENDPOINTS.

// dial returns a client and a session.
func dial(ctx context.Context) (*coord.Client, *coord.Session) {
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	session, err := client.Session(ctx)
	if err != nil {
		log.Fatal(err)
	}
	return client, session
}

// serve starts an HTTP server on a free port, and returns the port.
func serve() int {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	go http.Serve(ln, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, "hello") }))
	return ln.Addr().(*net.TCPAddr).Port
}

// A server registers, clients find it, and it deregisters when it stops.
func Example() {
	ctx, stop := context.WithCancel(context.Background())
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	port := serve()

	go func() { // a client of the service
		for instances, err := range discovery.Watch(ctx, client, "web", discovery.PassingOnly(), discovery.Tag("v1")) {
			if err != nil {
				log.Print(err) // also when ctx ends
				break
			}
			if len(instances) > 0 { // the check has passed
				fmt.Println(instances[0].ID, instances[0].Status)
				break
			}
		}
		stop() // a program stops at SIGTERM, say: see signal.NotifyContext
	}()

	health := discovery.HTTP(fmt.Sprintf("http://127.0.0.1:%d/health", port))
	err = discovery.Keep(ctx, client.Keeper(nil),
		discovery.Instance{Service: "web", ID: "web-1", Address: "127.0.0.1", Port: port, Tags: []string{"v1"}},
		discovery.WithChecks(health), discovery.Replace())
	fmt.Println(err)

	instances, err := discovery.Resolve(context.Background(), client, "web")
	fmt.Println(len(instances), err)
	// Output:
	// web-1 passing
	// context canceled
	// 0 <nil>
}

// This http.Client sends each request to the next instance of the service.
func ExampleBalancer_Transport() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client, session := dial(ctx)
	defer client.Shutdown(ctx)
	shop := discovery.Instance{Service: "shop", Address: "127.0.0.1", Port: serve()}
	if _, err := discovery.Register(ctx, session, shop); err != nil {
		log.Fatal(err)
	}

	balancer := discovery.NewBalancer(client, "shop")
	defer balancer.Close()
	shops := &http.Client{Transport: balancer.Transport(nil), Timeout: 5 * time.Second}
	res, err := shops.Get("http://shop/offers")
	if err != nil {
		log.Print(err)
		return
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	fmt.Println(string(body), err)
	// Output: hello <nil>
}

// A program can set its status itself, for example before it stops.
func ExampleRegistration_SetStatus() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client, session := dial(ctx)
	defer client.Shutdown(ctx)
	mail := discovery.Instance{Service: "mail", ID: "mail-1", Address: "10.0.0.1", Port: 25}
	r, err := discovery.Register(ctx, session, mail)
	if err != nil {
		log.Fatal(err)
	}

	if err := r.SetStatus(ctx, discovery.Critical); err != nil { // clients stop using this instance
		log.Print(err)
		return
	}
	instances, err := discovery.Resolve(ctx, client, "mail", discovery.PassingOnly())
	fmt.Println(len(instances), err)
	// Output: 0 <nil>
}
