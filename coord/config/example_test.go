package config_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/config"
)

type Shop struct {
	Limit   int           `config:"limit,required"`
	Timeout time.Duration `config:"timeout"`
	DB      struct {
		URL string `config:"url"` // the key db.url
	} `config:"db"`
}

func (s *Shop) Validate() error {
	if s.Limit < 1 {
		return errors.New("limit must be at least 1")
	}
	return nil
}

func Example() {
	ctx := context.Background() // Bind follows changes until it ends
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	setup, end := context.WithTimeout(ctx, 10*time.Second)
	defer end()
	first, err := config.Set(setup, client, "shop", map[string]string{"limit": "20", "db.url": "postgres://db/shop"},
		config.Author("ann"), config.Comment("first"))
	if err != nil {
		log.Fatal(err)
	}

	shop, err := config.Bind[Shop](ctx, client, "shop", config.Default(Shop{Timeout: time.Second}), config.IgnoreUnknown())
	if err != nil {
		log.Fatal(err)
	}
	defer shop.Close()
	fmt.Println(shop.Get().Limit, shop.Get().Timeout, shop.Get().DB.URL)

	changes := make(chan string, 2) // lets this example wait for its two changes
	resizePool := func(from, to int) { changes <- fmt.Sprint("limit ", from, " -> ", to) }
	shop.OnChange(func(old, now Shop) { resizePool(old.Limit, now.Limit) }) // later changes wait for it

	soon, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	_, err = config.Set(soon, client, "shop", map[string]string{"limit": "50"}, config.Author("bob"))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(<-changes)

	_, err = config.Rollback(soon, client, "shop", first.Number, config.Comment("50 was too much"))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(<-changes)
	// Output:
	// 20 1s postgres://db/shop
	// limit 20 -> 50
	// limit 50 -> 20
}

func ExampleOnError() {
	ctx := context.Background() // Bind follows changes until it ends
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	soon, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if _, err := config.Set(soon, client, "kiosk", map[string]string{"limit": "20"}); err != nil {
		log.Fatal(err)
	}

	failures := make(chan error)
	kiosk, err := config.Bind[Shop](ctx, client, "kiosk", config.OnError(func(err error) { failures <- err }))
	if err != nil {
		log.Fatal(err)
	}
	defer kiosk.Close()

	if _, err := config.Set(soon, client, "kiosk", map[string]string{"limit": "0"}); err != nil {
		log.Fatal(err)
	}
	fmt.Println(<-failures)
	fmt.Println("still in use:", kiosk.Get().Limit, "of version", kiosk.Version().Number)
	// Output:
	// config: version 2 of kiosk is invalid: limit must be at least 1
	// still in use: 20 of version 1
}

// A program can start from its last valid configuration while no member can be reached.
func ExampleFallback() {
	ctx := context.Background() // Bind follows changes until it ends
	dir, err := os.MkdirTemp("", "")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	client, err := coord.New()
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	soon, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if _, err := config.Set(soon, client, "stall", map[string]string{"limit": "20"}); err != nil {
		log.Fatal(err)
	}

	stall, err := config.Bind[Shop](ctx, client, "stall", config.Fallback(filepath.Join(dir, "stall.fallback")),
		config.OnError(func(err error) { log.Print(err) }))
	if err != nil {
		log.Fatal(err)
	}
	defer stall.Close()
	fmt.Println(stall.Get().Limit, stall.FromFile())
	// Output: 20 false
}

// A path can be bound to a single value.
func ExampleBind_path() {
	ctx := context.Background() // Bind follows changes until it ends
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	soon, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()

	verbose, err := config.Bind[bool](ctx, client, "/flags/verbose", config.Default(false))
	if err != nil {
		log.Fatal(err)
	}
	defer verbose.Close()
	changed := make(chan bool)
	verbose.OnChange(func(_, now bool) { changed <- now })

	toggled := fmt.Append(nil, !verbose.Get())
	if _, err := client.Create(soon, "/flags/verbose", toggled, coord.Parents(), coord.OrSet()); err != nil {
		log.Fatal(err)
	}
	fmt.Println(<-changed, verbose.Get())
	// Output: true true
}

func ExampleUpdate() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	for range 2 {
		_, err := config.Update(ctx, client, "counter", func(values map[string]string) error {
			values["visits"] += "I"
			delete(values, "closed")
			return nil
		}, config.Author("door"))
		if err != nil {
			log.Fatal(err)
		}
	}
	versions, err := config.KeyHistory(ctx, client, "counter", "visits")
	if err != nil {
		log.Fatal(err)
	}
	for _, v := range versions {
		fmt.Println(v.Number, v.Author, *v.Value)
	}
	// Output:
	// 2 door II
	// 1 door I
}
