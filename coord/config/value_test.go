package config_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/config"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/testenv"
)

// inBubble runs a test on virtual time. All goroutines must have ended at its end.
func inBubble(t *testing.T, members int, f func(*testing.T, *coordtest.Cluster)) {
	synctest.Test(t, func(t *testing.T) { f(t, clustertest.Start(t, members)) })
}

type shop struct {
	Limit int    `config:"limit,required"`
	Motd  string `config:"motd"`
}

func (s *shop) Validate() error {
	if s.Limit < 0 {
		return errors.New("limit is below 0")
	}
	return nil
}

func set(t *testing.T, c config.Source, values ...string) config.Version {
	t.Helper()
	m := map[string]string{}
	for _, v := range values {
		key, value, _ := strings.Cut(v, "=")
		m[key] = value
	}
	v, err := config.Set(t.Context(), c, "shop", m, config.Author("ann"))
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func bind[T any](t *testing.T, c config.Source, name string, opts ...config.Option) *config.Value[T] {
	t.Helper()
	v, err := config.Bind[T](t.Context(), c, name, opts...)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// await waits until done returns true.
func await[T any](t *testing.T, v *config.Value[T], want func() bool) {
	t.Helper()
	for end := time.Now().Add(10 * time.Minute); !want(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("it is %+v, version %d: %v", v.Get(), v.Version().Number, v.Err())
		}
	}
}

func TestBind(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		c := cluster.Client(t)
		set(t, c, "limit=20")
		var said []string
		v := bind[shop](t, c, "shop", config.Default(shop{Motd: "hello"}),
			config.OnError(func(err error) { said = append(said, err.Error()) }))
		stop := v.OnChange(func(old, now shop) { said = append(said, fmt.Sprint(old, now, v.Get() == now)) })
		if v.Get() != (shop{20, "hello"}) || v.Version().Number != 1 || v.Version().Author != "ann" || v.Err() != nil {
			t.Errorf("%+v %+v %v", v.Get(), v.Version(), v.Err())
		}
		set(t, c, "limit=30", "motd=open")
		await(t, v, func() bool { return v.Get() == shop{30, "open"} })
		for i, wrong := range []string{"limit=many", "limit=-1", "limt=5"} { // all are invalid, for different reasons
			set(t, c, wrong, "motd=closed")
			await(t, v, func() bool { return v.Err() != nil })
			if v.Get() != (shop{30, "open"}) || v.Version().Number != int64(2+2*i) {
				t.Errorf("the invalid version %s is used: %+v, version %d", wrong, v.Get(), v.Version().Number)
			}
			if _, err := config.Rollback(t.Context(), c, "shop", 2); err != nil {
				t.Fatal(err)
			}
			await(t, v, func() bool { return v.Err() == nil })
		}
		if v.Get() != (shop{30, "open"}) || v.Version().Number != 8 || v.Version().RolledBackTo != 2 {
			t.Errorf("%+v %+v", v.Get(), v.Version())
		}
		if err := c.Delete(t.Context(), "/config/shop", coord.Recursive()); err != nil {
			t.Fatal(err)
		}
		await(t, v, func() bool { return errors.Is(v.Err(), config.ErrDeleted) })
		stop()
		set(t, c, "limit=1")
		await(t, v, func() bool { return v.Get() == shop{1, "hello"} })
		v.Close()
		v.Close()
		if err := context.Cause(v.Context()); err != coord.ErrClosed || v.Get().Limit != 1 {
			t.Error(err, v.Get())
		}
		want := []string{
			"{20 hello} {30 open} true",
			`config: version 3 of shop is invalid: the value of "limit" isn't an integer of 64 bits`,
			"config: version 5 of shop is invalid: limit is below 0",
			`config: version 7 of shop is invalid: there is no field for the key "limt"; to accept the keys of a newer program, use config.IgnoreUnknown`,
			"config: shop: the configuration was deleted; the last version stays in use",
		}
		if strings.Join(said, "\n") != strings.Join(want, "\n") {
			t.Errorf("OnChange and OnError were called with\n%s", strings.Join(said, "\n"))
		}
	})
}

// TestBindPath: the data of a node can be bound to every type that a field can have.
func TestBindPath(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		c := cluster.Client(t)
		type point struct{ X, Y int }
		none := bind[int](t, c, "/none", config.Default(7))
		if none.Get() != 7 {
			t.Error(none.Get())
		}
		if _, err := config.Bind[int](t.Context(), c, "/none"); err == nil {
			t.Error("bound a missing node without a default")
		}
		set(t, c, "limit=20", `point={"X":1}`)
		limit, p := bind[int](t, c, "/config/shop/limit"), bind[point](t, c, "/config/shop/point")
		loose := bind[point](t, c, "/config/shop/point", config.IgnoreUnknown())
		raw := bind[[]byte](t, c, "/config/shop/point")
		if limit.Get() != 20 || p.Get() != (point{1, 0}) || string(raw.Get()) != `{"X":1}` {
			t.Error(limit.Get(), p.Get(), raw.Get())
		}
		set(t, c, "limit=30", `point={"X":2,"Z":3}`)
		await(t, limit, func() bool { return limit.Get() == 30 })
		await(t, loose, func() bool { return loose.Get() == point{2, 0} })
		await(t, p, func() bool { return p.Err() != nil })
		if p.Get() != (point{1, 0}) || !strings.Contains(p.Err().Error(), `the data isn't a valid config_test.point: there is no field for the key "Z"`) {
			t.Error(p.Get(), p.Err())
		}
		if _, err := c.Create(t.Context(), "/none", []byte("8")); err != nil {
			t.Fatal(err)
		}
		await(t, none, func() bool { return none.Get() == 8 })
		if err := c.Delete(t.Context(), "/none"); err != nil {
			t.Fatal(err)
		}
		await(t, none, func() bool { return errors.Is(none.Err(), config.ErrDeleted) })
		if none.Get() != 8 {
			t.Error(none.Get())
		}
	})
}

// TestBindRefuses: Bind returns an error for an invalid name, type, option or configuration.
func TestBindRefuses(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		c := cluster.Client(t)
		refuses := func(what string, err error) {
			t.Helper()
			if err == nil || !strings.Contains(err.Error(), what) {
				t.Errorf("%q: %v", what, err)
			}
		}
		_, err := config.Bind[shop](t.Context(), c, "shop")
		refuses(`the key "limit" is missing`, err)
		if _, ok := errors.AsType[*config.InvalidError](err); !ok {
			t.Errorf("%T", err)
		}
		for _, name := range []string{"", ".shop", "a/b", "/", "/a/", "/a//b", strings.Repeat("x", 256), "a\x00b"} {
			if _, err = config.Bind[shop](t.Context(), c, name); err == nil && name != "/" {
				t.Errorf("the name %.20q is accepted", name)
			}
		}
		_, err = config.Bind[int](t.Context(), c, "shop")
		refuses("can't bind an application to the type int", err)
		_, err = config.Bind[chan int](t.Context(), c, "/x")
		refuses("the type chan int isn't supported", err)
		_, err = config.Bind[shop](t.Context(), c, "shop", config.Default(5))
		refuses("the Default has the type int", err)
		_, err = config.Bind[shop](t.Context(), c, "shop", config.Validate(func(int) error { return nil }))
		refuses("Validate has the type func(int) error", err)
		_, err = config.Bind[shop](t.Context(), c, "shop", config.CheckEvery(-1))
		refuses("more than 0", err)
		set(t, c, "limit=20")
		_, err = config.Bind[shop](t.Context(), c, "shop", config.Validate(func(s shop) error { return fmt.Errorf("no %d", s.Limit) }))
		refuses("version 1 of shop is invalid: no 20", err)
		cluster.Kill(0)
		_, err = config.Bind[shop](t.Context(), c, "shop", config.Timeout(time.Second))
		refuses("couldn't read shop: ", err)
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		cluster.Restart(0)
	})
}

// TestOutlives: while no member runs, a Value keeps its last version, and AsOf stays at the time of the loss.
// Afterwards, the Value reaches the newest version.
func TestOutlives(t *testing.T) {
	inBubble(t, 3, func(t *testing.T, cluster *coordtest.Cluster) {
		c, other := cluster.Client(t), cluster.Client(t)
		set(t, c, "limit=20")
		told := make(chan error, 100)
		v := bind[shop](t, c, "shop", config.OnError(func(err error) { told <- err }))
		start := time.Now()
		await(t, v, func() bool { return v.AsOf().After(start.Add(time.Minute)) })
		if now := time.Now(); now.Sub(start) > 72*time.Second {
			t.Errorf("AsOf reached %s only after %s", v.AsOf().Sub(start), now.Sub(start))
		}
		for i := range 3 {
			cluster.Kill(i)
		}
		lost := time.Now()
		time.Sleep(10 * time.Minute)
		if v.Get().Limit != 20 || v.Err() != nil || v.AsOf().After(lost) {
			t.Errorf("%+v %v, as of %s after the loss", v.Get(), v.Err(), v.AsOf().Sub(lost))
		}
		if len(told) != 1 || errors.Unwrap(<-told) != config.ErrUnconfirmed { //nolint:errorlint // programs may unwrap only once
			t.Error("OnError didn't get ErrUnconfirmed once")
		}
		for i := range 3 {
			cluster.Restart(i)
		}
		set(t, other, "limit=30")
		await(t, v, func() bool { return v.Get().Limit == 30 })
		await(t, v, func() bool { return v.AsOf().After(lost) })
	})
}

// TestEnds: a Value stops following changes when its context, client or session ends, says so, and keeps its last version.
func TestEnds(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		set(t, cluster.Client(t), "limit=20")
		ctx, cancel := context.WithCancelCause(t.Context())
		done := errors.New("done")
		told := make(chan error, 1)
		tell := config.OnError(func(err error) { told <- err })
		a, err := config.Bind[shop](ctx, cluster.Client(t), "shop", tell)
		if err != nil {
			t.Fatal(err)
		}
		cancel(done)
		<-a.Context().Done()
		if context.Cause(a.Context()) != done || a.Get().Limit != 20 || !errors.Is(a.Err(), done) || !errors.Is(<-told, done) {
			t.Error(context.Cause(a.Context()), a.Get())
		}
		c := cluster.Client(t)
		b := bind[shop](t, c, "shop")
		c.Close()
		<-b.Context().Done()
		if context.Cause(b.Context()) != coord.ErrClosed || b.Get().Limit != 20 || !errors.Is(b.Err(), coord.ErrClosed) {
			t.Error(context.Cause(b.Context()), b.Get(), b.Err())
		}
		s, err := cluster.Client(t).Session(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		d := bind[shop](t, s, "shop", tell)
		cluster.ExpireSession(s.ID())
		<-d.Context().Done()
		if !errors.Is(context.Cause(d.Context()), coord.ErrSessionExpired) || !errors.Is(<-told, coord.ErrSessionExpired) || d.Get().Limit != 20 {
			t.Error(context.Cause(d.Context()), d.Get())
		}
	})
}

// TestDenied: if the configuration can't be read any more, the last version stays in use, and OnError is called once.
func TestDenied(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		c := cluster.Client(t)
		admin := cluster.Client(t, coord.WithBasicAuth("ann", "pw"))
		set(t, c, "limit=20")
		told := 0
		v := bind[shop](t, c, "shop", config.OnError(func(error) { told++ }))
		allow := func(acl []op.ACL) {
			t.Helper()
			if _, err := admin.Conn().Do(t.Context(), &op.SetACL{Path: "/config/shop", ACL: acl, Version: op.AnyVersion}); err != nil {
				t.Fatal(err)
			}
		}
		allow([]op.ACL{{Perms: op.AllPerm, Scheme: "auth"}})
		await(t, v, func() bool { return errors.Is(v.Err(), coord.ErrDenied) })
		time.Sleep(time.Minute)
		if v.Get().Limit != 20 || told != 1 {
			t.Errorf("Get() = %+v after %d calls of OnError; want the limit 20, and one call", v.Get(), told)
		}
		allow(op.OpenACL)
		set(t, c, "limit=30")
		await(t, v, func() bool { return v.Get().Limit == 30 && v.Err() == nil })
	})
}

// TestHiddenValue: a client that can't read all values makes no version, because a rollback to it would delete the others.
func TestHiddenValue(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		ann := cluster.Client(t, coord.WithBasicAuth("ann", "pw"))
		set(t, ann, "limit=20", "key=secret")
		allow := func(path string, acl []op.ACL) {
			clustertest.Must(ann.Conn().Do(t.Context(), &op.SetACL{Path: path, ACL: acl, Version: op.AnyVersion}))
		}
		// A key can only become hidden if its configuration gets more readers.
		onlyAnn := []op.ACL{{Perms: op.AllPerm, Scheme: "auth"}}
		allow("/config/shop", onlyAnn)
		allow("/config/shop/key", onlyAnn)
		allow("/config/shop", op.OpenACL)
		if _, err := config.Set(t.Context(), cluster.Client(t), "shop", map[string]string{"limit": "50"}); !errors.Is(err, coord.ErrDenied) {
			t.Error(err)
		}
		if v := set(t, ann, "limit=30"); v.Number != 2 {
			t.Error(v)
		}
	})
}

// TestFaults: while members fail, a Value shows only complete versions, never an older one after a newer one, and the
// newest one in the end.
func TestFaults(t *testing.T) {
	testenv.Long(t)
	for seed := range clustertest.Seeds(t, 4) {
		inBubble(t, 3, func(t *testing.T, cluster *coordtest.Cluster) { playFaults(t, cluster, rand.New(rand.NewPCG(seed, 0))) })
	}
}

type numbered struct {
	N     int `config:"n"`
	Twice int `config:"twice"` // twice the value of n, so that half a change would be visible
}

func playFaults(t *testing.T, cluster *coordtest.Cluster, r *rand.Rand) {
	writer := cluster.Client(t)
	write := func(n int) {
		s, err := writer.Session(t.Context(), coord.TTL(time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close(t.Context())
		values := map[string]string{"n": strconv.Itoa(n), "twice": strconv.Itoa(2 * n)}
		if _, err := config.Set(t.Context(), s, "shop", values); err != nil {
			t.Fatal(err)
		}
	}
	write(0)
	var all []*config.Value[numbered]
	for range 3 {
		v := bind[numbered](t, cluster.Client(t), "shop")
		v.OnChange(func(old, now numbered) {
			if now.N <= old.N || now.Twice != 2*now.N || v.Get() != now {
				t.Errorf("%+v after %+v", now, old)
			}
		})
		all = append(all, v)
	}
	const changes = 40
	for n := 1; n <= changes; n++ {
		switch i := r.IntN(3); r.IntN(6) {
		case 0:
			cluster.Kill(i)
			write(n)
			time.Sleep(time.Duration(r.IntN(15)) * time.Second)
			cluster.Restart(i)
		case 1:
			cluster.Partition(i)
			write(n)
			time.Sleep(time.Duration(r.IntN(15)) * time.Second)
			cluster.Heal()
		case 2:
			cluster.Pause(i)
			write(n)
			time.Sleep(time.Duration(r.IntN(15)) * time.Second)
			cluster.Resume(i)
		default:
			write(n)
		}
	}
	for _, v := range all {
		await(t, v, func() bool { return v.Get().N == changes })
		if v.Err() != nil || v.Version().Number != changes+1 {
			t.Error(v.Err(), v.Version())
		}
	}
}

// TestConcurrently uses all functions from many goroutines, for the race detector.
func TestConcurrently(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		c := cluster.Client(t)
		set(t, c, "limit=0")
		v := bind[shop](t, c, "shop", config.CheckEvery(time.Millisecond))
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				last := int64(0)
				for range 10 {
					stop := v.OnChange(func(_, _ shop) {})
					_, err := config.Update(t.Context(), c, "shop", func(values map[string]string) error {
						n, err := strconv.Atoi(values["limit"])
						values["limit"] = strconv.Itoa(n + 1)
						return err
					})
					if err != nil {
						t.Error(err)
					}
					if n := v.Version().Number; n < last {
						t.Errorf("version %d after %d", n, last)
					} else {
						last = n
					}
					_ = v.Get()
					_ = v.Err()
					_ = v.AsOf()
					stop()
				}
			})
		}
		all.Wait()
		await(t, v, func() bool { return v.Get().Limit == 80 })
	})
}

// workers is invalid without Count, by a panic, and if Count is 0.
type workers struct{ Count *int }

func (w *workers) Validate() error {
	if *w.Count == 0 {
		return errors.New("no workers")
	}
	return nil
}

// TestBindPointer: Validate is also called for a pointer type, and its panic makes the version invalid.
func TestBindPointer(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		c := cluster.Client(t)
		if _, err := c.Create(t.Context(), "/workers", []byte(`{"Count":8}`)); err != nil {
			t.Fatal(err)
		}
		v := bind[*workers](t, c, "/workers")
		for _, data := range []string{`{"Count":0}`, `{}`} {
			if _, err := c.Set(t.Context(), "/workers", []byte(data)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute) // virtual
			if got := v.Get().Count; got == nil || *got != 8 || v.Err() == nil {
				t.Errorf("after %s, the value is %+v, and the error %v; want the first value and an error", data, v.Get(), v.Err())
			}
		}
	})
}
