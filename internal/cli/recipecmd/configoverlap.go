package recipecmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
)

// edit is what coord config set was given.
type edit struct {
	values            map[string]*string // none is nil
	fromFile, replace bool
	envText           string // the file, if its format is .env
}

// setFitted makes a version from an edit. If the change depends on the stored keys, it is
// conditional, because two simultaneous changes of a list could otherwise leave items of both.
func (o *committing) setFitted(ctx context.Context, a *command.Invocation, app string, e *edit) error {
	const maxAttempts = 10
	mayRepeat := !a.Cmd.Flags().Changed("if-version") && !a.Cmd.Flags().Changed("idempotency-key")
	for n := 1; ; n++ {
		attempt := *o // each gets its own idempotency key
		var stored map[string]string
		if !e.replace || e.envText != "" {
			now, err := readConfig(ctx, a, app, spec.AppVersion{})
			if err != nil {
				return command.Failed(err, "change the configuration of %s", app)
			}
			attempt.stored, stored = now, now.Values
		}

		change, err := e.fit(stored)
		if err != nil {
			return &command.Error{
				Code: command.ExitUsage, Err: fmt.Errorf("couldn't change the configuration of %s", app), Why: err.Error(),
				Next: command.Proposal("config get", app),
			}
		}
		attempt.ifUnchanged = attempt.stored != nil && (!maps.Equal(change, e.values) || e.hasItems())
		attempt.inEffect = len(stored) > 0 && isInEffect(change, stored, e.replace)
		err = attempt.set(ctx, a, app, change, !e.replace)
		if !attempt.overtaken || !mayRepeat || n == maxAttempts {
			return err
		}
	}
}

func isInEffect(change map[string]*string, stored map[string]string, replace bool) bool {
	for key, value := range change {
		if old, ok := stored[key]; !ok || value == nil || *value != old {
			return false
		}
	}
	return !replace || len(change) == len(stored)
}

// hasItems reports whether a file has keys such as hosts[0].
func (e *edit) hasItems() bool {
	return e.fromFile && slices.ContainsFunc(slices.Collect(maps.Keys(e.values)), isItem)
}

func isItem(key string) bool {
	_, i, _ := appconfig.CutIndex(key)
	return i >= 0
}

// fit returns the change after which programs get what the edit says. nil deletes a key.
func (e *edit) fit(stored map[string]string) (map[string]*string, error) {
	change := maps.Clone(e.values)
	if e.envText != "" {
		e.useStoredKeys(change, stored)
	}
	if e.replace {
		stored = nil
	}

	after, defined := map[string]string{}, map[string]string{}
	maps.Copy(after, stored)
	for key, value := range change {
		after[key] = *value
		// An argument hosts[0]=a changes one item, and so does a variable, because .env has no
		// lists.
		if (e.fromFile && e.values[key] != nil) || !isItem(key) {
			defined[key] = *value
		}
	}
	for _, key := range appconfig.StaleItems(stored, defined) {
		if change[key] == nil {
			change[key] = nil
			delete(after, key)
		}
	}

	if _, before := appconfig.Variables(stored); e.envText != "" && before == nil {
		if _, err := appconfig.Variables(after); err != nil {
			return nil, errors.New(detail(err) + "; use the same name for both")
		}
	}
	return change, e.checkOverlaps(change, stored, after)
}

// useStoredKeys undoes what coord config get -o env does: a variable gets the name of the key that
// it stands for, and a key that the file has only as a comment survives --replace.
func (e *edit) useStoredKeys(change map[string]*string, stored map[string]string) {
	variables, _ := appconfig.Variables(stored) // none if the keys have no unique variables
	for _, v := range variables {
		switch comment := v.Comment(); {
		case change[v.Key] != nil:
		case change[v.Name] != nil:
			change[v.Key] = change[v.Name]
			delete(change, v.Name)
		case e.replace && comment != "" && strings.Contains(e.envText, comment):
			change[v.Key] = &v.Value
		}
	}
}

// checkOverlaps refuses a value that wouldn't reach programs, because of a key above or below it.
func (e *edit) checkOverlaps(change map[string]*string, stored, after map[string]string) error {
	filled := map[string]bool{} // the keys below which the change sets another one
	for _, key := range slices.Sorted(maps.Keys(change)) {
		if change[key] == nil {
			continue
		}
		for _, outer := range outerKeys(key) {
			if hidesKeys(after[outer], key[len(outer):]) {
				return fmt.Errorf("%q would have no effect, because %q holds the whole list or mapping; change %[2]q instead, or delete it", key, outer)
			}
			filled[outer] = true
		}
	}

	// The keys of an emptied mapping aren't deleted, because log= may be plain text beside
	// log.level.
	for _, key := range slices.Sorted(maps.Keys(after)) {
		for _, outer := range outerKeys(key) {
			old, existed := stored[outer]
			isNew := change[outer] != nil && !(existed && appconfig.IsPlaceholder(old))
			isEmpty := after[outer] == "{}" || (after[outer] == "" && e.fromFile && !existed)
			if isNew && isEmpty && !filled[outer] && key[len(outer)] == '.' {
				return fmt.Errorf("%q would be empty, but %q is stored below it; first delete the keys below it with coord config rm", outer, key)
			}
		}
	}
	return nil
}

// outerKeys returns the keys above a key: a and a.b for a.b[0].
func outerKeys(key string) (keys []string) {
	for end, c := range key {
		if c == '.' || c == '[' {
			keys = append(keys, key[:end])
		}
	}
	return keys
}

// hidesKeys reports whether a value has precedence over a key below it. rest is the end of that key.
func hidesKeys(value, rest string) bool {
	if appconfig.IsPlaceholder(value) {
		return false
	}

	before, i, _ := appconfig.CutIndex(rest)
	if before == "" {
		return i == 0 || strings.ContainsAny(value, "[,") // unlike retry=3 beside retry[503]
	}
	return value[0] == '{' && json.Valid([]byte(value))
}
