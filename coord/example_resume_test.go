package coord_test

import (
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/coord-kv/coord/coord"
)

// position stands for a value in your database, which you store together with the results of the
// events. Its first value is the zxid of the Bookmark that ends the state of WithInitial.
var position coord.Zxid

// followJobs handles the changes after position, until ctx ends or the watch fails.
func followJobs(ctx context.Context, client *coord.Client) error {
	events := client.Watch(ctx, "/jobs", coord.Recursive(), coord.Since(position), coord.WithBookmarks())
	for event, err := range events {
		if err != nil {
			return err // also when ctx ends; the position stays
		}
		if event.Type != coord.Bookmark {
			log.Println(event.Type, event.Path) // your work; return if it fails
		}
		if !event.More { // the whole transaction has come
			position = event.Zxid
		}
	}
	return nil
}

// A program continues where its last run has stopped.
func ExampleClient_Watch_resume() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	err = followJobs(ctx, client)
	if errors.Is(err, coord.ErrHistoryGone) {
		log.Fatal("the history is gone: start again with WithInitial")
	}
	if ctx.Err() == nil {
		log.Fatal(err)
	}
}
