// Command service is an HTTP server that is registered as an instance of the service greeter, and answers with a greeting
// from its live configuration. It goes on serving while coord is down, and can start then too. With a coord dev:
//
//	go run ./docs/examples/service
//	coord config set greeter greeting=hi
//	curl "$(coord services show greeter -o raw)"
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/config"
	"github.com/coord-kv/coord/coord/discovery"
)

type settings struct {
	Greeting string `config:"greeting"`
}

func main() {
	listen := flag.String("listen", "127.0.0.1:0", "address at which clients reach this instance")
	ttl := flag.Duration("ttl", 15*time.Second, "how long the instance stays registered if it crashes or is cut off")
	fallback := flag.String("fallback", "greeter.fallback", "file for the last valid configuration")
	wait := flag.Duration("wait", 3*time.Second, "how long to wait for coord before starting from that file")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	client, err := coord.New() // localhost:7070, or COORD_ENDPOINTS; unlike Dial, it works in an outage
	if err != nil {
		log.Fatal(err)
	}
	defer client.Shutdown(ctx)

	live, err := config.Bind[settings](context.Background(), client, "greeter", config.Default(settings{Greeting: "hello"}),
		config.Fallback(*fallback), config.Timeout(*wait), config.OnError(func(err error) { log.Print(err) }))
	if err != nil {
		log.Fatal(err)
	}
	defer live.Close()

	ln, err := net.Listen("tcp", *listen)
	if err != nil {
		log.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, live.Get().Greeting)
	})}
	go server.Serve(ln)
	defer server.Shutdown(context.Background()) // after the instance is deregistered
	log.Print("listening at ", ln.Addr())

	keeper := client.Keeper(func(gap error) {
		if gap != nil {
			log.Print("not registered: ", gap)
		} else {
			log.Print("is registered")
		}
	}, coord.TTL(*ttl))
	at := ln.Addr().(*net.TCPAddr)
	if err := discovery.Keep(ctx, keeper, discovery.Instance{Service: "greeter", Address: at.IP.String(), Port: at.Port}); ctx.Err() == nil {
		log.Fatal(err)
	}
}
