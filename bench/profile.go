package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"time"
)

const profileTime = 3 * time.Second

// profile saves profiles of coord's leader while load runs, if -profiles is set.
func (b *bench) profile(s *server, name string, load func()) {
	if b.profiles == "" || s.name() != "coord" {
		return
	}
	x, file := s.system.(*service), filepath.Join(b.profiles, regexp.MustCompile(`\W+`).ReplaceAllString(name, "-"))
	done := make(chan error)
	go func() {
		done <- errors.Join(os.MkdirAll(b.profiles, 0o755),
			x.download(fmt.Sprint("profile?seconds=", profileTime.Seconds()), file+".cpu"), x.download("heap?gc=1", file+".heap"))
	}()
	load()
	if err := <-done; err != nil {
		fmt.Fprintln(os.Stderr, "bench: no profile:", err)
	}
}

func (s *service) socket() string { return filepath.Join(s.dir, "admin.sock") }

func (s *service) download(profile, file string) error {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", s.socket())
	}}}
	resp, err := client.Get("http://localhost/debug/pprof/" + profile)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", resp.Status, body)
	}
	return errors.Join(err, os.WriteFile(file, body, 0o644))
}
