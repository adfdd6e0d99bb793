// Command openapi runs the README's examples with a client that a common generator makes from the OpenAPI document. CI
// runs it against a service; see .ci/run.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/coord-kv/coord/.ci/openapi/client"
)

//go:generate go run github.com/oapi-codegen/oapi-codegen/v2/cmd/oapi-codegen -package client -generate models,client -o client/client.go $COORD_URL/openapi.json

func main() {
	c, err := client.NewClientWithResponses(os.Args[1])
	if err == nil {
		err = examples(context.Background(), c)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "a generated client:", err)
		os.Exit(1)
	}
}

const path, data, text = "generated/db-url", "postgres://db/app", "text/plain"

func examples(ctx context.Context, c *client.ClientWithResponses) error {
	yes := client.Flag("true")

	// Write and read a nested node.
	put, err := c.PutNodeWithBodyWithResponse(ctx, path, &client.PutNodeParams{Parents: &yes}, text, strings.NewReader(data))
	if err != nil {
		return err
	}
	if put.JSON201 == nil {
		return failed("create a node", put.Body)
	}
	read, err := c.ReadNodeWithResponse(ctx, path, &client.ReadNodeParams{})
	if err != nil {
		return err
	}
	if read.JSON200 == nil {
		return failed("read a node", read.Body)
	}
	node, err := read.JSON200.AsNode()
	if err != nil {
		return err
	}
	if node.Data == nil || *node.Data != data {
		return failed("find the data of a node", read.Body)
	}

	// Change it only if nobody else has.
	old := `"` + node.Stat.Etag + `"`
	for _, status := range []int{200, 412} {
		put, err = c.PutNodeWithBodyWithResponse(ctx, path, &client.PutNodeParams{IfMatch: &old}, text, strings.NewReader("new"))
		if err != nil {
			return err
		}
		if put.StatusCode() != status {
			return failed(fmt.Sprintf("get status %d", status), put.Body)
		}
	}

	// See what has happened.
	since := node.Stat.Mzxid
	poll, err := c.WatchWithResponse(ctx, path, &client.WatchParams{Since: &since})
	if err != nil {
		return err
	}
	if poll.JSON200 == nil || len(poll.JSON200.Events) != 1 || *poll.JSON200.Events[0].Data != "new" {
		return failed("watch a node", poll.Body)
	}

	// An ephemeral node.
	ttl := "1m"
	session, err := c.OpenSessionWithResponse(ctx, &client.OpenSessionParams{}, client.Open{Ttl: &ttl})
	if err != nil {
		return err
	}
	if session.JSON201 == nil {
		return failed("open a session", session.Body)
	}
	id, secret := session.JSON201.Id, session.JSON201.Secret
	put, err = c.PutNodeWithBodyWithResponse(ctx, "generated/worker", &client.PutNodeParams{
		Ephemeral: &yes, CoordSession: &id, CoordSessionSecret: &secret,
	}, text, strings.NewReader("host-1:80"))
	if err != nil {
		return err
	}
	if put.JSON201 == nil {
		return failed("create an ephemeral node", put.Body)
	}

	// Several changes at once, one of them in bytes.
	ops := make([]client.Op, 2)
	value := "postgres://db3/app"
	bytes := "AP8="
	err = errors.Join(
		ops[0].FromSet(client.Set{Op: "set", Path: "/" + path, Data: &value}),
		ops[1].FromCreate(client.Create{Op: "create", Path: "/generated/migrated", DataBase64: &bytes}),
	)
	if err != nil {
		return err
	}
	txn, err := c.TxnWithResponse(ctx, &client.TxnParams{}, client.Txn{Ops: &ops})
	if err != nil {
		return err
	}
	if txn.JSON200 == nil {
		return failed("do a transaction", txn.Body)
	}
	return nil
}

func failed(what string, answer []byte) error {
	return fmt.Errorf("couldn't %s: the response is %s", what, answer)
}
