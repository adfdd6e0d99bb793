package recipecmd

import (
	"context"
	"time"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
)

// configSource follows the configuration for config run. It uses a watch, which transfers only changes. While that fails,
// it uses long polls, each of which transfers all values: they also pass a proxy that doesn't support WebSocket.
type configSource struct {
	a        *command.Invocation
	app      string
	watch    *appconfig.Watch
	watching bool // watch has returned a configuration since it was last closed
}

func newConfigSource(a *command.Invocation, app string) *configSource {
	return &configSource{a: a, app: app, watch: appconfig.New(a.Client.Conn()).Watch(app)}
}

// watchPatience is how long the start of the watch, or a check of it, may take before a long poll is made instead.
const watchPatience = 2 * time.Second

// next waits for a change after x, and returns the configuration after command.PollWait at the latest. If the service
// couldn't be reached before, it reads the current configuration instead, because a different cluster may answer now,
// whose zxids can't be compared with that of x.
func (s *configSource) next(ctx context.Context, x *appConfig, reached bool) (*appConfig, error) {
	// The time is for all endpoints together.
	ctx, cancel := context.WithTimeout(ctx, time.Duration(len(s.a.Endpoints))*(command.PollWait+s.a.Timeout)+watchPatience)
	defer cancel()
	if !reached {
		return readConfig(ctx, s.a, s.app, spec.AppVersion{})
	}
	wasWatching := s.watching
	if next := s.watched(ctx, x); next != nil {
		return next, nil
	}
	s.stopWatching()
	if wasWatching { // x may be out of date, and a long poll from its zxid needn't show that
		return readConfig(ctx, s.a, s.app, spec.AppVersion{})
	}
	poll := spec.Poll{Since: &x.Next, Wait: new(command.PollWait)}
	return readConfig(ctx, s.a, s.app, spec.AppVersion{Poll: poll})
}

// watched returns the next configuration of the watch, or x if that is still current. It returns nil if the watch has
// failed. The request that the caller makes then reports the reason, if that lasts.
func (s *configSource) watched(ctx context.Context, x *appConfig) *appConfig {
	wait := watchPatience
	if s.watching {
		wait = command.PollWait
	}
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	c, _, err := s.watch.Next(waiting)
	if err == nil {
		s.watching = true
		return s.asAnswer(c)
	}
	if !s.watching || waiting.Err() == nil {
		return nil
	}
	checking, cancel := context.WithTimeout(ctx, watchPatience)
	defer cancel()
	if current, _ := s.watch.Current(checking); !current {
		return nil
	}
	return x
}

// asAnswer returns c as readConfig would have returned it, but without headers.
func (s *configSource) asAnswer(c appconfig.Config) *appConfig {
	return &appConfig{&coord.Answer{}, handler.NewConfig(s.app, c)}
}

func (s *configSource) stopWatching() {
	s.watch.Close()
	s.watching = false
}
