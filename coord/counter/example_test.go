package counter_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/counter"
)

// The example finds the service through COORD_ENDPOINTS.

func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Shutdown(ctx)
	session, err := client.Session(ctx)
	if err != nil {
		log.Fatal(err)
	}

	seats := counter.New(session, "seats")
	if err := seats.Set(ctx, 1); err != nil { // when the sale opens, not at each start
		log.Fatal(err)
	}
	for range 2 {
		left, err := seats.AddWithin(ctx, -1, 0, 100)
		switch {
		case errors.Is(err, counter.ErrOutOfBounds):
			fmt.Println("sold out")
		case err != nil:
			fmt.Println("no seat is confirmed:", err)
		default:
			fmt.Println("one for you;", left, "left")
		}
	}
	// Output:
	// one for you; 0 left
	// sold out
}
