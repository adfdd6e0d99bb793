package workload

import (
	"bufio"
	"compress/gzip"
	"encoding/gob"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// Record is what was observed in a round. It has nothing that was concluded, so that it can be judged again.
type Record struct {
	Number  int
	Seed    uint64        // of the run
	Began   time.Duration // since the start of the run; all other times are since the start of the round
	Setup   string
	Skipped []string
	More    bool // the run had more rounds to play

	History   check.History // complete fills in what follows from the log
	Protocols []Protocol    // by the id of a client
	Backups   [][]byte      // the final state of each member in History.Finals
	Faults    []Injection
	Longest   map[string]time.Duration // measured times, by their kind
	Kept      int                      // number of faults through which a holder has kept its lock
	Left      int                      // number of waiters that have given up, and left the wait queue
	Resumed   int                      // number of times that a client of WebSocket has resumed its session
	Broken    string                   // the violation that has ended the round, if any
}

// Injection is a fault that has happened.
type Injection struct {
	Name, Victims           string
	From, Healed, Recovered time.Duration // Recovered is 0 if the cluster never has
	Doubt                   string        // why the fault was repeated, if it was
}

const historyFile = "history.gob.gz"

func init() {
	for _, o := range []op.Op{&op.Create{}, &op.Set{}, &op.Delete{}, &op.Txn{}, &op.Holder{}, &op.Get{}, &op.Children{}, &op.Subtree{}} {
		gob.Register(o)
	}
}

// Save writes the record. Gob makes empty data null, so clients never write empty data.
func (r *Record) Save(dir string) error {
	name := filepath.Join(dir, historyFile)
	f, err := os.Create(name + ".partial")
	if err != nil {
		return err
	}
	z, _ := gzip.NewWriterLevel(f, gzip.BestSpeed)
	if err := errors.Join(gob.NewEncoder(z).Encode(r), z.Close(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), name)
}

// Load reads the record that Save has written.
func Load(dir string) (*Record, error) {
	f, err := os.Open(filepath.Join(dir, historyFile))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	z, err := gzip.NewReader(bufio.NewReader(f))
	if err != nil {
		return nil, err
	}
	r := new(Record)
	return r, gob.NewDecoder(z).Decode(r)
}
