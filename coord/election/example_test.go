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

	plan := func(ctx context.Context) []byte {
		leader, err := election.LeaderOf(ctx, client, "scheduler")
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(leader.Candidate, "leads, at", leader.Value)
		return []byte("at noon")
	}
	pause := func(ctx context.Context) {
		fmt.Println("written")
		stop() // a program stops at SIGTERM, say: see signal.NotifyContext
		<-ctx.Done()
	}

	schedule := func(ctx context.Context, term *election.Term) error {
		for ctx.Err() == nil {
			_, err := client.Create(ctx, "/schedule", plan(ctx), coord.OrSet(), coord.Fenced(term.Token()))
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
	ctx := context.Background()
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Shutdown(ctx)
	session, err := client.Session(ctx)
	if err != nil {
		log.Fatal(err)
	}
	for leader, err := range election.Observe(ctx, client, "primary") {
		if err != nil {
			log.Fatal(err)
		}
		if leader != (election.Leader{}) {
			fmt.Println("now at", leader.Value)
			break
		}
		fmt.Println("nobody leads")
		e := election.New(session, "primary", election.Value("10.0.0.2:5432"))
		if _, err := e.Campaign(ctx); err != nil {
			log.Fatal(err)
		}
	}
	fmt.Println(session.Close(ctx))
	// Output:
	// nobody leads
	// now at 10.0.0.2:5432
	// <nil>
}
