package cli

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/frontend"
	"github.com/coord-kv/coord/test/testenv"
)

// unpackReport returns the files of an archive of coord debug, with decompressed profiles.
func unpackReport(t *testing.T, archive string) map[string]string {
	decompress := func(r io.Reader) io.Reader {
		plain, err := gzip.NewReader(r)
		if err != nil {
			t.Fatal(err)
		}
		return plain
	}
	files, r := map[string]string{}, tar.NewReader(decompress(strings.NewReader(archive)))
	for {
		h, err := r.Next()
		if err == io.EOF {
			return files
		} else if err != nil {
			t.Fatal(err)
		}
		content := io.Reader(r)
		if strings.HasSuffix(h.Name, ".pprof") {
			content = decompress(r)
		}
		text, err := io.ReadAll(content)
		if err != nil {
			t.Fatal(err)
		}
		files[strings.TrimPrefix(h.Name, "coord-debug/")] = string(text)
	}
}

// TestDebug: the archive of a member that coord serve runs is complete, and has no secrets and no values.
func TestDebug(t *testing.T) {
	testenv.Long(t)
	t.Chdir(t.TempDir())
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address, super := ln.Addr().String(), frontend.Digest("root", "s3cret-password")
	ln.Close()
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	t.Setenv("COORD_PASSWORD", "s3cret-password")
	wg.Go(func() {
		defer stop()
		r := execute(ctx, "", "serve", "--data-dir", "data", "--listen", address, "--super", super, "--log-level", "debug", "--audit", "writes",
			"--segment-size", "1MiB")
		if r.code != 0 {
			t.Error(r.err)
		}
	})
	run := func(code int, args ...string) string {
		r := execute(ctx, "", append(args, "-e", address, "--user", "root")...)
		if r.code != code {
			t.Fatalf("%q: exit code %d\n%s%s", args, r.code, r.out, r.err)
		}
		return strings.TrimSpace(r.out)
	}
	run(0, "status", "--wait", "healthy")
	run(0, "set", "/db", "s3cret-value")
	token := run(0, "accounts", "add", "shop", "--ttl", "1h")
	name := run(0, "debug", "--cpu", "1s")
	run(command.ExitOther, "debug", name) // must not replace it
	run(command.ExitUsage, "debug", "--cpu", "2m")

	archive, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	files, dir := unpackReport(t, string(archive)), strings.ReplaceAll(address, ":", "_")+"/"
	for name, want := range map[string]string{
		"status.json": "healthy", "doctor.json": "no member writes backups", "client.txt": "coord", dir + "version.json": "revision",
		dir + "status.json": "digest", dir + "config.json": `"super"`, dir + "vitals.json": "syncs", dir + "metrics.txt": "coord_ready 1",
		dir + "log.txt": "msg=starting", dir + "goroutines.txt": "(*Member).Run", dir + "heap.pprof": "inuse_space", dir + "cpu.pprof": "cpu",
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s lacks %q; missing: %s", name, want, files["missing.txt"])
		}
	}
	for name, text := range files {
		for _, secret := range []string{"s3cret", token, strings.TrimPrefix(super, "root:")} {
			if strings.Contains(text, secret) {
				t.Errorf("%s contains %q", name, secret)
			}
		}
	}
}

// TestDebugWithoutQuorum: the archive has what the remaining members know. Without any, no file is left.
func TestDebugWithoutQuorum(t *testing.T) {
	runDrill(t, 3, nil, func(d *drill) {
		d.nodes[1].halt()
		d.nodes[2].halt()
		files := unpackReport(d.T, d.must("coord debug - --cpu 0s"))
		d.shows(result{out: files["status.json"] + files["n1_7070/log.txt"] + files["missing.txt"]}, "no_quorum\ncluster created\nn2_7070/log.txt")
		d.nodes[0].halt()
		d.shows(d.shell("coord debug report.tar.gz"), "no endpoint answers")
		if _, err := os.Stat("report.tar.gz"); err == nil {
			d.Error("an empty archive is left")
		}
	})
}
