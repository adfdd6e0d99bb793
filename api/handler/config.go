package handler

import (
	"context"
	"errors"
	"slices"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/op"
)

// NewConfigVersion describes a version of the configuration of app.
func NewConfigVersion(app string, v appconfig.Version) spec.ConfigVersion {
	return spec.ConfigVersion{
		App: app, Version: v.Number, Author: v.Author, Comment: v.Comment, Set: v.Set, Deleted: v.Deleted, RolledBackTo: v.RolledBack,
		Time: v.At, Zxid: v.Written,
	}
}

// NewConfig describes the configuration of app.
func NewConfig(app string, c appconfig.Config) *spec.Config {
	return &spec.Config{ConfigVersion: NewConfigVersion(app, c.Version), Values: c.Values, Next: c.Zxid, LeftOut: c.LeftOut}
}

// ListConfigs answers spec.ListConfigs.
func ListConfigs(ctx context.Context, x Request, _ *spec.None) (*spec.Apps, error) {
	all, err := readableNames(x, appconfig.Dir, spec.Page{})
	if err == nil {
		all.Names, err = appconfig.New(x).WithoutKafka(ctx, all.Names, op.ReadOptions{})
	}
	return &spec.Apps{Apps: all.Names, Omitted: all.Omitted}, err
}

// ReadConfigHistory lists the versions, or those that have changed a key.
func ReadConfigHistory(ctx context.Context, x Request, in *spec.AppKey) (*spec.ConfigHistory, error) {
	var direct []appconfig.Difference
	now, err := appconfig.New(x).Get(ctx, in.App, op.ReadOptions{})
	if err == nil {
		direct, _, err = appconfig.New(x).Direct(ctx, in.App, now)
	}
	if err != nil && !errors.Is(err, &op.Error{Code: op.TooLarge}) && !errors.Is(err, &op.Error{Code: op.Denied}) {
		return nil, err // after those two, the versions may still be readable
	}

	out := &spec.ConfigHistory{App: in.App, Versions: []spec.KeyVersion{}, Direct: keyChanges(direct, in.Key)}
	if in.Key != nil {
		out.Key = *in.Key
		list, err := appconfig.New(x).KeyHistory(ctx, out.App, out.Key, op.ReadOptions{})
		for _, v := range list {
			out.Versions = append(out.Versions, spec.KeyVersion{ConfigVersion: NewConfigVersion(out.App, v.Version), Value: &v.Value})
		}
		return out, err
	}
	list, err := appconfig.New(x).History(ctx, out.App, op.ReadOptions{})
	for _, v := range list {
		out.Versions = append(out.Versions, spec.KeyVersion{ConfigVersion: NewConfigVersion(out.App, v)})
	}
	return out, err
}

// DiffConfig compares a version with another one, or with the current configuration.
func DiffConfig(ctx context.Context, x Request, in *spec.AppVersions) (*spec.ConfigDiff, error) {
	if in.Key != nil {
		if err := appconfig.CheckKey(*in.Key); err != nil {
			return nil, err
		}
	}
	s := appconfig.New(x)
	a, err := s.At(ctx, in.App, in.From, op.ReadOptions{})
	if err != nil {
		return nil, err
	}
	var b appconfig.Config
	if in.To == 0 {
		b, err = s.Get(ctx, in.App, op.ReadOptions{})
	} else {
		b, err = s.At(ctx, in.App, in.To, op.ReadOptions{})
	}
	if err != nil {
		return nil, err
	}

	direct, inherited, err := s.Direct(ctx, in.App, b)
	out := &spec.ConfigDiff{
		App: in.App, From: a.Number, To: b.Number, Changes: keyChanges(appconfig.Diff(a, b), in.Key),
		Direct: len(keyChanges(direct, in.Key)) > 0, DirectUnnamed: a.Number < b.Number && inherited.Unnamed,
		LeftOut: b.LeftOut,
	}
	for _, d := range out.Changes {
		if a.Number < b.Number && slices.Contains(inherited.Keys, d.Key) && len(keyChanges(direct, &d.Key)) == 0 {
			out.DirectKeys = append(out.DirectKeys, d.Key)
		}
	}
	return out, err
}

// keyChanges returns the differences of a key, or all if key is nil.
func keyChanges(all []appconfig.Difference, key *string) []spec.KeyChange {
	list := []spec.KeyChange{}
	for _, d := range all {
		if key == nil || d.Key == *key {
			list = append(list, spec.KeyChange(d))
		}
	}
	return list
}
