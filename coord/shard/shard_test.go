package shard_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/election"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/coord/lock"
	"github.com/coord-kv/coord/coord/shard"
	recipe "github.com/coord-kv/coord/internal/recipe/shard"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

func TestOf(t *testing.T) {
	for _, c := range []struct {
		key         string
		count, want int
	}{
		{"123456789", 1000, 0xcbf43926 % 1000}, // the check value of CRC-32, whose highest bit is set
		{"", 64, 0},
		{"größe", 64, 9},
		{"a", 0, -1},
	} {
		if got := shard.Of(c.key, c.count); got != c.want {
			t.Errorf("Of(%q, %d) = %d, want %d", c.key, c.count, got, c.want)
		}
	}
}

func TestColdStartOfSlowWorkers(t *testing.T) {
	inFleet(t, 1, 64, func(f *fleet) {
		for i := range 6 {
			f.start(fmt.Sprint("w", i))
			time.Sleep(1500 * time.Millisecond)
		}
		f.wantStarts(soon, "a cold start", 64)
	})
}

func TestWorkersThatKeepJoiningDontPreventTheStart(t *testing.T) {
	inFleet(t, 1, 20, func(f *fleet) {
		for i := range 12 {
			f.start(fmt.Sprint("w", i))
			time.Sleep(time.Second)
		}
		if f.runOf(0) == nil {
			f.Error("no shard has started after 12 s of joins")
		}
		f.rest(soon, "the joins")
	})
}

func TestStopOfAllWorkersStartsNothing(t *testing.T) {
	inFleet(t, 1, 12, func(f *fleet) {
		f.startAll(3)
		for _, id := range f.ids() {
			f.workers[id].stop()
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(soon)
		f.locked(func() {
			if f.starts != 0 {
				f.Errorf("%d shards have started while all workers stopped", f.starts)
			}
		})
	})
}

func TestMoreWorkersThanShards(t *testing.T) {
	inFleet(t, 1, 2, func(f *fleet) {
		f.startAll(4)
		f.drain(f.runOf(0).id)
		f.wantStarts(time.Second, "a drain", 1)
	})
}

func TestShardsDontStopForADeadWorker(t *testing.T) {
	inFleet(t, 1, 12, func(f *fleet) {
		f.startAll(2)
		s := f.Session()
		clustertest.Must(clustertest.Must(recipe.New(s.Conn(), setName)).Join(f.Context(), 12, "dead", ""))
		f.Cluster.PauseSession(s.ID())
		f.wantStarts(afterExpiry, "the join of a worker that has died", 0)
	})
}

func TestRestartWithIdentityKeepsTheShards(t *testing.T) {
	inFleet(t, 1, 12, func(f *fleet) {
		f.startAll(2)
		crashed := f.start("w2", coord.Identity("w2", nil))
		f.wantStarts(soon, "a join", 4)

		secret := f.sessionOf("w2").Secret()
		f.kill(crashed.id)
		f.start("w2", coord.Identity("w2", secret))
		f.wantStarts(time.Second, "a quick restart", 4)
	})
}

func TestSecondWorkerWithTheSameIDWaits(t *testing.T) {
	inFleet(t, 1, 4, func(f *fleet) {
		f.startAll(1)
		first := f.workers["w0"]
		second := f.start("w0")
		time.Sleep(soon)
		f.locked(func() {
			if len(second.gaps) != 1 || !errors.Is(second.gaps[0], coord.ErrNodeExists) || f.starts != 0 {
				f.Errorf("gaps = %v, with %d starts; want ErrNodeExists and none", second.gaps, f.starts)
			}
		})

		first.stop()
		<-first.result
		f.wantStarts(soon, "the end of the first worker", 4)
	})
}

func TestFailingShardPausesLonger(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		var log bytes.Buffer
		client := w.Cluster.Client(w.T, coord.WithLogger(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))))
		ctx, stop := context.WithCancel(w.Context())
		var pauses []int
		var last time.Time
		err := shard.Keep(ctx, client.Keeper(nil), setName, 1, func(context.Context, *shard.Term) error {
			if !last.IsZero() {
				pauses = append(pauses, int(time.Since(last).Seconds()))
			}
			if len(pauses) == 7 {
				time.Sleep(time.Minute)
			}
			if len(pauses) == 8 {
				stop()
			}
			last = time.Now()
			return errors.New("the disk is full")
		})

		if want := []int{1, 2, 4, 8, 16, 30, 30, 1}; !errors.Is(err, context.Canceled) || !slices.Equal(pauses, want) {
			w.Errorf("Keep = %v, with pauses of %v s; want %v", err, pauses, want)
		}
		if want := `shards=orders shard=0 error="the disk is full"`; !strings.Contains(log.String(), want) {
			w.Errorf("the log lacks %s:\n%s", want, &log)
		}
	})
}

func TestStoppingOwnerCanStillWrite(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		ctx, stop := context.WithCancel(w.Context())
		var token coord.Token
		checkpoint := errors.New("not written")
		_ = shard.Keep(ctx, w.Client.Keeper(nil), setName, 1, func(ctx context.Context, term *shard.Term) error {
			stop()
			time.Sleep(soon)
			token = term.Token()
			_, checkpoint = term.Session().Create(term.Context(), "/offset", nil, coord.Fenced(token))
			return nil
		})

		_, late := w.Client.Set(w.Context(), "/offset", nil, coord.Fenced(token))
		if checkpoint != nil || !errors.Is(late, coord.ErrStaleToken) {
			w.Errorf("the write while stopping: %v; afterwards: %v; want nil and ErrStaleToken", checkpoint, late)
		}
	})
}

func TestQuotaIsAGap(t *testing.T) {
	inFleet(t, 1, 8, func(f *fleet) {
		setQuota := func(nodes int64) {
			clustertest.Must(f.Client.Conn().Do(f.Context(), &op.SetQuota{Path: "/shards/orders", Quota: op.Quota{HardCount: nodes}}))
		}
		clustertest.Must(f.Client.Create(f.Context(), "/shards/orders", nil, coord.Parents()))
		setQuota(10)
		p := f.start("w0")
		time.Sleep(soon)
		setQuota(100)

		f.wantStarts(soon, "a higher quota", 8)
		f.locked(func() {
			if len(p.gaps) != 3 || !errors.Is(p.gaps[1], coord.ErrQuotaExceeded) || p.gaps[2] != nil {
				f.Errorf("gaps = %v, want nil, ErrQuotaExceeded and nil", p.gaps)
			}
		})
	})
}

func TestWorkersRecoverFromDeletedNodes(t *testing.T) {
	for _, path := range []string{"", "/workers", "/workers/w1", "/owners", "/owners/3"} {
		inFleet(t, 1, 8, func(f *fleet) {
			f.startAll(3)
			if err := f.Client.Delete(f.Context(), "/shards/orders"+path, coord.Recursive()); err != nil {
				f.Fatal(err)
			}
			f.rest(2*soon, "the deletion of /shards/orders"+path)
		})
	}
}

func TestChangeOfCount(t *testing.T) {
	inFleet(t, 1, 8, func(f *fleet) {
		set := clustertest.Must(recipe.New(f.Client.Conn(), setName))
		wantError := func(err error, code op.Code, text string) {
			f.Helper()
			if !errors.Is(err, &op.Error{Code: code}) || !strings.Contains(err.Error(), text) {
				f.Fatalf("error = %v, want %s with %q", err, code, text)
			}
		}
		wantError(set.Remove(f.Context()), op.NoNode, "no set")
		f.startAll(1)

		err := shard.Keep(f.Context(), f.Client.Keeper(nil), setName, 16, nil)
		wantError(err, op.BadRequest, "has 8 shards, not 16; to change that, stop all its workers, and run: coord shards rm orders")
		wantError(set.Remove(f.Context()), op.NotEmpty, `1 worker, such as "w0"`)

		f.workers["w0"].stop()
		time.Sleep(stopTime / 2)
		wantError(set.Remove(f.Context()), op.NotEmpty, "still stopping")
		f.drain("w0")
		if err := set.Remove(f.Context()); err != nil {
			f.Fatal(err)
		}

		f.count, f.latest = 16, make([]*run, 16)
		f.startAll(2)
		if got := f.table.Count(); got != 16 {
			f.Errorf("Count() = %d, want 16", got)
		}
	})
}

func TestNodesOfOtherProgramsStay(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		for name, path := range map[string]string{"a": "/shards/a", "b": "/shards/b/owners", "c": "/shards/c/0/x"} {
			clustertest.Must(w.Client.Create(w.Context(), path, []byte("8"), coord.Parents()))
			err := shard.Keep(w.Context(), w.Client.Keeper(nil), name, 8, nil)
			removal := clustertest.Must(recipe.New(w.Client.Conn(), name)).Remove(w.Context())
			if _, gone := w.Client.Get(w.Context(), path); !errors.Is(err, shard.ErrMismatch) || removal == nil || gone != nil {
				w.Errorf("with %s: Keep = %v, Remove = %v, Get = %v; want ErrMismatch, an error and the node", path, err, removal, gone)
			}
		}
	})
}

func TestInvalidArguments(t *testing.T) {
	clustertest.Run(t, 1, func(w *clustertest.World) {
		for _, c := range []struct {
			name   string
			count  int
			option shard.Option
			want   string
		}{
			{"a", 0, shard.Worker("w"), "from 1 to 4096"},
			{"a", 4097, shard.Worker("w"), "from 1 to 4096"},
			{"a/b", 1, shard.Worker("w"), "valid name"},
			{"a", 1, shard.Worker("w/1"), "valid name"},
			{"a", 1, shard.Value(strings.Repeat("v", 513)), "limit 512"},
			{"a", 1, shard.Value("\xff"), "UTF-8"},
		} {
			if err := shard.Keep(w.Context(), w.Client.Keeper(nil), c.name, c.count, nil, c.option); err == nil || !strings.Contains(err.Error(), c.want) {
				w.Errorf("Keep(%q, %d) = %v, want an error with %q", c.name, c.count, err, c.want)
			}
		}
	})
}

// One session must be able to own the largest set, with the longest names.
func TestLargestSet(t *testing.T) {
	testenv.Long(t)
	inFleet(t, 1, recipe.MaxCount, func(f *fleet) {
		first := strings.Repeat("a", 255)
		f.start(first)
		f.wantStarts(soon, "a cold start", recipe.MaxCount)
		f.start("b")
		f.wantStarts(soon, "a join", recipe.MaxCount/2)
		f.kill(first)
		f.wantStarts(afterExpiry, "a kill", recipe.MaxCount/2)
	})
}

func TestSlowShardDelaysNoOtherAtADrain(t *testing.T) {
	inFleet(t, 1, 8, func(f *fleet) {
		f.startAll(2)
		slow := f.runOf(0)
		f.locked(func() { slow.hangsAlone = true })
		slow.stop()

		time.Sleep(soon)
		f.locked(func() {
			if f.starts != 3 {
				f.Errorf("%d shards have moved while one of four still stops, want 3", f.starts)
			}
		})
		f.drain(slow.id)
		f.wantStarts(soon, "the drain", 4)
	})
}

func TestBrokenTermIsInTheHistory(t *testing.T) {
	inFleet(t, 1, 1, func(f *fleet) {
		f.startAll(1)
		token := f.runOf(0).term.Token()
		clustertest.Must(0, lock.Break(f.Context(), f.Client, token.Dir, 0, "ann"))
		f.wantStarts(soon, "a broken term", 1)

		history := clustertest.Must(election.Inspect(f.Context(), f.Client, token.Dir)).History
		if len(history) != 1 || history[0].Token != token.Zxid || history[0].By != "ann" {
			f.Errorf("history = %+v, want the term %d, broken by ann", history, token.Zxid)
		}
	})
}

// A session stays while a function runs under one of its locks, so its end can't free that shard.
func TestDrainOfWorkThatHangsUnderALock(t *testing.T) {
	inFleet(t, 1, 1, func(f *fleet) {
		f.startAll(2)
		r := f.runOf(0)
		f.locked(func() { r.hangsAlone = true })
		go lock.New(r.term.Session(), "inner").Do(f.Context(), func(context.Context, coord.Token) error { <-f.unhang; return nil })
		time.Sleep(time.Second)

		f.drain(r.id)
		f.wantStarts(soon, "the drain", 1)
	})
}
