// Command address is the Go client of TestAddressFaults; see addressclients_linux_test.go.
package main

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/queue"
)

var (
	name   = os.Args[1]
	client *coord.Client
)

var activities = map[string]func(context.Context) error{
	"hold": hold, "wait": wait, "watch": watch, "work": work, "call": call, "ask": ask,
}

func main() {
	ctx := context.Background()
	var err error
	client, err = coord.Dial(ctx, coord.WithEnvironment(), coord.WithLogger(slog.Default()))
	if err != nil {
		log.Fatal(err)
	}

	var all sync.WaitGroup
	for _, activity := range os.Args[2:] {
		all.Go(func() {
			if err := activities[activity](ctx); err != nil {
				log.Println(activity, err)
			}
		})
	}
	all.Wait()
}

func withLock(ctx context.Context, name string, use func(context.Context)) error {
	session, err := client.Session(ctx)
	if err != nil {
		return err
	}
	defer session.Close(ctx)

	return lock.New(session, name).Do(ctx, func(ctx context.Context, _ coord.Token) error {
		use(ctx)
		return nil
	})
}

func hold(ctx context.Context) error {
	return withLock(ctx, name, func(ctx context.Context) {
		fmt.Println("held")
		<-ctx.Done()
		fmt.Println("lost")
	})
}

func wait(ctx context.Context) error {
	return withLock(ctx, name+"-taken", func(context.Context) { fmt.Println("granted") })
}

func watch(ctx context.Context) error {
	for event, err := range client.Watch(ctx, "/changes", coord.Recursive()) {
		if err != nil {
			return err
		}
		fmt.Println(event.Path)
	}
	return nil
}

func work(ctx context.Context) error {
	keeper := client.Keeper(func(gap error) { log.Println("work", gap) })
	return queue.Keep(ctx, keeper, name, func(_ context.Context, item *queue.Item) error {
		fmt.Printf("%s", item.Data)
		return nil
	})
}

func call(ctx context.Context) error {
	return repeat(ctx, "call", func(ctx context.Context) error {
		_, err := client.Get(ctx, "/changes")
		return err
	})
}

func ask(ctx context.Context) error {
	return repeat(ctx, "ask", func(ctx context.Context) error {
		_, _, err := coord.Ask(ctx, client, spec.ListCounters, &spec.Page{})
		return err
	})
}

func repeat(ctx context.Context, activity string, try func(context.Context) error) error {
	for ; ; time.Sleep(time.Second) {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // the default of the other clients
		if err := try(ctx); err != nil {
			log.Println(activity, err)
			fmt.Println("failed")
		} else {
			fmt.Println(activity)
		}
		cancel()
	}
}
