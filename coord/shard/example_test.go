package shard_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/shard"
)

// The example finds the service through COORD_ENDPOINTS.

func Example() {
	ctx, stop := context.WithCancel(context.Background()) // a program stops at SIGTERM: see signal.NotifyContext
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	go func() {
		defer stop()
		if err := route(ctx, client); err != nil {
			log.Print(err)
		}
	}()

	keeper := client.Keeper(func(gap error) { fmt.Println("gap:", gap) })
	err = shard.Keep(ctx, keeper, "orders", 64, func(ctx context.Context, term *shard.Term) error {
		return consume(ctx, term.Shard(), term.Token()) // until ctx ends
	}, shard.Worker("w1"), shard.Value("10.0.0.1:80"))
	fmt.Println(err)
	// Output:
	// gap: <nil>
	// customer-42 is at 10.0.0.1:80
	// context canceled
}

func consume(ctx context.Context, _ int, _ coord.Token) error {
	<-ctx.Done()
	return nil
}

func route(ctx context.Context, client *coord.Client) error {
	table, err := shard.Follow(ctx, client, "orders")
	if err != nil {
		return err
	}
	defer table.Close()

	for ctx.Err() == nil {
		if owner := table.Owner(shard.Of("customer-42", table.Count())); owner.Worker != "" {
			fmt.Println("customer-42 is at", owner.Value)
			break
		}
		time.Sleep(100 * time.Millisecond) // the shard is moving, or there is no worker yet
	}
	return ctx.Err()
}
