package appconfig

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/coord-kv/coord/internal/base/lazy"
)

// A list is stored as its file has it: as one value, or with a key for each item, such as hosts[0]
// and servers[1].port. This file has the rules for the second form.

var index = lazy.Regexp(`\[(0|[1-9][0-9]{0,8})\]`)

// IsPlaceholder reports whether a value is what a file's null, empty mapping or empty list is
// stored as. Keys below such a value have precedence over it, because they were added to it.
func IsPlaceholder(value string) bool { return value == "" || value == "{}" || value == "[]" }

// CutIndex splits a key around its first index: servers[1].port is servers, 1 and .port.
// Without one, it returns the key and -1.
func CutIndex(key string) (list string, i int, rest string) {
	for _, at := range index().FindAllStringIndex(key, -1) {
		if rest := key[at[1]:]; rest == "" || rest[0] == '.' || rest[0] == '[' {
			i, _ := strconv.Atoi(key[at[0]+1 : at[1]-1]) // at most nine digits
			return key[:at[0]], i, rest
		}
	}
	return key, -1, ""
}

// Items groups the values of a list by the index that their keys begin with, and removes that index.
// A gap is an error, because closing it would give the later items other numbers.
func Items(list string, values map[string]string) ([]map[string]string, error) {
	byIndex := map[int]map[string]string{}
	for key, value := range values {
		before, i, rest := CutIndex(key)
		if before != "" || i < 0 {
			continue
		}
		if byIndex[i] == nil {
			byIndex[i] = map[string]string{}
		}
		byIndex[i][rest] = value
	}

	items := make([]map[string]string, len(byIndex))
	for i := range items {
		items[i] = byIndex[i]
		if items[i] == nil {
			return nil, fmt.Errorf("the list %q has no item [%d]; number its items from 0, without gaps", list, i)
		}
	}
	return items, nil
}

// StaleItems returns the keys to delete, sorted, so that each later list replaces the earlier one.
// Numbers that don't count up from 0 are no list: they change single items, or name the entries of a
// map, as in pages[404].
func StaleItems(earlier, later map[string]string) (stale []string) {
	wasList, isList := lists(earlier), lists(later)
	isReplaced := func(list string) bool {
		_, whole := later[list]
		return wasList[list] && (whole || isList[list])
	}

	for key := range earlier {
		_, stays := later[key]
		isItem := slices.ContainsFunc(index().FindAllStringIndex(key, -1), func(at []int) bool { return isReplaced(key[:at[0]]) })
		if !stays && (isList[key] || isItem) {
			stale = append(stale, key)
		}
	}
	slices.Sort(stale)
	return stale
}

// lists reports for each name before an index whether its numbers count up from 0.
func lists(values map[string]string) map[string]bool {
	items, counts := map[string]bool{}, map[string]int{}
	for key := range values {
		for _, at := range index().FindAllStringIndex(key, -1) {
			if !items[key[:at[1]]] {
				items[key[:at[1]]] = true
				counts[key[:at[0]]]++
			}
		}
	}

	isList := map[string]bool{}
	for name, n := range counts {
		next := 0
		for items[fmt.Sprintf("%s[%d]", name, next)] {
			next++
		}
		isList[name] = next == n
	}
	return isList
}
