package config

import (
	"errors"
	"fmt"
	"time"

	"github.com/coord-kv/coord/internal/recipe/appconfig"
)

// ErrFallback is passed to the function of OnError, before Bind returns, if the Value starts from the file of Fallback.
var ErrFallback = errors.New("started from the local file")

// Fallback keeps the version that is in use in a local file, which only its owner can read. Bind starts from that file if no
// member has answered within Timeout, if the current version is invalid, or if the cluster no longer has the configuration.
// FromFile and OnError then say so, and the Value follows changes as soon as it can. The file is checked like a version from
// the cluster. To start without a configuration that was deleted on purpose, remove the file.
//
// If the file can't be written, OnError gets the reason, and the Value tries again at each check of CheckEvery. To start in an
// outage, get the Client from coord.New, because coord.Dial fails then.
func Fallback(file string) Option { return func(b *binding) { b.file = file } }

// FromFile reports whether Get returns the version from the file of Fallback. Until the cluster answers, AsOf is the time at
// which the file was written.
func (v *Value[T]) FromFile() bool { return v.now.Load().fromFile }

// fallBack starts from the file, because the first read has failed with why.
func (v *Value[T]) fallBack(why error) error {
	if v.file == "" {
		return why
	}
	saved, err := appconfig.LoadSaved(v.file, v.name)
	if err != nil {
		return fmt.Errorf("%w; there is no fallback: %v", why, err)
	}
	value, err := v.decode(appconfig.Config{Version: saved.Version, Values: saved.Values})
	if err != nil {
		return fmt.Errorf("%w; there is no fallback: version %d in %s is invalid: %v", why, saved.Number, v.file, err)
	}
	if v.invalid == nil {
		v.confirmed = saved.Time
		v.latest.Node.Czxid = saved.Written // so that take notices a deleted configuration
	}
	v.now.Store(&state[T]{value: value, version: version(saved.Version), err: v.invalid, asOf: v.confirmed, fromFile: true})
	if v.failed != nil {
		v.failed(fmt.Errorf("config: %s: %w %s, with version %d of %s: %w", v.name, ErrFallback, v.file, saved.Number,
			saved.Time.Format(time.RFC3339), why))
	}
	return nil
}

// outlivesDeletion starts from the file, if that has a usable configuration that the cluster lacks.
func (v *Value[T]) outlivesDeletion() bool {
	if saved, err := appconfig.LoadSaved(v.file, v.name); err != nil || saved.Empty() {
		return false
	}
	v.invalid = &InvalidError{Name: v.name, Err: ErrDeleted}
	if v.fallBack(v.invalid) != nil {
		v.invalid = nil
	}
	return v.invalid != nil
}

// save writes v.unsaved to the file. It reports a failure once, and leaves Err alone, because the value is current.
func (v *Value[T]) save() {
	c := v.unsaved
	if c == nil || v.file == "" {
		return
	}
	err := appconfig.Saved{Name: v.name, Version: c.Version, Values: c.Values, Time: time.Now()}.Save(v.file)
	if err == nil {
		v.unsaved, v.notSaved = nil, ""
	} else if v.failed != nil && err.Error() != v.notSaved {
		v.notSaved = err.Error()
		v.failed(fmt.Errorf("config: couldn't save version %d of %s: %w", c.Number, v.name, err))
	}
}
