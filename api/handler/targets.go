package handler

import (
	"context"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/recipe/discovery"
	"github.com/coord-kv/coord/op"
)

// ListTargets answers spec.ListTargets.
func ListTargets(ctx context.Context, x Request, in *spec.TargetQuery) (*[]spec.ScrapeTarget, error) {
	out := []spec.ScrapeTarget{}
	add := func(service string) error {
		list, _, err := discovery.New(x).Resolve(ctx, service, discovery.Query{Passing: in.Passing, Tags: in.Tags}, op.ReadOptions{})
		for i := range list {
			out = append(out, targetOf(&list[i]))
		}
		return err
	}
	if len(in.Services) == 0 {
		// Prometheus keeps its targets after an error, but drops them all at an empty list.
		if !mayReadSomeService(x.State().Access(), x.Auth()) {
			return nil, op.Errorf(op.Denied, "no rule lets you read a service; an administrator can grant read on %s, "+
				"or on some of its services", discovery.Dir)
		}

		_, err := eachName(x, discovery.Dir, spec.Page{}, func(name string) error {
			if discovery.CheckName(name) != nil {
				return nil // a node that is no service
			}
			return add(name)
		})
		return &out, err
	}
	for _, service := range slices.Compact(slices.Sorted(slices.Values(in.Services))) {
		if err := add(service); err != nil {
			return nil, err
		}
	}
	return &out, nil
}

// mayReadSomeService depends only on the rules: a team whose last instance has gone must get an
// empty list, or Prometheus would keep that instance.
func mayReadSomeService(a *fsm.Access, auth []op.Identity) bool {
	if a.Allows(discovery.Dir, auth, op.Read) {
		return true
	}
	for r := range a.Rules() {
		if op.Parent(r.Path) == discovery.Dir && a.Allows(r.Path, auth, op.Read) {
			return true
		}
	}
	return false
}

func targetOf(x *discovery.Instance) spec.ScrapeTarget {
	const prefix = "__meta_coord_"
	port := strconv.Itoa(int(x.Port))
	labels := map[string]string{
		prefix + "service": x.Service, prefix + "id": x.ID, prefix + "address": x.Address, prefix + "port": port,
		prefix + "status": string(x.Status),
		prefix + "tags":   "," + strings.Join(x.Tags, ",") + ",", // so that .*,v1,.* matches at any position
	}
	// Of several keys with the same label, the last one in byte order gets it. The others get the next free suffix: _2, _3.
	var displaced []string
	for _, key := range slices.Backward(slices.Sorted(maps.Keys(x.Meta))) {
		added := addLabel(labels, prefix+"meta_"+strings.Map(inLabel, key), x.Meta[key])
		if !added {
			displaced = append(displaced, key)
		}
	}
	for _, key := range displaced {
		for n, added := 2, false; !added; n++ {
			added = addLabel(labels, prefix+"meta_"+strings.Map(inLabel, key)+"_"+strconv.Itoa(n), x.Meta[key])
		}
	}
	return spec.ScrapeTarget{Targets: []string{net.JoinHostPort(x.Address, port)}, Labels: labels}
}

// addLabel adds a label and returns true, unless the name is taken.
func addLabel(labels map[string]string, name, value string) bool {
	_, taken := labels[name]
	if !taken {
		labels[name] = value
	}
	return !taken
}

// inLabel replaces a character that the name of a label can't have. Prometheus 2 refuses the whole list for one such name.
func inLabel(r rune) rune {
	if (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') || (r >= '0' && r <= '9') {
		return r
	}
	return '_'
}
