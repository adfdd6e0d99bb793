package barrier_test

import (
	"context"
	"fmt"
	"log"
	"sync"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/barrier"
)

// The examples find the service through COORD_ENDPOINTS.

func ExampleLatch() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	// A latch stays open, so give each round its own name.
	loaded := barrier.NewLatch(client, "shards-loaded")
	if err := loaded.Set(ctx, 2); err != nil { // all participants may call Set
		log.Fatal(err)
	}
	for _, shard := range []string{"shard-1", "shard-1", "shard-2"} { // shard-1 counts twice, for example after a restart
		left, err := loaded.CountDown(ctx, shard)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(shard, left)
	}
	fmt.Println(loaded.Wait(ctx))
	// Output:
	// shard-1 1
	// shard-1 1
	// shard-2 0
	// <nil>
}

func ExampleDouble_Do() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	var all sync.WaitGroup
	for range 3 {
		all.Go(func() {
			session, err := client.Session(ctx) // each participant needs its own
			if err != nil {
				log.Fatal(err)
			}
			defer session.Close(ctx)
			err = barrier.NewDouble(session, "migration", 3).Do(ctx, func(context.Context) error {
				fmt.Println("all are there")
				return nil
			})
			if err != nil {
				log.Print(err)
			}
		})
	}
	all.Wait()
	// Output:
	// all are there
	// all are there
	// all are there
}

func ExampleBarrier() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	upgrade := barrier.New(client, "upgrade")
	if err := upgrade.Close(ctx); err != nil {
		log.Fatal(err)
	}
	waiter := make(chan error)
	go func() { waiter <- upgrade.Wait(ctx) }()
	closed, err := upgrade.Closed(ctx)
	fmt.Println("closed:", closed, err)
	if err := upgrade.Lift(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println("waited:", <-waiter)
	// Output:
	// closed: true <nil>
	// waited: <nil>
}
