package coordtest_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/coord/lock"
)

// These are the examples of docs/clients/testing.md. They are tests, because a cluster needs a
// testing.TB.

// publish stands for the code of a program that is tested.
func publish(ctx context.Context, session *coord.Session, build func(context.Context) []byte) error {
	return lock.New(session, "report").Do(ctx, func(ctx context.Context, token coord.Token) error {
		report := build(ctx)

		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		_, err := session.Create(ctx, "/report", report, coord.OrSet(), coord.Fenced(token))
		return err
	})
}

func TestPublishSurvivesFailover(t *testing.T) {
	cluster := coordtest.Start(t, 3)
	session, err := cluster.Client(t).Session(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	err = publish(t.Context(), session, func(context.Context) []byte {
		cluster.Kill(cluster.Leader()) // in the middle of the job
		return []byte("done")
	})
	if err != nil {
		t.Errorf("publish during a failover: %v", err)
	}
}

func TestPublishStopsWhenCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := coordtest.Start(t, 3, coordtest.InMemory())
		client := cluster.Client(t)
		session, err := client.Session(t.Context(), coord.TTL(30*time.Second))
		if err != nil {
			t.Fatal(err)
		}
		err = publish(t.Context(), session, func(ctx context.Context) []byte {
			cluster.PauseSession(session.ID()) // as if this machine had lost its network
			<-ctx.Done()
			return []byte("too late")
		})
		if err == nil {
			t.Error("publish succeeded without its lock")
		}
		if _, err := client.Get(t.Context(), "/report"); !errors.Is(err, coord.ErrNoNode) {
			t.Errorf("reading the report: %v, want ErrNoNode", err)
		}
	})
}
