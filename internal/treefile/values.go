package treefile

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/op"
)

// Values returns the nodes as the values of a configuration: db/url becomes db.url. It leaves out
// directories without data, and what a configuration keeps for itself: the top node and the history.
func (f *File) Values() (map[string]string, error) {
	if f.partial {
		return nil, errorAt(0, "the export lacks keys or their values; make it without --limit and --keys-only")
	}
	if len(f.ephemeral) > 0 {
		return nil, errorAt(0, "the keys of leases and sessions would never expire; remove them from the export: %s", some(f.ephemeral))
	}
	parents := map[string]bool{}
	for _, e := range f.entries {
		parents[op.Parent("/" + e.name)[1:]] = true
	}

	values, nodes := map[string]string{}, map[string]string{}
	for _, e := range f.entries {
		first, _, _ := strings.Cut(e.name, "/")
		isDirectory := e.data == nil || (len(e.data) == 0 && parents[e.name])
		if first == top || first == ".history" || isDirectory {
			continue
		}

		key := strings.ReplaceAll(e.name, "/", ".")
		if other, taken := values[key]; taken && other != string(e.data) {
			return nil, errorAt(e.line, "%.200q and %.200q become the same key, but their values differ; remove one", nodes[key], e.name)
		}
		if !utf8.Valid(e.data) {
			return nil, errorAt(e.line, "the value of %.200q is not UTF-8 text; remove it from the file", e.name)
		}
		values[key], nodes[key] = string(e.data), e.name
	}
	return values, nil
}

// warnOfNestedKeys names the keys of Consul or etcd that are too deep to be values of a
// configuration. Other files get no warning, because programs like Kafka keep their nodes there.
func (p *Plan) warnOfNestedKeys(want map[string]*entry) {
	var nested, mixed []string
	for path, e := range want {
		if e.hasData && op.Within(path, "/config") && op.Depth(path) > 3 {
			nested = append(nested, path)
			for op.Depth(path) > 3 {
				path = op.Parent(path)
			}
			if parent := want[path]; parent != nil && len(parent.data) > 0 {
				mixed = append(mixed, path)
			}
		}
	}
	if len(nested) == 0 {
		return
	}

	slices.Sort(nested)
	p.Warnings = append(p.Warnings,
		fmt.Sprintf("a configuration has only the keys directly below /config/APP, so its programs won't get %s: %s",
			phrase.Plural(len(nested), "key"), some(nested)),
		"to add nested keys with dots, as in db.url, run this for each APP after the import: "+
			"coord export /config/APP | coord config set APP -f - --format export")

	if len(mixed) > 0 {
		slices.Sort(mixed)
		p.Warnings = append(p.Warnings, "a key with keys below it isn't a value either, and can't become one in place, "+
			"so give coord config set a new name for the application of "+some(slices.Compact(mixed)))
	}
}
