package coord_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
)

// The examples find the service through COORD_ENDPOINTS.

func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client, err := coord.Dial(ctx) // localhost:7070, or COORD_ENDPOINTS
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	_, err = client.Create(ctx, "/app/db-url", []byte("postgres://db/app"), coord.Parents(), coord.OrSet())
	if err != nil {
		log.Fatal(err)
	}
	node, err := client.Get(ctx, "/app/db-url")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s, version %d\n", node.Data, node.Stat.Version)
	// Output: postgres://db/app, version 0
}

func ExampleClient_Set() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client := dial(ctx)
	defer client.Close()

	node := store(ctx, client, "/limit", "10")
	_, err := client.Set(ctx, "/limit", []byte("20"), coord.IfMatch(node))
	fmt.Println(err)
	_, err = client.Set(ctx, "/limit", []byte("30"), coord.IfMatch(node)) // it has changed since
	var e *coord.Error
	if errors.As(err, &e) && errors.Is(err, coord.ErrBadVersion) {
		fmt.Println(e.Outcome, e.Path, "is at version", e.Stat.Version)
		fmt.Println(coord.Hint(err))
	}
	// Output:
	// <nil>
	// decided /limit is at version 1
	// Read the node again, decide again, and write with IfMatch; Update does that.
}

// OrSet is for a node that may not be there yet.
func ExampleOrSet() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client := dial(ctx)
	defer client.Close()

	for _, size := range []string{"10", "20"} {
		node, err := client.Create(ctx, "/app/pool", []byte(size), coord.OrSet(), coord.Parents())
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s, version %d\n", node.Data, node.Stat.Version)
	}
	// Output:
	// 10, version 0
	// 20, version 1
}

func ExampleClient_Update() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client := dial(ctx)
	defer client.Close()

	store(ctx, client, "/visits", "41")
	node, err := client.Update(ctx, "/visits", func(n *coord.Node) ([]byte, error) {
		var visits int
		_, err := fmt.Sscan(string(n.Data), &visits)
		return fmt.Append(nil, visits+1), err
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", node.Data)
	// Output: 42
}

func ExampleClient_Children() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client := dial(ctx)
	defer client.Close()

	store(ctx, client, "/fleet/a", "up")
	store(ctx, client, "/fleet/b", "down")
	for node, err := range client.Children(ctx, "/fleet") {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s %s\n", node.Path, node.Data)
	}
	// Output:
	// /fleet/a up
	// /fleet/b down
}

func ExampleClient_Txn() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client := dial(ctx)
	defer client.Close()

	_, err := client.Create(ctx, "/schema", []byte("1"))
	if err != nil && !errors.Is(err, coord.ErrNodeExists) {
		log.Fatal(err)
	}
	for range 2 {
		res, err := client.Txn().
			Check("/schema", coord.IfVersion(0)).
			Set("/schema", []byte("2")).
			Create("/migrated", nil).
			Else().
			Get("/schema").
			Commit(ctx)
		if err != nil {
			log.Fatal(err)
		}
		if res.Else {
			fmt.Printf("done already: %s\n", res.Results[0].Data)
		} else {
			fmt.Println("migrated")
		}
	}
	// Output:
	// migrated
	// done already: 2
}

func ExampleClient_Watch() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	client := dial(ctx)
	defer client.Close()

	store(ctx, client, "/config/a", "1")
	apply := func(event coord.Event) {
		fmt.Printf("%s %s %q\n", event.Type, event.Path, event.Data)
		switch string(event.Data) {
		case "1":
			store(ctx, client, "/config/a", "2") // as another client would
		case "2":
			stop() // a program stops at SIGTERM, say: see signal.NotifyContext
		}
	}

	for event, err := range client.Watch(ctx, "/config", coord.Recursive(), coord.WithInitial()) {
		switch {
		case err != nil: // the last element, also when ctx ends
			fmt.Println("the watch has ended:", err)
		case event.Type == coord.Bookmark:
			fmt.Println("that was the state; now come changes")
		default:
			apply(event)
		}
	}
	// Output:
	// present /config ""
	// present /config/a "1"
	// that was the state; now come changes
	// changed /config/a "2"
	// the watch has ended: context canceled
}

func ExampleClient_Session() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client := dial(ctx)

	defer client.Shutdown(ctx) // unlike Close, it also ends the sessions
	session, err := client.Session(ctx, coord.TTL(15*time.Second), coord.Name("worker-1"))
	if err != nil {
		log.Fatal(err)
	}
	_, err = session.Create(ctx, "/workers/worker-1", []byte("host-1:80"), coord.Ephemeral(), coord.Parents())
	if err != nil {
		log.Print(err)
		return
	}
	work := session.Context() // ends when the session has ended, or can't be proven alive any more
	stat, err := client.Exists(work, "/workers/worker-1")
	fmt.Println("registered:", stat != nil, err)

	if err := session.Close(ctx); err != nil {
		log.Print(err)
	}
	stat, err = client.Exists(ctx, "/workers/worker-1")
	fmt.Println("registered:", stat != nil, err)
	// Output:
	// registered: true <nil>
	// registered: false <nil>
}

func ExampleKeeper() {
	ctx, stop := context.WithCancel(context.Background())
	client := dial(ctx)
	defer client.Close()
	consume := func(ctx context.Context, _ *coord.Session) error {
		stop() // a program stops at SIGTERM, say: see signal.NotifyContext
		return ctx.Err()
	}

	keeper := client.Keeper(func(gap error) { fmt.Println("gap:", gap) }, coord.TTL(15*time.Second))
	err := keeper.Run(ctx, func(ctx context.Context, session *coord.Session, ready func()) error {
		if _, err := session.Create(ctx, "/consumers/c1", nil, coord.Ephemeral(), coord.Parents()); err != nil {
			return err
		}
		ready()
		return consume(ctx, session) // ctx ends when the session is lost
	})
	fmt.Println(err)
	// Output:
	// gap: <nil>
	// context canceled
}

func ExampleCache() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client := dial(ctx)
	defer client.Close()
	store(ctx, client, "/routes/shop", "10.0.0.1")

	routes, err := client.Cache(ctx, "/routes", func(_ *coord.Cache, changes []coord.CacheChange) {
		for _, c := range changes {
			fmt.Println(c.Path, "exists:", c.New != nil)
		}
	})
	if err != nil {
		log.Fatal(err)
	}
	defer routes.Close()
	if shop := routes.Get("/routes/shop"); shop != nil && time.Since(routes.AsOf()) < time.Hour {
		fmt.Printf("%s\n", shop.Data)
	}
	// Output:
	// /routes exists: true
	// /routes/shop exists: true
	// 10.0.0.1
}

func ExampleSession_States() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client := dial(ctx)
	defer client.Shutdown(ctx)
	session, err := client.Session(ctx)
	if err != nil {
		log.Fatal(err)
	}

	state := <-session.States()
	fmt.Println(state.Phase, time.Until(state.Until) > 0)
	if err := session.Close(ctx); err != nil {
		log.Print(err)
	}
	for state := range session.States() {
		switch state.Phase {
		case coord.Connected:
			fmt.Println("goes on")
		case coord.Suspended:
			fmt.Println("no contact; still ours until", state.Until)
		case coord.Lost:
			fmt.Println("lost:", state.Err)
		}
	}
	// Output:
	// connected true
	// lost: coord: closed
}

func ExampleIdempotencyKey() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client := dial(ctx)
	defer client.Close()

	store(ctx, client, "/orders", "")
	orderID := "5f2c" // unique for each order, and the same in each attempt

	for range 2 { // the second one stands for a retry by a process that was restarted
		node, err := client.Create(ctx, "/orders/o-", []byte("42 apples"), coord.Sequence(), coord.IdempotencyKey(orderID))
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(node.Path)
	}
	// Output:
	// /orders/o-0000000000
	// /orders/o-0000000000
}

// Ask is for requests that the Client has no method for.
func ExampleAsk() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client := dial(ctx)
	defer client.Close()

	visits := &spec.Addition{Name: "visits", Add: 2}
	counter, _, err := coord.Ask(ctx, client, spec.AddToCounter, visits)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(counter.Value)
	// Output: 2
}

func ExampleAtLeast() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	writer, reader := dial(ctx), dial(ctx)
	defer writer.Close()
	defer reader.Close()

	store(ctx, writer, "/flag", "on")
	position := writer.Zxid() // sent along with a message

	var info coord.ReadInfo
	node, err := reader.Get(ctx, "/flag", coord.Eventual(), coord.AtLeast(position), coord.Info(&info))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s %s\n", node.Data, info.Level)
	// Output: on eventual
}

func ExampleCausal() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	writer, reader := dial(ctx), dial(ctx)
	defer writer.Close()
	defer reader.Close()

	store(ctx, writer, "/order", "paid")
	request, err := http.NewRequestWithContext(ctx, "POST", "http://shipping.example/ship", nil)
	if err != nil {
		log.Fatal(err)
	}
	writer.SendPosition(ctx, request.Header)

	// In the service that handles the request:
	ctx = coord.ReceivePosition(ctx, request.Header)
	node, err := reader.Get(ctx, "/order", coord.Causal())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", node.Data)
	// Output: paid
}

func ExampleFenced() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client := dial(ctx)
	defer client.Shutdown(ctx)
	session, err := client.Session(ctx)
	if err != nil {
		log.Fatal(err)
	}

	// A lock by hand, to show what its token is. The package lock does this, and waits its turn.
	held, err := session.Create(ctx, "/locks/nightly/_c_1-lock-", nil,
		coord.Ephemeral(), coord.Sequence(), coord.Parents())
	if err != nil {
		log.Print(err)
		return
	}
	token := coord.Token{Dir: "/locks/nightly", Zxid: held.Stat.Czxid}

	_, err = session.Create(ctx, "/nightly-report", nil, coord.OrSet(), coord.Fenced(token))
	fmt.Println(err)

	// Or the holder was stopped for a while, and its session has expired.
	if err := session.Close(ctx); err != nil {
		log.Print(err)
	}
	_, err = client.Set(ctx, "/nightly-report", []byte("late"), coord.Fenced(token))
	fmt.Println(errors.Is(err, coord.ErrStaleToken))
	// Output:
	// <nil>
	// true
}

// dial is Dial for examples that are about something else.
func dial(ctx context.Context) *coord.Client {
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	return client
}

// store creates or sets a node that an example needs.
func store(ctx context.Context, client *coord.Client, path, data string) *coord.Node {
	node, err := client.Create(ctx, path, []byte(data), coord.Parents(), coord.OrSet())
	if err != nil {
		log.Fatal(err)
	}
	return node
}
