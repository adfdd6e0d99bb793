package main

import (
	"flag"
	"net"
	"os"
	"path/filepath"
	"time"
)

// syncRate returns how many writes of 512 bytes, each with its own sync, the disk can do in a second.
func syncRate(dir string, took time.Duration) (float64, error) {
	f, err := os.Create(filepath.Join(dir, "sync"))
	if err != nil {
		return 0, err
	}
	defer f.Close()
	block := make([]byte, 512)
	n := 0
	start := time.Now()
	for time.Since(start) < took {
		if _, err := f.Write(block); err != nil {
			return 0, err
		}
		if err := f.Sync(); err != nil {
			return 0, err
		}
		n++
	}
	return float64(n) / time.Since(start).Seconds(), nil
}

// child runs echo or the empty net/http handler in its own process, so that its CPU time can be measured.
func child(what, addr string) error {
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	if what == "echo" {
		return serveEcho(ln, flag.Args())
	}
	return serveNull(ln)
}
