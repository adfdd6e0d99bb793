package group_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/group"
)

// The examples find the service through COORD_ENDPOINTS.

func Example() {
	ctx, stop := context.WithCancel(context.Background())
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	keeper := client.Keeper(func(gap error) {
		fmt.Println("gap:", gap)
		stop() // a program stops at SIGTERM, say: see signal.NotifyContext
	})

	err = group.Keep(ctx, keeper, "builders", "b1", group.Data([]byte("10.0.0.3:80")))
	fmt.Println(err)
	// Output:
	// gap: <nil>
	// context canceled
}

// Join is for one session.
func ExampleJoin() {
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

	me, err := group.Join(ctx, session, "workers", "w1", group.Data([]byte("10.0.0.1:80")))
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		<-me.Context().Done() // it has left, was taken out, or its session is lost
	}()
	for members, err := range group.Watch(ctx, client, "workers") {
		if err != nil {
			log.Print(err)
			return
		}
		if len(members) == 0 {
			fmt.Println("nobody is there any more")
			break
		}
		fmt.Printf("%s at %s\n", members[0].ID, members[0].Data)
		if err := me.Leave(ctx); err != nil {
			log.Print(err)
			return
		}
	}
	// Output:
	// w1 at 10.0.0.1:80
	// nobody is there any more
}
