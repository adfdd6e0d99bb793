package recipecmd

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
)

// warnOfOverlaps names the stored keys that keep a list or mapping from being what was just set.
// They aren't deleted, because without --replace other keys keep their values.
func warnOfOverlaps(ctx context.Context, a *command.Invocation, app string, set map[string]*string, fromFile bool) {
	stored, err := readConfig(ctx, a, app, spec.AppVersion{})
	if err != nil {
		a.Note("the values are stored, but couldn't be compared with the other keys: %s", command.Reason(err))
		return
	}

	defined, seen := map[string]string{}, map[string]bool{}
	for _, key := range slices.Sorted(maps.Keys(set)) {
		if _, i, _ := appconfig.CutIndex(key); fromFile || i < 0 { // an argument hosts[0]=a changes one item
			defined[key] = *set[key]
		}
		for end, c := range key {
			outer := key[:end]
			if (c != '.' && c != '[') || seen[outer] {
				continue
			}
			seen[outer] = true
			if hidesKeys(stored.Values[outer], key[end:]) {
				a.Warn("%q holds a whole list or mapping, and %q doesn't change it; set or delete %[1]q", outer, key)
			}
		}
	}

	stale := slices.DeleteFunc(appconfig.StaleItems(stored.Values, defined), func(key string) bool {
		return seen[key] || set[key] != nil
	})
	stale = append(stale, belowEmptied(stored.Values, set, fromFile)...)
	if len(stale) > 0 {
		a.Warn("a list or mapping still has %s from before: %s; if that isn't intended, use %s",
			phrase.Plural(len(stale), "key"), strings.Join(stale, " "), a.Advise("config rm"))
	}
}

// belowEmptied returns the stored keys below a mapping that was just set to null or {}.
func belowEmptied(stored map[string]string, set map[string]*string, fromFile bool) (keys []string) {
	for _, key := range slices.Sorted(maps.Keys(stored)) {
		for end, c := range key {
			if c != '.' || set[key[:end]] == nil {
				continue
			}

			// An argument log= is plain text. A file has {} and keys below it if its documents were merged.
			outer, isOld := *set[key[:end]], set[key] == nil
			isNull := outer == "" && fromFile && isOld
			if isNull || (outer == "{}" && (isOld || fromFile)) {
				keys = append(keys, key)
				break
			}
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
