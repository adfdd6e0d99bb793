package sim

import (
	"context"
	"fmt"
	"time"

	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/test/check"
)

// Some clients change the configuration of one application, and others follow it.
const application = "shop"

var configDir = op.Join(appconfig.Dir, application)

// configure changes the configuration, in one session after the other.
func (c *client) configure() {
	c.inSessions(func(s *conn) { s.rounds(6, 500*time.Millisecond, s.change) })
}

// change makes a new version: it changes some keys or all of them, or rolls back.
func (s *conn) change() {
	all := appconfig.New(s)
	s.n++
	x := appconfig.Change{Comment: fmt.Sprintf("c%d-%d", s.client.id, s.n), Values: map[string]*string{}, Replace: s.w.chance(20)}
	for range 1 + s.w.rng.IntN(3) {
		key, value := fmt.Sprint("k", s.w.rng.IntN(4)), x.Comment
		x.Values[key] = &value
		if s.w.chance(30) {
			x.Values[key] = nil
		}
	}
	now, err := all.Get(s.ctx, application, op.ReadOptions{Level: op.Eventual})
	s.expects(err, op.SessionExpired)
	if err != nil {
		return
	}
	if now.Number > 0 && s.w.chance(30) {
		x.If = &op.Cond{Version: now.Node.Version, Mzxid: now.Node.Mzxid}
	}
	commit := all.Commit
	if back := now.Number - int64(s.w.rng.IntN(5)); back > 0 && s.w.chance(30) {
		commit = func(ctx context.Context, app string, x appconfig.Change) (appconfig.Committed, error) {
			return all.Rollback(ctx, app, back, x)
		}
	}
	done, err := commit(s.ctx, application, x)
	s.expects(err, op.BadVersion, op.SessionExpired)
	if err == nil && done.Comment == x.Comment { // otherwise there was nothing to change
		s.w.count.Configured++
		if done.RolledBack > 0 {
			s.w.count.RolledBack++
		}
		s.w.history.Configs.Commits = append(s.w.history.Configs.Commits,
			check.Commit{Client: s.client.id, Dir: configDir, Version: done.Number, Comment: x.Comment})
	}
}

// follower is a program that follows the configuration. It receives versions in several ways, and some of them are
// delayed.
type follower struct {
	id     int
	latest appconfig.Latest
}

// bind follows the configuration, in one session after the other, until the end of the run.
func (c *client) bind(b *follower) {
	for {
		s := c.connect()
		if s == nil {
			c.sleep(c.w.between(time.Millisecond, 100*time.Millisecond))
			continue
		}
		s.followConfig(b)
		s.leave()
	}
}

func (s *conn) followConfig(b *follower) {
	w := appconfig.New(s).Watch(application)
	defer w.Close()
	var last *check.Shown
	for {
		x, _, err := w.Next(s.ctx)
		if last != nil && err != nil {
			last.Open = false
		}
		if err != nil {
			s.expects(err, op.SessionExpired)
			return
		}
		last = s.adopt(b, x)
		if s.w.chance(20) { // also read the current version, besides following it
			x, err := appconfig.New(s).Get(s.ctx, application, op.ReadOptions{Level: op.Linearizable})
			s.expects(err, op.SessionExpired)
			if err == nil {
				last = s.adopt(b, x)
			}
		}
	}
}

// adopt uses a configuration if it is newer than the current one, and records which one is in use then.
func (s *conn) adopt(b *follower, x appconfig.Config) *check.Shown {
	latest := &b.latest
	if latest.Take(x) {
		s.w.count.TakenUp++
	}
	shown := &check.Shown{Follower: b.id, Dir: configDir, Version: latest.Number, Values: latest.Values, Open: true}
	s.w.history.Configs.Shown = append(s.w.history.Configs.Shown, shown)
	return shown
}
