package recipecmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
)

// save writes the version in use to the file of --fallback, with the instances that its templates have listed. It reports
// whether the file is up to date.
func (s *configRunner) save() bool {
	if s.fallback == "" {
		return true
	}
	x := s.inUse
	services, err := json.Marshal(s.now.services)
	if err == nil {
		err = appconfig.Saved{
			Name: s.app, Values: x.Values, Time: time.Now(), Services: services,
			Number: x.Version, Author: x.Author, Comment: x.Comment, Set: x.Set, Deleted: x.Deleted, RolledBack: x.RolledBackTo,
			At: x.Time, Written: x.Config.Zxid,
		}.Save(s.fallback)
	}
	if err == nil {
		s.notSaved = ""
	} else if err.Error() != s.notSaved {
		s.notSaved = err.Error()
		s.a.Note("couldn't save version %d of %s: %v; trying again", x.Version, s.app, err)
	}
	return err == nil
}

// fallBack takes the first version from the file of --fallback, because of the error why.
func (s *configRunner) fallBack(ctx context.Context, why *command.Error) error {
	if s.fallback == "" || ctx.Err() != nil {
		return why
	}
	saved, err := appconfig.LoadSaved(s.fallback, s.app)
	if err == nil {
		err = s.useSaved(ctx, saved)
	}
	if err != nil {
		why.Why += fmt.Sprintf("\nthere is no fallback: %v", err)
		return why
	}
	s.a.Note("%v: %s", why.Err, why.Why)
	s.a.Note("starting from %s with version %d, saved at %s", s.fallback, saved.Number, command.Stamp(saved.Time))
	return nil
}

// useSaved makes a saved configuration the version in use.
func (s *configRunner) useSaved(ctx context.Context, saved appconfig.Saved) (err error) {
	if s.require && saved.Empty() {
		return fmt.Errorf("%s has no configuration; to start without values, add --require=false", s.fallback)
	}
	var services map[string][]discovery.Instance
	if saved.Services != nil {
		if err := json.Unmarshal(saved.Services, &services); err != nil {
			return fmt.Errorf("%s: %w", s.fallback, err)
		}
	}
	v := spec.ConfigVersion{
		App: s.app, Version: saved.Number, Author: saved.Author, Comment: saved.Comment, Set: saved.Set, Deleted: saved.Deleted,
		RolledBackTo: saved.RolledBack, Time: saved.At, Zxid: saved.Written,
	}
	s.inUse = &appConfig{&coord.Answer{Header: http.Header{}}, &spec.Config{ConfigVersion: v, Values: saved.Values}}
	for name, all := range services {
		s.services.assume(name, all)
	}
	s.services.begin()
	s.now, err = s.render(ctx, s.inUse)
	if _, refused := errors.AsType[*failedCheck](err); refused && len(services) > 0 { // a current instance may be the cause
		s.services.used = services
		s.now, err = s.render(ctx, s.inUse)
	}
	return err
}

// hasSaved reports whether the file of --fallback has a configuration.
func (s *configRunner) hasSaved() bool {
	saved, err := appconfig.LoadSaved(s.fallback, s.app)
	return err == nil && !saved.Empty()
}
