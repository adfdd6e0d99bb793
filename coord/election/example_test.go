package election_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/election"
)

// One of several processes does this work. When it stops or can't be reached, another one takes over.
func Example() {
	ctx, stop := context.WithCancel(context.Background())
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	plan := func(ctx context.Context) ([]byte, error) {
		leader, err := election.LeaderOf(ctx, client, "scheduler")
		if err != nil {
			return nil, err
		}
		fmt.Println(leader.Candidate, "leads, at", leader.Value)
		return []byte("at noon"), nil
	}
	pause := func(ctx context.Context) {
		fmt.Println("written")
		stop() // a program stops at SIGTERM, say: see signal.NotifyContext
		<-ctx.Done()
	}

	schedule := func(ctx context.Context, term *election.Term) error {
		for ctx.Err() == nil {
			data, err := plan(ctx)
			if err != nil {
				return err
			}
			soon, cancel := context.WithTimeout(ctx, 10*time.Second)
			_, err = client.Create(soon, "/schedule", data, coord.OrSet(), coord.Fenced(term.Token()))
			cancel()
			if err != nil {
				return err
			}
			pause(ctx)
		}
		return nil
	}
	err = election.Keep(ctx, client.Keeper(nil), "scheduler", schedule,
		election.Candidate("host-1"), election.Value("10.0.0.1:8080"), election.RetryAfter(10*time.Second))
	fmt.Println(errors.Is(err, context.Canceled))
	// Output:
	// host-1 leads, at 10.0.0.1:8080
	// written
	// true
}

// A client follows the address of the leader.
func ExampleObserve() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Shutdown(ctx)
	session, err := client.Session(ctx)
	if err != nil {
		log.Fatal(err)
	}
	e := election.New(session, "primary", election.Value("10.0.0.2:5432"))
	if _, err := e.Campaign(ctx); err != nil {
		log.Print(err)
		return
	}
	connect := func(address string) {
		fmt.Println("now at", address)
		stop() // a program stops at SIGTERM, say: see signal.NotifyContext
	}

	for leader, err := range election.Observe(ctx, client, "primary") {
		switch {
		case err != nil: // the last element, also when ctx ends
			log.Println("no longer following:", err)
		case leader == election.Leader{}:
			fmt.Println("nobody leads")
		default:
			connect(leader.Value)
		}
	}
	// Output:
	// now at 10.0.0.2:5432
}
