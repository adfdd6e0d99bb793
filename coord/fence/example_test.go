package fence_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/fence"
	"github.com/coord-kv/coord/coord/lock"
)

// Only the holder of a lock may write to this service.
func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	client, err := coord.Dial(ctx)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Shutdown(ctx)

	// The service.
	invoices := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprintln(w, "sent") })
	guard := fence.New("billing", fence.NewRegister(client, "invoices"))
	service := httptest.NewServer(guard.Handler(invoices))
	defer service.Close()

	// Its clients: two holders of the lock, one after the other. Then the first one tries again with its old token.
	send := func(ctx context.Context, token coord.Token) error {
		req, err := http.NewRequestWithContext(ctx, "POST", service.URL, strings.NewReader("to: you"))
		if err != nil {
			return err
		}
		fence.Set(req.Header, token)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("the service responded with %s", resp.Status)
		}
		return nil
	}
	session, err := client.Session(ctx)
	if err != nil {
		log.Fatal(err)
	}
	var tokens []coord.Token
	for range 2 {
		err := lock.New(session, "billing").Do(ctx, func(ctx context.Context, token coord.Token) error {
			tokens = append(tokens, token)
			return send(ctx, token)
		})
		if err != nil {
			log.Print(err)
			return
		}
		fmt.Println("sent")
	}
	fmt.Println(send(ctx, tokens[0]))
	// Output:
	// sent
	// sent
	// the service responded with 412 Precondition Failed
}

// A guard can also protect a resource that isn't an HTTP service.
func ExampleGuard_Do() {
	ctx := context.Background()
	guard := fence.New("term:scheduler", new(fence.Memory)) // Memory, because the resource is in this process too
	run := func(term coord.Zxid) {
		token := coord.Token{Dir: "/elections/scheduler", Term: true, Zxid: term}
		err := guard.Do(ctx, token, func(ctx context.Context) error {
			fmt.Println("in term", term)
			return ctx.Err()
		})
		if err != nil {
			fmt.Println(err)
		}
	}
	run(57)
	run(60)
	run(57)
	// Output:
	// in term 57
	// in term 60
	// stale_token: token 57 is stale: 60 was already used
}
