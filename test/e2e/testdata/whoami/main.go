// Command whoami prints the identities of a Go client that takes its settings from the environment.
// Its arguments are endpoints.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
)

func main() {
	client, err := coord.New(coord.WithEnvironment(), coord.WithEndpoints(os.Args[1:]...))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	_, answer, err := coord.Ask(ctx, client, spec.WhoAmI, &spec.None{})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", answer.Body)
}
