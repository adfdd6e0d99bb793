package audit

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"github.com/coord-kv/coord/internal/health/condition"
)

// File is a file of records that tools such as logrotate may move away. Records follow a moved file until the next Open. If the file
// is deleted, the next record creates it again. It is safe for concurrent use.
type File struct {
	Path       string
	Fallback   io.Writer // gets the records that can't be written to the file
	Conditions *condition.List

	mu   sync.Mutex
	file *os.File
}

// Open opens or creates the file at Path. If that fails, a file that was open before stays in use.
func (f *File) Open() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.open()
}

func (f *File) open() error {
	file, err := os.OpenFile(f.Path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("couldn't open the audit log: %w", err)
	}
	if f.file != nil {
		f.file.Close()
	}
	f.file = file
	f.Conditions.Clear(condition.AuditLog, "")
	return nil
}

// Write appends one record.
func (f *File) Write(record []byte) (n int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if isDeleted(f.file) {
		_ = os.MkdirAll(filepath.Dir(f.Path), 0o700) // open reports the error
		err = f.open()
	}
	if err == nil {
		n, err = f.file.Write(record)
	}
	f.Conditions.Set(condition.AuditLog, "", err)
	if err != nil {
		return f.Fallback.Write(record)
	}
	return n, nil
}

// Close closes the file.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.file.Close()
}
