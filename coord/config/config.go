package config

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/internal/following"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/op"
)

// Source is a *coord.Client or a *coord.Session, through which configurations are read and written.
type Source interface{ Conn() recipe.Conn }

// Version describes one version of a configuration.
type Version struct {
	Number       int64 // begins at 1; 0 if the application has no configuration
	Author       string
	Comment      string
	Set          int        // number of keys that were set
	Deleted      int        // number of keys that were deleted
	RolledBackTo int64      // version that was restored; 0 if this isn't a rollback
	Time         time.Time  // by the leader's wall clock
	Zxid         coord.Zxid // of the write; 0 if the application has no configuration
}

// Config is a configuration at one version. The caller may change Values.
type Config struct {
	App string
	Version
	Values map[string]string

	// LeftOut has the keys that Values lacks, because their nodes aren't UTF-8 text or have
	// children. Only a direct write makes such a node.
	LeftOut []string
}

// Difference is a key whose value differs between two configurations. nil means that the key has no value.
type Difference struct {
	Key      string
	From, To *string
}

func version(v appconfig.Version) Version {
	out := Version{
		Number: v.Number, Author: v.Author, Comment: v.Comment, Set: v.Set, Deleted: v.Deleted, RolledBackTo: v.RolledBack,
		Zxid: v.Written,
	}
	if v.At != 0 {
		out.Time = v.At.Std()
	}
	return out
}

func configuration(app string, c appconfig.Config) Config {
	return Config{App: app, Version: version(c.Version), Values: c.Values, LeftOut: c.LeftOut}
}

// Get reads the current configuration of an application. If there is none, the result is empty and has version 0; that
// isn't an error. The name of an application is one path segment of up to 255 bytes that doesn't begin with a dot.
func Get(ctx context.Context, c Source, app string) (Config, error) {
	all, err := appconfig.New(c.Conn()).Get(ctx, app, op.ReadOptions{Level: op.Linearizable})
	return configuration(app, all), err
}

// At reads an earlier version of a configuration. The last 100 versions are stored, with up to 4 MiB of values. For
// others, the error is coord.ErrNoNode.
func At(ctx context.Context, c Source, app string, number int64) (Config, error) {
	all, err := appconfig.New(c.Conn()).At(ctx, app, number, op.ReadOptions{Level: op.Linearizable})
	return configuration(app, all), err
}

// Apps returns the names of the applications that have a configuration, sorted. If the rules don't
// let the caller read /config, it returns those that the caller may read.
func Apps(ctx context.Context, c Source) ([]string, error) {
	return appconfig.New(c.Conn()).Apps(ctx, op.ReadOptions{Level: op.Linearizable})
}

// History returns the stored versions, newest first.
func History(ctx context.Context, c Source, app string) ([]Version, error) {
	list, err := appconfig.New(c.Conn()).History(ctx, app, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return nil, err
	}
	all := make([]Version, len(list))
	for i, v := range list {
		all[i] = version(v)
	}
	return all, nil
}

// KeyVersion is a version that changed a key, and the key's new value. nil means that the key was deleted.
type KeyVersion struct {
	Version
	Value *string
}

// KeyHistory returns the stored versions that changed a key, newest first. The oldest stored version is included if the
// key has a value in it. KeyHistory reads all stored versions, so don't call it for each request of your program.
func KeyHistory(ctx context.Context, c Source, app, key string) ([]KeyVersion, error) {
	list, err := appconfig.New(c.Conn()).KeyHistory(ctx, app, key, op.ReadOptions{Level: op.Linearizable})
	if err != nil {
		return nil, err
	}
	all := make([]KeyVersion, len(list))
	for i, v := range list {
		all[i] = KeyVersion{version(v.Version), v.Value}
	}
	return all, nil
}

// Diff returns the differences between two configurations, sorted by key.
func Diff(from, to Config) []Difference {
	var all []Difference
	for _, d := range appconfig.Diff(appconfig.Config{Values: from.Values}, appconfig.Config{Values: to.Values}) {
		all = append(all, Difference(d))
	}
	return all
}

// Watch yields the current configuration, and then the new one after each change. It may skip versions that were
// replaced quickly. While no member can be reached, it waits. If it yields an error, that is the last element: ctx's
// error, the reason why the Client or Session has ended, or the reason why the configuration can't be read.
func Watch(ctx context.Context, c Source, app string) iter.Seq2[Config, error] {
	if err := appconfig.CheckApp(app); err != nil {
		return following.None[Config](err)
	}
	return func(yield func(Config, error) bool) {
		conn := c.Conn()
		following.Seq(ctx, conn, appconfig.New(conn).Watch(app), func(all appconfig.Config) Config { return configuration(app, all) })(yield)
	}
}

// CommitOption is an option of a change.
type CommitOption func(*appconfig.Change)

// Author names the author of the change, with up to 512 bytes. coord doesn't verify it.
func Author(name string) CommitOption { return func(x *appconfig.Change) { x.Author = name } }

// Comment says why the change is made, with up to 512 bytes.
func Comment(text string) CommitOption { return func(x *appconfig.Change) { x.Comment = text } }

// Fenced makes the change fail with coord.ErrStaleToken if the token is stale. See coord.Fenced.
func Fenced(t coord.Token) CommitOption {
	return func(x *appconfig.Change) { x.Fences = append(x.Fences, t.Check()) }
}

// IfUnchanged makes the change only if v is still the current version. Otherwise, the error is coord.ErrBadVersion, or
// coord.ErrNoNode if the configuration was deleted. If v is version 0, there must be no configuration yet; otherwise
// the error is coord.ErrNodeExists.
func IfUnchanged(v Version) CommitOption {
	return func(x *appconfig.Change) {
		x.If = &op.Cond{Version: op.AnyVersion, Mzxid: v.Zxid}
		if v.Zxid == 0 {
			x.If = &op.Cond{Absent: true}
		}
	}
}

// Set sets the values of some keys in one transaction. Other keys keep their values. It returns the new version, or the
// current one if nothing has changed.
//
// A key is one path segment of up to 255 bytes that doesn't begin with a dot. A value is UTF-8 text. An application can
// have up to 1,000 keys, and 256 KiB of keys and values; beyond that, the error is coord.ErrTooLarge.
func Set(ctx context.Context, c Source, app string, values map[string]string, opts ...CommitOption) (Version, error) {
	x := change(opts)
	for key, value := range values {
		x.Values[key] = &value
	}
	return commit(ctx, c, app, x)
}

// Replace sets all values of a configuration. Keys that aren't in values are deleted. The result is like that of Set.
func Replace(ctx context.Context, c Source, app string, values map[string]string, opts ...CommitOption) (Version, error) {
	return Set(ctx, c, app, values, append(slices.Clone(opts), func(x *appconfig.Change) { x.Replace = true })...)
}

// Delete deletes keys in one transaction. It ignores keys that don't exist. The result is like that of Set.
func Delete(ctx context.Context, c Source, app string, keys []string, opts ...CommitOption) (Version, error) {
	x := change(opts)
	for _, key := range keys {
		x.Values[key] = nil
	}
	return commit(ctx, c, app, x)
}

// Update reads a configuration, calls f to change the values, and writes them. If another client has changed the
// configuration in the meantime, Update starts again, until ctx ends. f may therefore be called several times, and must
// have no other effects. If f returns an error, so does Update, and nothing changes. With IfUnchanged,
// a newer version is an error.
func Update(
	ctx context.Context, c Source, app string, f func(values map[string]string) error, opts ...CommitOption,
) (Version, error) {
	for {
		now, err := appconfig.New(c.Conn()).Get(ctx, app, op.ReadOptions{Level: op.Linearizable})
		if err != nil {
			return Version{}, err
		}
		if err := now.Meets(app, change(opts).If); err != nil {
			return Version{}, err
		}

		values := maps.Clone(now.Values)
		if err := f(values); err != nil {
			return Version{}, err
		}
		exact := func(x *appconfig.Change) { x.Exact = true }
		v, err := Replace(ctx, c, app, values, append(slices.Clone(opts), IfUnchanged(Version{Zxid: now.Tag().Mzxid}), exact)...)
		if !moved(err) {
			return v, err
		}
	}
}

// moved reports whether a change failed because another client has changed the configuration.
func moved(err error) bool {
	e, ok := errors.AsType[*coord.Error](err)
	return ok && e.Outcome == coord.Decided && (e.Code == op.BadVersion || e.Code == op.NodeExists || e.Code == op.NoNode)
}

// Rollback restores all values of an earlier version in one transaction, as a new version, which it returns. The error
// is coord.ErrNoNode if the earlier version isn't stored.
func Rollback(ctx context.Context, c Source, app string, number int64, opts ...CommitOption) (Version, error) {
	return rollback(ctx, c, app, number, change(opts))
}

// RollbackKeys is like Rollback, but restores only these keys. Keys that had no value in the earlier version are
// deleted.
func RollbackKeys(
	ctx context.Context, c Source, app string, number int64, keys []string, opts ...CommitOption,
) (Version, error) {
	x := change(opts)
	x.Keys = append([]string{}, keys...) // not nil, which means all keys
	return rollback(ctx, c, app, number, x)
}

func rollback(ctx context.Context, c Source, app string, number int64, x appconfig.Change) (Version, error) {
	done, err := appconfig.New(c.Conn()).Rollback(ctx, app, max(number, 0), x) // no number means appconfig.Previous
	return version(done.Version), err
}

func change(opts []CommitOption) appconfig.Change {
	x := appconfig.Change{Values: map[string]*string{}}
	for _, o := range opts {
		o(&x)
	}
	return x
}

func commit(ctx context.Context, c Source, app string, x appconfig.Change) (Version, error) {
	done, err := appconfig.New(c.Conn()).Commit(ctx, app, x)
	return version(done.Version), err
}
