// Command service is a complete service, to be copied. Each instance is registered, and answers HTTP requests with a greeting
// from its live configuration. One instance at a time also writes reports to a database. The service survives a rollout, a
// rollback, a failing database and an outage of coord, and can start in one. With a coord dev:
//
//	go run ./docs/examples/service
//	coord config set greeter greeting=hi
//	curl "$(coord services show greeter -o raw | head -n 1)"
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/config"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/coord/election"
)

var (
	listen   = flag.String("listen", "127.0.0.1:0", "address at which clients reach this instance")
	ttl      = flag.Duration("ttl", 15*time.Second, "how long the instance stays registered and leads if it crashes or is cut off")
	fallback = flag.String("fallback", "greeter.fallback", "file for the last valid configuration")
	wait     = flag.Duration("wait", 3*time.Second, "how long to wait for coord before starting from that file")
	database = flag.String("database", "greeter.reports", "file that stands for the database")
	retry    = flag.Duration("retry", 10*time.Second, "how long to leave the lead to others after the database has failed")
)

type settings struct {
	Greeting string        `config:"greeting"`
	Every    time.Duration `config:"every"` // between two reports
}

// Validate keeps a bad version from being used. The program goes on with the last valid one.
func (s *settings) Validate() error {
	if s.Every < 10*time.Millisecond {
		return errors.New("every must be at least 10ms")
	}
	return nil
}

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil && ctx.Err() == nil {
		slog.Error("stopped", "error", err)
		os.Exit(1)
	}
}

// run serves until ctx ends, or until an error that waiting doesn't repair, such as a missing
// permission.
func run(ctx context.Context) error {
	// Unlike Dial, New works in an outage.
	client, err := coord.New(coord.WithEnvironment(), coord.WithLogger(slog.Default()))
	if err != nil {
		return err
	}
	defer client.Shutdown(ctx)

	// The context isn't ctx, because requests need the values until the server has stopped.
	live, err := config.Bind[settings](context.Background(), client, "greeter",
		config.Default(settings{Greeting: "hello", Every: time.Minute}),
		config.IgnoreUnknown(), // after a rollback, the configuration has the keys of the newer program
		config.Fallback(*fallback), config.Timeout(*wait),
		config.OnError(func(err error) { slog.Warn("configuration", "error", err) }))
	if err != nil {
		return err
	}
	defer live.Close()

	ln, err := net.Listen("tcp", *listen)
	if err != nil {
		return err
	}
	slog.Info("listening", "address", ln.Addr())
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, live.Get().Greeting)
	})}
	defer drain(server) // after the instance is deregistered

	// The first part that ends stops the others.
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	go func() { stop(server.Serve(ln)) }()
	var parts sync.WaitGroup
	// Only one process can listen at an address. So an instance with this ID is a run that has crashed, and can be replaced.
	at := ln.Addr().(*net.TCPAddr)
	me := discovery.Instance{Service: "greeter", ID: at.String(), Address: at.IP.String(), Port: at.Port}
	parts.Go(func() { stop(discovery.Keep(ctx, keeper(client, "registered"), me, discovery.Replace())) })
	parts.Go(func() {
		lead := func(ctx context.Context, term *election.Term) error { return report(ctx, term, live) }
		stop(election.Keep(ctx, keeper(client, "a candidate"), "greeter", lead, election.Candidate(me.ID), election.RetryAfter(*retry)))
	})
	parts.Wait()
	return context.Cause(ctx)
}

// keeper returns a Keeper that logs when the instance loses a role, and when it has the role again.
func keeper(client *coord.Client, role string) *coord.Keeper {
	return client.Keeper(func(gap error) {
		if gap != nil {
			slog.Warn("not "+role, "error", gap)
		} else {
			slog.Info("is " + role)
		}
	}, coord.TTL(*ttl))
}

// drain lets the requests in progress finish.
func drain(server *http.Server) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := server.Shutdown(ctx); err != nil {
		slog.Warn("some requests haven't finished", "error", err)
	}
}

// report is the work of the leader. ctx ends with the term. After an error, another instance gets its turn, because only
// this one may be cut off from the database.
func report(ctx context.Context, term *election.Term, live *config.Value[settings]) error {
	slog.Info("leads", "term", term.Token())
	defer slog.Info("the term has ended", "term", term.Token())
	for ctx.Err() == nil {
		if err := write(term.Token(), live.Get().Greeting); err != nil {
			return fmt.Errorf("couldn't write a report: %w", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(live.Get().Every):
		}
	}
	return nil
}

// write stands for a write to your database. Unlike this file, a database should refuse a token
// that is lower than the highest one that it has stored, because a frozen leader may still write
// after its term. docs/guide/locks.md has the SQL.
func write(token coord.Token, text string) error {
	f, err := os.OpenFile(*database, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "%d %s\n", token.Zxid, text)
	return errors.Join(err, f.Close())
}
