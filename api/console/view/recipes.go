package view

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/coord-kv/coord/api/handler"
	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/op"
)

// services lists services, the least healthy first.
func (h history) services(ctx context.Context, x handler.Request, q *Query) (any, error) {
	all, err := handler.ListServices(ctx, x, nil)
	if err != nil {
		return nil, err
	}
	down, _ := h.downServices(x, math.MaxInt)
	for _, c := range down {
		if c.Kind == "empty" {
			all.Services = append(all.Services, spec.Service{Name: c.Name, Tags: []string{}})
		}
	}
	list := slices.DeleteFunc(all.Services, func(s spec.Service) bool { return !q.matches(s.Name) && !q.matches(s.Tags...) })
	slices.SortStableFunc(list, func(a, b spec.Service) int {
		return cmp.Or(min(a.Passing, 1)-min(b.Passing, 1), b.Critical-a.Critical, b.Warning-a.Warning)
	})
	return cut(list, all.Hidden, q), nil
}

// service lists the instances of a service, the least healthy first.
func service(ctx context.Context, x handler.Request, q *Query) (any, error) {
	all, err := handler.ResolveService(ctx, x, &spec.Resolve{Service: q.Name})
	if err != nil {
		return nil, err
	}
	urgency := map[string]int{"warning": 1, "critical": 2}
	slices.SortStableFunc(all.Instances, func(a, b spec.Instance) int { return urgency[b.Status] - urgency[a.Status] })
	return cut(all.Instances, 0, q), nil
}

// configs lists applications with their newest versions.
func configs(ctx context.Context, x handler.Request, q *Query) (any, error) {
	all, err := handler.ListConfigs(ctx, x, nil)
	if err != nil {
		return nil, err
	}
	list := slices.DeleteFunc(all.Apps, func(app string) bool { return !q.matches(app) })
	return describe(cut(list, all.Hidden, q), func(app string) (spec.ConfigVersion, error) {
		versions, err := appconfig.New(x).History(ctx, app, op.ReadOptions{})
		if err != nil || len(versions) == 0 {
			return spec.ConfigVersion{App: app}, err
		}
		return handler.NewConfigVersion(app, versions[0]), nil
	})
}

// application shows the values of a configuration, and whether the caller may change them. The
// API's response changes with every write to the cluster, so the socket would keep sending it.
func application(ctx context.Context, x handler.Request, q *Query) (any, error) {
	c, err := appconfig.New(x).Get(ctx, q.Name, op.ReadOptions{})
	if err != nil {
		return nil, err
	}

	out := struct {
		spec.ConfigVersion
		Values    map[string]string `json:"values"`
		LeftOut   []string          `json:"left_out,omitempty"`
		ETag      string            `json:"etag,omitempty"` // for If-Match, if the application exists
		MayWrite  bool              `json:"may_write"`
		MayAdd    bool              `json:"may_add"`
		MayDelete bool              `json:"may_delete"`
	}{ConfigVersion: handler.NewConfigVersion(q.Name, c.Version), Values: c.Values, LeftOut: c.LeftOut}
	if c.Node.Czxid != 0 {
		out.ETag = spec.JSON.ETag(c.Tag())
	}

	// Each commit writes the application's node, and creates a version in its history.
	dir := op.Join(appconfig.Dir, q.Name)
	allowed, denied := handler.RightsAt(x.State(), dir, x.Auth())
	inHistory, _ := handler.RightsAt(x.State(), op.Join(dir, ".history"), x.Auth())
	out.MayWrite = allowed&^denied&op.Write != 0 && inHistory&op.Make != 0
	out.MayAdd = out.MayWrite && allowed&op.Make != 0
	out.MayDelete = out.MayWrite && allowed&op.Remove != 0
	return out, nil
}
