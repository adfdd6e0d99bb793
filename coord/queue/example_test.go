package queue_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/queue"
)

// The example finds the service through COORD_ENDPOINTS.

func Example() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	resize := func(_ context.Context, item *queue.Item) error {
		fmt.Printf("attempt %d: %s\n", item.Attempts, item.Data)
		if item.Attempts == 1 {
			return errors.New("the disk is full")
		}
		stop() // as SIGTERM would
		return nil
	}

	setup, end := context.WithTimeout(ctx, 10*time.Second)
	defer end()
	err = queue.New(client, "jobs").Configure(setup, queue.Limits{RetryDelay: 100 * time.Millisecond})
	if err != nil {
		log.Fatal(err)
	}

	soon, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	_, err = queue.New(client, "jobs").Push(soon, []byte("resize cat.png"), queue.Priority(9))
	if err != nil {
		log.Fatal(err)
	}

	err = queue.Keep(ctx, client.Keeper(nil), "jobs", resize, queue.Parallel(4), queue.JobTimeout(10*time.Minute), queue.Drain(time.Minute))
	fmt.Println(err)
	// Output:
	// attempt 1: resize cat.png
	// attempt 2: resize cat.png
	// context canceled
}
