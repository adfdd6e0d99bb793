//go:build linux

package main

import (
	"bytes"
	"os"
	"sync"
)

// logPipe is the standard error of a machine's members. It copies what they write to a file, like a log collector.
type logPipe struct {
	in      *os.File
	reading sync.Mutex // is held while the collector hangs
	copier  sync.WaitGroup
}

func newLogPipe(name string) (*logPipe, error) {
	file, err := os.Create(name)
	if err != nil {
		return nil, err
	}
	from, in, err := os.Pipe()
	if err != nil {
		file.Close()
		return nil, err
	}
	p := &logPipe{in: in}
	p.copier.Go(func() {
		defer file.Close()
		defer from.Close()
		for buffer := make([]byte, 4<<10); ; {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			p.reading.Lock()
			file.Write(bytes.ReplaceAll(buffer[:n], []byte{0}, nil))
			p.reading.Unlock()
		}
	})
	return p, nil
}

// block stops reading, and fills the pipe with zeros, which never reach the file. Each write then blocks until release is called.
func (p *logPipe) block() (release func()) {
	p.reading.Lock()
	var filler sync.WaitGroup
	filler.Go(func() { p.in.Write(make([]byte, 2<<20)) }) // more than a pipe takes, whatever the size of a page
	return func() {
		p.reading.Unlock()
		filler.Wait()
	}
}

// close returns when the file is complete. The members must have ended.
func (p *logPipe) close() {
	p.in.Close()
	p.copier.Wait()
}
