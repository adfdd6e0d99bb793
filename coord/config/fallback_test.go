package config_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/config"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/coord/internal/clustertest"
	"github.com/coord-kv/coord/op"
)

// saving binds shop with a file, and returns what OnError gets.
func saving(t *testing.T, c config.Source, file string) (*config.Value[shop], chan error) {
	t.Helper()
	reports := make(chan error, 100)
	return bind[shop](t, c, "shop", config.Fallback(file), config.OnError(func(err error) { reports <- err })), reports
}

// TestFallback: in an outage, a Value starts with the last valid version and says so. Then it follows the cluster again.
func TestFallback(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		c, file := cluster.Client(t), filepath.Join(t.TempDir(), "new", "shop")
		set(t, c, "limit=1")
		v, _ := saving(t, c, file)
		second := set(t, c, "limit=2", "motd=<ü> \u2028")
		synctest.Wait()
		set(t, c, "limit=-3")
		synctest.Wait()
		want := v.Get()
		v.Close()
		if info, err := os.Stat(file); err != nil || (info.Mode().Perm() != 0o600 && runtime.GOOS != "windows") || v.FromFile() {
			t.Fatal(info, err, v.FromFile())
		}

		v, reports := saving(t, c, file)
		if _, invalid := errors.AsType[*config.InvalidError](v.Err()); !invalid || v.Get() != want || !errors.Is(<-reports, config.ErrFallback) {
			t.Errorf("with an invalid version: %v, %v", v.Get(), v.Err())
		}
		v.Close()

		set(t, c, "limit=4")
		cluster.Kill(0)
		down := time.Now()
		v, reports = saving(t, c, file)
		defer v.Close()
		if v.Get() != want || v.Version() != second || !v.FromFile() || v.Err() != nil || v.AsOf().After(down) {
			t.Errorf("in the outage: %v, %+v, %v, %v", v.Get(), v.Version(), v.Err(), v.AsOf())
		}
		if err := <-reports; !errors.Is(err, config.ErrFallback) || !strings.Contains(err.Error(), "version 2") {
			t.Errorf("the report is %v", err)
		}
		changed := make(chan shop, 1)
		v.OnChange(func(_, now shop) { changed <- now })
		cluster.Restart(0)
		if now := <-changed; now.Limit != 4 || v.FromFile() || !v.AsOf().After(down) {
			t.Errorf("after the outage: %v, %v, %v", now, v.FromFile(), v.AsOf())
		}
	})
}

// TestFallbackAndEmptyCluster: a cluster that has lost the configuration changes neither the value nor the file.
func TestFallbackAndEmptyCluster(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		c, file := cluster.Client(t), filepath.Join(t.TempDir(), "flag")
		binary := []byte{0xff, 0, 'a'}
		clustertest.Must(c.Create(t.Context(), "/flag", binary))
		opts := []config.Option{config.Fallback(file), config.Default([]byte("default"))}
		bind[[]byte](t, c, "/flag", opts...).Close()
		saved := clustertest.Must(os.ReadFile(file))
		clustertest.Must(0, c.Delete(t.Context(), "/flag"))
		cluster.Kill(0)
		v := bind[[]byte](t, c, "/flag", opts...)
		defer v.Close()
		cluster.Restart(0)
		time.Sleep(time.Minute) // virtual
		if !bytes.Equal(v.Get(), binary) || !errors.Is(v.Err(), config.ErrDeleted) || !bytes.Equal(clustertest.Must(os.ReadFile(file)), saved) {
			t.Error(v.Get(), v.Err())
		}

		again := bind[[]byte](t, c, "/flag", opts...) // a start at the empty cluster
		defer again.Close()
		time.Sleep(time.Minute)
		if !bytes.Equal(again.Get(), binary) || !again.FromFile() || !errors.Is(again.Err(), config.ErrDeleted) {
			t.Error(again.Get(), again.Err())
		}
		refuse := config.Validate(func(b []byte) error { return map[bool]error{true: errors.New("no")}[b[0] == 0xff] })
		bind[[]byte](t, c, "/flag", append(opts, refuse)...).Close()
		if !bytes.Equal(clustertest.Must(os.ReadFile(file)), saved) {
			t.Error("a start at the empty cluster has changed the file")
		}
		clustertest.Must(c.Create(t.Context(), "/flag", []byte("new")))
		synctest.Wait()
		if string(again.Get()) != "new" || again.Err() != nil {
			t.Error(again.Get(), again.Err())
		}
	})
}

// TestFallbackRefused: a file that can't be trusted isn't used, and the error says why.
func TestFallbackRefused(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		c, file := cluster.Client(t), filepath.Join(t.TempDir(), "shop")
		set(t, c, "limit=17")
		v, _ := saving(t, c, file)
		v.Close()
		good := string(clustertest.Must(os.ReadFile(file)))

		ann := cluster.Client(t, coord.WithBasicAuth("ann", "pw"))
		own := []op.ACL{{Perms: op.AllPerm, Scheme: "auth"}}
		clustertest.Must(ann.Conn().Do(t.Context(), &op.SetACL{Path: "/config/shop", ACL: own, Version: op.AnyVersion}))
		if _, err := config.Bind[shop](t.Context(), c, "shop", config.Fallback(file)); !errors.Is(err, coord.ErrDenied) {
			t.Errorf("without the right: %v", err)
		}

		cluster.Kill(0)
		refused := func(want, name string, opts ...config.Option) {
			t.Helper()
			_, err := config.Bind[shop](t.Context(), c, name, append(opts, config.Fallback(file), config.Timeout(time.Second))...)
			if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), want) {
				t.Errorf("want %q: %v", want, err)
			}
		}
		refused("has the configuration of shop", "kiosk")
		refused("is invalid: too much", "shop", config.Validate(func(shop) error { return errors.New("too much") }))
		if runtime.GOOS != "windows" {
			clustertest.Must(0, os.Chmod(file, 0o666))
			refused("every user may change", "shop")
		}
		for content, want := range map[string]string{
			"": "is damaged", good[:len(good)/2]: "is damaged", strings.Replace(good, `"17"`, `"18"`, 1): "is damaged",
			"limit: 3\n": "isn't a saved configuration",
		} {
			clustertest.Must(0, os.WriteFile(file, []byte(content), 0o600))
			refused(want, "shop")
		}
		clustertest.Must(0, os.Remove(file))
		refused("doesn't exist", "shop")
	})
}

// TestFallbackNotWritten: another file with that name stays. The Value says so once, and writes its file when it can.
func TestFallbackNotWritten(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, cluster *coordtest.Cluster) {
		c, file := cluster.Client(t), filepath.Join(t.TempDir(), "shop.yaml")
		clustertest.Must(0, os.WriteFile(file, []byte("limit: 3\n"), 0o600))
		set(t, c, "limit=1")
		v, reports := saving(t, c, file)
		defer v.Close()
		time.Sleep(time.Minute) // virtual
		if text := clustertest.Must(os.ReadFile(file)); string(text) != "limit: 3\n" || len(reports) != 1 || v.Err() != nil {
			t.Errorf("%q, %d reports, %v", text, len(reports), v.Err())
		}
		clustertest.Must(0, os.Remove(file))
		time.Sleep(time.Minute) // virtual
		if left, _ := os.ReadDir(filepath.Dir(file)); len(left) != 1 || left[0].Name() != "shop.yaml" {
			t.Errorf("the directory has %v", left)
		}
	})
}
