package config

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/following"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/op"
)

// Validator can be implemented by a type that is passed to Bind, or by a pointer to it. If Validate returns an error
// or panics, the version is invalid. Validate must not change or keep the value.
type Validator interface{ Validate() error }

// ErrDeleted means that the whole configuration was deleted. The last valid version stays in use.
var ErrDeleted = errors.New("the configuration was deleted")

// ErrUnconfirmed is passed to the function of OnError if no member has answered a check of CheckEvery. The Value may be out
// of date until AsOf advances again.
var ErrUnconfirmed = errors.New("no member has confirmed that the values in use are the newest version")

// InvalidError means that a version can't be used. The last valid version stays in use.
type InvalidError struct {
	Name    string  // the application or path
	Version Version // the invalid one
	Err     error   // contains keys, but never values
}

// Error names the version and the reason.
func (e *InvalidError) Error() string {
	if e.Err == ErrDeleted {
		return fmt.Sprintf("config: %s: %v; the last version stays in use", e.Name, e.Err)
	}
	text := fmt.Sprintf("config: version %d of %s is invalid: %v", e.Version.Number, e.Name, e.Err)
	if errors.Is(e.Err, errNoField) {
		text += "; to accept the keys of a newer program, use config.IgnoreUnknown"
	}
	return text
}

// Unwrap returns Err.
func (e *InvalidError) Unwrap() error { return e.Err }

// Option is an option of Bind. The T of an option must be the type that Bind is called with.
type Option func(*binding)

type binding struct {
	initial  any // a T, or nil
	validate any // a func(T) error, or nil
	lenient  bool
	failed   func(error)
	every    time.Duration
	first    time.Duration
	file     string
}

// Default sets the values of fields whose keys don't exist. For a path, it is the value until the
// node is created. Without this option, fields have their zero value, and a path must exist.
//
// Deleting the node, or a whole application, doesn't bring back the default in a running program,
// because the deletion may be an accident: see ErrDeleted. To turn a flag off, set it to false.
//
// Bind copies v with its maps, slices and pointers, except unexported fields and those with the tag config:"-". A field
// whose key exists is decoded from its zero value.
func Default[T any](v T) Option { return func(b *binding) { b.initial = v } }

// Validate adds a function that refuses invalid values. If the type has a method Validate, that is called first.
func Validate[T any](f func(T) error) Option { return func(b *binding) { b.validate = f } }

// IgnoreUnknown ignores keys, and fields in JSON values, that the type doesn't have. Without this option they are
// errors, so that typos are found. With it, you can add a key before you update the programs that use it.
func IgnoreUnknown() Option { return func(b *binding) { b.lenient = true } }

// OnError sets a function to call with each new error of Err, except coord.ErrClosed, and once in each outage with
// ErrUnconfirmed. Fallback adds further calls. It is never called at the same time as a function of OnChange, and must not
// call Close.
func OnError(f func(error)) Option { return func(b *binding) { b.failed = f } }

// CheckEvery sets the interval in which the Value checks that it is up to date, in addition to the watch. Each check
// renews AsOf, and reads the stats of the keys, but no values. The default is 10 s.
func CheckEvery(d time.Duration) Option { return func(b *binding) { b.every = d } }

// Timeout limits the first read by Bind, in addition to ctx. The default is 10 s.
func Timeout(d time.Duration) Option { return func(b *binding) { b.first = d } }

// Value is a configuration that is bound to a type. It follows changes until Close, or until the context of Bind ends.
// It is safe for concurrent use.
type Value[T any] struct {
	name      string
	conn      recipe.Conn
	follow    *appconfig.Watch
	loaded    bool // follow has returned a configuration since it was last closed
	decode    func(appconfig.Config) (T, error)
	failed    func(error)
	every     time.Duration
	ctx       context.Context
	end       context.CancelCauseFunc
	ended     chan struct{}
	confirmed time.Time        // start of the last successful linearizable read
	latest    appconfig.Latest // the newest version that was read, valid or not
	reported  bool             // ErrUnconfirmed was reported since confirmed
	invalid   error            // why latest is invalid; nil if it is valid

	file     string            // of Fallback; may be empty
	unsaved  *appconfig.Config // the version in use, until it is in the file
	notSaved string            // the last reported reason for that

	now atomic.Pointer[state[T]] // replaced by one goroutine at a time

	mu      sync.Mutex
	changed []*func(old, now T)
}

// state is what the methods of a Value return. It is replaced as a whole.
type state[T any] struct {
	value   T
	version Version
	err     error
	asOf    time.Time

	fromFile bool
}

// Bind reads the configuration of an application, decodes it into a T, and then follows its changes. If the name begins
// with a slash, it is the path of a node, whose data is decoded instead. The error is an *InvalidError if the current
// version is invalid, the error of the cluster, or that of a timeout; see also Fallback. When ctx or c ends, the Value stops
// following changes, and Err says so. To limit only the first read, use Timeout.
//
// For an application, T is a struct whose fields have the tag config:"key", config:"key,required", or config:"-" to
// ignore the field. If a field is a struct, the keys of its fields begin with its own key and a dot. The fields of an
// embedded struct are treated like those of T. T can also be a map, which gets all keys. For a path, T is
// any type that a field can have.
//
// Strings, integers, floating-point numbers, booleans, durations (1m30s) and []byte are written as plain text. Types
// that implement encoding.TextUnmarshaler decode themselves. A pointer is nil if its key doesn't exist. All other types
// are decoded from JSON. A map, a pointer to a struct and the type any can also be decoded from the keys that begin with
// their own key and a dot, as coord config set -f stores a mapping. Names in a map may contain dots, except in a map of
// maps or of any. A map replaces its default as a whole.
//
// A list of such a file fits a slice, an array or any: [80, 443] also fits []string, and [1s, 5s] fits []time.Duration.
// Texts such as yes, off, 1_000, 0x1f, .inf and 2026-01-02 fit a string, or the boolean, number or time.Time that YAML
// means; 010 is 10. The fields of a struct in a map, a list or a pointer are found by their config tags or their names in
// JSON; required has no effect inside a list.
//
// In an application, a slice or an array also takes the lists of a properties file: hosts=a, b, or
// the keys hosts[0], hosts[1] and servers[0].port, without gaps in their numbers.
//
// A file's null, or a key without a value, is stored as the empty text. It gives an empty list, map
// or string, also for *string and any, and a struct with its defaults. For another pointer, the key
// counts as missing. For a number, a boolean or a duration, it is invalid. If a key has a value and
// also keys below it, these count only if the value is empty, {} or []. Within any, keys below a
// text keep their dots instead.
func Bind[T any](ctx context.Context, c Source, name string, opts ...Option) (*Value[T], error) {
	b := binding{every: 10 * time.Second, first: 10 * time.Second}
	for _, o := range opts {
		o(&b)
	}
	v := &Value[T]{name: name, conn: c.Conn(), failed: b.failed, every: b.every, file: b.file, ended: make(chan struct{})}
	if err := v.prepare(&b); err != nil {
		return nil, fmt.Errorf("config: couldn't bind %s: %w", name, err)
	}
	v.ctx, v.end = context.WithCancelCause(ctx)
	err := v.begin(b.first)
	if err != nil {
		v.end(err)
		v.follow.Close()
		return nil, err
	}
	go v.run()
	return v, nil
}

// prepare checks the type and the options.
func (v *Value[T]) prepare(b *binding) error {
	t := reflect.TypeFor[T]()
	var initial T
	given, ok := b.initial.(T)
	if b.initial != nil && !ok {
		return fmt.Errorf("the Default has the type %T, not %s", b.initial, t)
	}
	if ok {
		initial = given
		unshare(reflect.ValueOf(&initial).Elem(), map[any]reflect.Value{})
	}
	validate, ok := b.validate.(func(T) error)
	if b.validate != nil && !ok {
		return fmt.Errorf("Validate has the type %T, not func(%s) error", b.validate, t)
	}
	if b.every <= 0 || b.first <= 0 {
		return errors.New("CheckEvery and Timeout must be more than 0")
	}
	texts, err := v.source(t, b)
	if err != nil {
		return err
	}
	v.decode = func(c appconfig.Config) (value T, err error) {
		defer func() {
			if p := recover(); p != nil { // it would end every program that follows this configuration
				err = fmt.Errorf("panic: %v", p)
			}
		}()
		value = initial
		err = texts(reflect.ValueOf(&value).Elem(), c)
		if x := validatorOf(reflect.ValueOf(&value)); x != nil && err == nil {
			err = x.Validate()
		}
		if validate != nil && err == nil {
			err = validate(value)
		}
		return value, err
	}
	return nil
}

// validatorOf returns the first Validator in a chain of pointers, or nil.
func validatorOf(p reflect.Value) Validator {
	for ; p.Kind() == reflect.Pointer && !p.IsNil(); p = p.Elem() {
		if x, ok := p.Interface().(Validator); ok {
			return x
		}
	}
	return nil
}

// source returns how to decode the configuration. It also sets v.follow.
func (v *Value[T]) source(t reflect.Type, b *binding) (texts func(reflect.Value, appconfig.Config) error, err error) {
	if v.name == "" || v.name[0] != '/' {
		if err := appconfig.CheckApp(v.name); err != nil {
			return nil, err
		}
		d, err := newDecoder(t, !b.lenient)
		if err != nil {
			return nil, err
		}
		v.follow = appconfig.New(v.conn).Watch(v.name)
		texts = func(to reflect.Value, c appconfig.Config) error { return d.decode(to, c.Values) }
		return texts, nil
	}
	if err := op.CheckPath(v.name); err != nil {
		return nil, err
	}
	parse, err := parserOf(t, !b.lenient)
	v.follow = appconfig.New(v.conn).WatchNode(v.name)
	texts = func(to reflect.Value, c appconfig.Config) error {
		text, there := c.Values[""]
		switch {
		case !there && b.initial == nil:
			return errors.New("the node doesn't exist, and there is no Default")
		case !there:
			return nil
		case !utf8.ValidString(text) && !(t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8):
			return errors.New("the data is not UTF-8 text")
		}
		if err := parse(to, text); err != nil {
			return fmt.Errorf("the data %w", err)
		}
		return nil
	}
	return texts, err
}

// next returns the next configuration. The first one after a restart is linearizable: when the call began, nothing newer
// existed. If a configuration is older than the one before, another cluster has replaced the first one.
func (v *Value[T]) next(ctx context.Context, deadline time.Time) (appconfig.Config, error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	began := time.Now()
	c, _, err := v.follow.Next(ctx)
	if err != nil {
		return c, err
	}
	if !v.loaded {
		v.loaded = true
		v.confirmed, v.reported = began, false
	}
	if c.Zxid < v.latest.Zxid {
		v.latest.Forget()
	}
	return c, nil
}

// restart makes next read the whole configuration again.
func (v *Value[T]) restart() {
	v.follow.Close()
	v.loaded = false
}

// begin gets the first configuration, which must be valid.
func (v *Value[T]) begin(limit time.Duration) error {
	ctx, end := recipe.Trace(v.ctx, v.conn, "config", v.name)
	c, err := v.next(ctx, time.Now().Add(limit))
	end(err)
	if err != nil {
		v.restart()
		err = fmt.Errorf("config: couldn't read %s: %w", v.name, following.Why(v.conn, err))
		if errors.Is(err, context.DeadlineExceeded) && v.ctx.Err() == nil {
			return v.fallBack(err)
		}
		return err
	}
	v.latest.Take(c)
	if c.Node.Czxid == 0 && v.outlivesDeletion() {
		return nil
	}
	value, err := v.decode(c)
	if err != nil {
		v.invalid = &InvalidError{v.name, version(c.Version), err}
		return v.fallBack(v.invalid)
	}
	v.use(c, value)
	return nil
}

// use switches to a valid configuration.
func (v *Value[T]) use(c appconfig.Config, value T) {
	v.now.Store(&state[T]{value: value, version: version(c.Version), asOf: v.confirmed})
	v.unsaved = &c
	v.save()
}

// run follows changes until the context, the Client or the Session ends.
func (v *Value[T]) run() {
	defer close(v.ended)
	defer v.follow.Close()
	for !v.stopped() {
		if err := v.advance(); err != nil && !v.stopped() {
			v.recover(err)
		}
	}
	v.end(context.Cause(v.conn.Context()))
	if err := v.Err(); !errors.Is(err, coord.ErrClosed) {
		v.fail(err)
	}
}

func (v *Value[T]) stopped() bool { return v.ctx.Err() != nil || v.conn.Context().Err() != nil }

// advance takes the next configuration, or makes the check of CheckEvery if that is due first.
func (v *Value[T]) advance() error {
	due := v.confirmed.Add(v.every)
	if !v.loaded {
		v.save()
		due = time.Now().Add(v.every)
	} else if !time.Now().Before(due) {
		return v.check()
	}
	c, err := v.next(v.ctx, due)
	switch {
	case err == nil:
		v.take(c)
	case v.loaded && errors.Is(err, context.DeadlineExceeded):
		return v.check()
	}
	return err
}

// check confirms that the newest configuration is known. Otherwise the watch is behind, or can't see a change.
func (v *Value[T]) check() error {
	v.save()
	ctx, cancel := context.WithTimeout(v.ctx, v.every)
	defer cancel()
	began := time.Now()
	current, err := v.follow.Current(ctx)
	if current {
		v.confirmed, v.reported = began, false
		v.renew()
	} else {
		v.restart()
	}
	return err
}

// recover reports why the configuration couldn't be read, and prepares the next attempt.
func (v *Value[T]) recover(err error) {
	v.restart()
	if errors.Is(err, context.DeadlineExceeded) {
		v.reportOutage()
		return
	}
	if !errors.Is(err, coord.ErrClusterChanged) {
		v.fail(fmt.Errorf("config: couldn't read %s: %w", v.name, err))
	}
	wakeup.Sleep(v.ctx, min(v.every, time.Second)) // the cause of the error is likely to last for a while
}

// renew publishes the time of the last confirmation. An error of a read is over then.
func (v *Value[T]) renew() {
	now := *v.now.Load()
	now.asOf, now.err = v.confirmed, v.invalid
	v.now.Store(&now)
}

// take switches to a configuration if it is newer and valid.
func (v *Value[T]) take(c appconfig.Config) {
	existed := v.latest.Node.Czxid != 0
	if !v.latest.Take(c) {
		v.renew()
		return
	}
	value, err := v.decode(c)
	if existed && c.Node.Czxid == 0 {
		err = ErrDeleted
	}
	old := *v.now.Load()
	v.invalid = nil
	if err != nil {
		v.invalid = &InvalidError{v.name, version(c.Version), err}
		old.asOf = v.confirmed
		v.now.Store(&old)
		v.fail(v.invalid)
		return
	}
	v.use(c, value)
	if !reflect.DeepEqual(old.value, value) {
		v.notify(old.value, value)
	}
}

// fail sets the error that Err returns.
func (v *Value[T]) fail(err error) {
	now := *v.now.Load()
	again := now.err != nil && now.err.Error() == err.Error()
	now.err = err
	v.now.Store(&now)
	if v.failed != nil && !again {
		v.failed(err)
	}
}

// reportOutage leaves Err nil, so that programs that check it remain ready while the cluster is down.
func (v *Value[T]) reportOutage() {
	if v.failed != nil && !v.reported {
		v.reported = true
		v.failed(fmt.Errorf("config: %s: %w%s", v.name, ErrUnconfirmed, following.Explain(v.conn)))
	}
}

func (v *Value[T]) notify(old, value T) {
	v.mu.Lock()
	all := append([]*func(old, now T){}, v.changed...)
	v.mu.Unlock()
	for _, f := range all {
		(*f)(old, value)
	}
}

// Get returns the current value, without waiting. Don't change maps and slices in it.
func (v *Value[T]) Get() T { return v.now.Load().value }

// Version returns the version of the current value. For a path, its Number is the version of the node's data.
func (v *Value[T]) Version() Version { return v.now.Load().version }

// Err returns nil if Get returns the newest known version. Otherwise it returns an *InvalidError that describes the
// newest version, the reason why the configuration can't be read, or the cause of Context once the Value has stopped
// following changes. If no member can be reached, that isn't an error: see AsOf and ErrUnconfirmed.
func (v *Value[T]) Err() error {
	if v.ctx.Err() != nil {
		return fmt.Errorf("config: %s is no longer followed: %w", v.name, context.Cause(v.ctx))
	}
	return v.now.Load().err
}

// AsOf returns a time, by the local clock, at which the Value was up to date: the version of Get, or the invalid one of
// Err, was the newest one. While a majority of the members can be reached, this is at most the time of CheckEvery and
// of one read ago.
func (v *Value[T]) AsOf() time.Time { return v.now.Load().asOf }

// OnChange sets a function to call with the old and the new value after each change. Get already returns the new value
// then. To process the first value too, call Get after OnChange. f is called by one goroutine at a time, and must not
// call Close. stop removes the function, but doesn't wait for a call in progress.
func (v *Value[T]) OnChange(f func(old, now T)) (stop func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.changed = append(v.changed, &f)
	return func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		kept := v.changed[:0:0]
		for _, g := range v.changed {
			if g != &f {
				kept = append(kept, g)
			}
		}
		v.changed = kept
	}
}

// Context returns a context that ends when the Value stops following changes. Get still returns the last value then.
// The cause is coord.ErrClosed, that of the context of Bind, or the reason why the Client or Session has ended.
func (v *Value[T]) Context() context.Context { return v.ctx }

// Close stops following changes, and waits until all goroutines of the Value have ended. Get still returns the last
// value.
func (v *Value[T]) Close() {
	v.end(coord.ErrClosed)
	<-v.ended
}
