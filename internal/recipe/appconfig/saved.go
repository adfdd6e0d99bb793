package appconfig

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/coord-kv/coord/internal/base/atomicfile"
	"github.com/coord-kv/coord/op"
)

// Saved is a configuration in a local file, from which a program can start without the cluster.
type Saved struct {
	Name string // the application, or the path of a node
	Version
	Values   map[string]string // for a node, the only key is ""
	Time     time.Time         // when the file was written
	Services json.RawMessage   // the instances that templates have listed; may be nil
}

// Empty reports whether there was no configuration. A version whose keys were all deleted is one.
func (s Saved) Empty() bool { return s.Number == 0 && len(s.Values) == 0 }

// savedFile is the content of the file: one line of JSON, which begins with savedPrefix.
type savedFile struct {
	Format int             `json:"coord_fallback"`
	Sum    string          `json:"sha256"` // of Config
	Config json.RawMessage `json:"config"`
}

type savedConfig struct {
	Name     string            `json:"name"`
	Time     time.Time         `json:"saved"`
	Record   record            `json:"record"`
	At       int64             `json:"time"`
	Written  uint64            `json:"zxid"`
	Values   map[string]string `json:"values,omitempty"`
	Data     *[]byte           `json:"data,omitempty"` // of a node, which needn't be text
	Services json.RawMessage   `json:"services,omitempty"`
}

const (
	savedPrefix = `{"coord_fallback":`
	savedFormat = 1
	maxSaved    = 64 << 20
)

// errForeign marks a file that Save must not replace, because a wrong name may have led to it.
var errForeign = errors.New("remove it, or use another file")

// Save replaces a file in one step, and creates its directory if that is missing. Only the owner can read the file. Save
// doesn't replace a file that has something else than this configuration. If s is empty, a saved configuration stays: the cluster may
// have lost it, and the file is the last copy then.
func (s Saved) Save(file string) error {
	switch old, err := LoadSaved(file, s.Name); {
	case errors.Is(err, errForeign):
		return err
	case s.Empty() && err == nil && !old.Empty():
		return nil
	}
	v := s.Version
	c := savedConfig{
		Name: s.Name, Time: s.Time, Record: record{v.Number, v.Author, v.Comment, v.Set, v.Deleted, v.RolledBack, 0},
		At: int64(v.At), Written: uint64(v.Written), Values: s.Values, Services: s.Services,
	}
	if data, ok := s.Values[""]; ok {
		c.Values, c.Data = nil, new([]byte(data))
	}
	config := marshal(c)
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return fmt.Errorf("couldn't write %s: %w", file, err)
	}
	err := atomicfile.WriteBytes(file, 0o600, append(marshal(savedFile{savedFormat, checksum(config), config}), '\n'))
	if err != nil {
		return fmt.Errorf("couldn't write %s: %w", file, cmp.Or(errors.Unwrap(err), err))
	}
	return nil
}

func checksum(b []byte) string { return fmt.Sprintf("%x", sha256.Sum256(b)) }

// LoadSaved reads the file that Save has written for a name. Its errors contain no values.
func LoadSaved(file, name string) (Saved, error) {
	info, err := os.Stat(file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return Saved{}, fmt.Errorf("%s doesn't exist", file)
	case err != nil:
		return Saved{}, err
	case !info.Mode().IsRegular() || info.Size() > maxSaved:
		return Saved{}, fmt.Errorf("%s isn't a saved configuration; %w", file, errForeign)
	}
	content, err := os.ReadFile(file)
	if err != nil {
		return Saved{}, fmt.Errorf("%w; %w", err, errForeign)
	}
	var f savedFile
	var c savedConfig
	switch n := min(len(content), len(savedPrefix)); {
	case !bytes.Equal(content[:n], []byte(savedPrefix[:n])):
		return Saved{}, fmt.Errorf("%s isn't a saved configuration; %w", file, errForeign)
	case json.Unmarshal(content, &f) != nil || f.Format != savedFormat || f.Sum != checksum(f.Config) || json.Unmarshal(f.Config, &c) != nil:
		return Saved{}, fmt.Errorf("%s is damaged or was edited", file)
	case c.Name != name:
		return Saved{}, fmt.Errorf("%s has the configuration of %s; %w", file, c.Name, errForeign)
	case info.Mode()&0o002 != 0 && runtime.GOOS != "windows": // the group may write: Kubernetes sets that on volumes
		return Saved{}, fmt.Errorf("every user may change %s; its mode should be 600", file)
	}
	r := c.Record
	s := Saved{
		Name: name, Version: Version{r.Version, r.Author, r.Comment, r.Set, r.Deleted, r.RolledBack, op.Time(c.At), op.Zxid(c.Written)},
		Values: c.Values, Time: c.Time, Services: c.Services,
	}
	if s.Values == nil {
		s.Values = map[string]string{}
	}
	if c.Data != nil {
		s.Values[""] = string(*c.Data)
	}
	return s, nil
}
