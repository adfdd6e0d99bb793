package once_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/once"
)

// The example finds the service through COORD_ENDPOINTS.

func Example() {
	ctx := context.Background()
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Shutdown(ctx)

	backUp := func(context.Context) error {
		fmt.Println("backing up")
		return nil
	}

	tick := func() error {
		soon, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		session, err := client.Session(soon) // a new one each time, because an outage ends a session
		if err != nil {
			return err
		}
		defer session.Close(ctx)

		err = once.New(session, "backup", 24*time.Hour, once.Owner("host-1")).Do(ctx, backUp)
		if errors.Is(err, once.ErrDone) || errors.Is(err, once.ErrRunning) {
			fmt.Println("nothing to do")
			return nil
		}
		return err
	}
	for range 2 {
		if err := tick(); err != nil {
			log.Print(err)
		}
	}
	// Output:
	// backing up
	// nothing to do
}
