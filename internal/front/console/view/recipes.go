package view

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/internal/front/handler"
	"github.com/coord-kv/coord/internal/protocol/errcode"
	"github.com/coord-kv/coord/internal/recipe"
	"github.com/coord-kv/coord/internal/recipe/appconfig"
	"github.com/coord-kv/coord/internal/recipe/once"
	"github.com/coord-kv/coord/internal/recipe/queue"
	"github.com/coord-kv/coord/op"
)

// services lists services, the least healthy first.
func (h history) services(ctx context.Context, x handler.Request, q *Query) (any, error) {
	all, err := handler.ListServices(ctx, x, nil)
	if err != nil {
		return nil, err
	}
	down, _ := h.downServices(x)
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
	all, err := handler.ResolveService(ctx, x, &spec.Resolve{ServiceName: spec.ServiceName{Service: q.Name}})
	if err != nil {
		return nil, err
	}
	urgency := map[string]int{"warning": 1, "critical": 2}
	slices.SortStableFunc(all.Instances, func(a, b spec.Instance) int { return urgency[b.Status] - urgency[a.Status] })
	return cut(all.Instances, 0, q), nil
}

type queueInfo struct {
	spec.Queue
	Partial bool `json:"partial"` // not all claims were read
	taken   []queue.Item
	hung    int64 // how many of these were taken long ago
}

// readQueue is handler.ReadQueue with a bound: see queue.Taken for left.
func readQueue(ctx context.Context, x handler.Request, name string, left *int) (i queueInfo, _ error) {
	q, err := queue.New(x, name)
	if err != nil {
		return i, err
	}
	n, errLengths := q.Lengths(ctx, op.ReadOptions{})
	i.taken, err = q.Taken(ctx, left)
	available, oldest := x.State().Backlog(op.Join(queue.Dir, name))

	i.Queue = spec.Queue{
		Queue: name, Length: n.Len, Received: int64(len(i.taken)), Delayed: max(0, n.Len-int64(available+len(i.taken))), Failed: n.Failed,
		MaxItems: n.Items, MaxAttempts: n.Attempts, Oldest: oldest,
		RetryDelay: new(spec.Duration(max(0, cmp.Or(n.RetryDelay, queue.DefaultRetryDelay)))),
	}
	i.Partial = *left < 0
	for _, item := range i.taken {
		i.ReceivedSince = cmp.Or(i.ReceivedSince, item.Claimed)
		if older(x, item.Claimed, longTaken) {
			i.hung++
		}
	}
	return i, errcode.Explain(cmp.Or(errLengths, err), op.NoNode, "there is no queue %s", name)
}

// queues lists queues: those with long-taken or failed items first, then the longest.
func queues(ctx context.Context, x handler.Request, q *Query) (any, error) {
	list, hidden, err := names(x, queue.Dir, q)
	if err != nil {
		return nil, err
	}
	all, err := describe(page[string]{Rows: list, Hidden: hidden}, func(name string) (queueInfo, error) {
		return readQueue(ctx, x, name, new(maxChecked))
	})
	slices.SortStableFunc(all.Rows, func(a, b queueInfo) int {
		return cmp.Or(cmp.Compare(b.hung, a.hung), cmp.Compare(b.Failed, a.Failed), cmp.Compare(b.Length, a.Length))
	})
	return cut(all.Rows, all.Hidden, q), err
}

// queueItems shows a queue with the first of its taken, other and failed items.
func queueItems(ctx context.Context, x handler.Request, q *Query) (any, error) {
	info, errInfo := readQueue(ctx, x, q.Name, new(20*maxChecked))
	failed, errFailed := handler.ListFailedItems(ctx, x, &spec.PageNamed{Named: spec.Named{Name: q.Name}, Page: spec.Page{Limit: q.Limit}})
	if err := cmp.Or(errInfo, errFailed); err != nil {
		return nil, err
	}
	for i := range failed.Items {
		failed.Items[i].Value = spec.Value{Data: new(preview(failed.Items[i].Bytes()))}
	}

	source, _ := queue.New(x, q.Name) // readQueue has checked the name
	others, _, _, errOthers := source.Items(ctx, queue.Page{Limit: int32(len(info.taken) + q.Limit)}, op.ReadOptions{})
	others = slices.DeleteFunc(others, func(i queue.Item) bool { return i.Claim != 0 })
	shown := page[queue.Item]{Rows: slices.Concat(first(info.taken, q.Limit), first(others, q.Limit))}
	items, err := describe(shown, func(i queue.Item) (any, error) {
		err := source.Complete(ctx, &i)
		return map[string]any{
			"id": i.ID, "data": preview(i.Data), "priority": i.Priority, "pushed": i.Pushed, "attempts": i.Attempts, "due": int64(i.Due),
			"reason": i.Reason, "taken": int64(i.Claimed), "session": i.Session, "consumer": handler.ConsumerName(x, i.Session),
		}, err
	})
	return map[string]any{"info": info, "items": items.Rows, "failed": failed.Items}, cmp.Or(recipe.Unless(errOthers, op.NoNode), err)
}

type job struct {
	spec.Once
	Concerns []concern `json:"concerns,omitempty"`
}

// failure matches what coord records for a failed program. Any other status is a user's text.
var failure = regexp.MustCompile(`^(exit code -?[1-9]\d*|panic)$`)

func readJob(ctx context.Context, x handler.Request, name string) (job, error) {
	o, err := handler.ReadOnce(ctx, x, &spec.Named{Name: name})
	if err != nil { // bad_request stands for a damaged record, which must not hide other jobs
		return job{spec.Once{Once: name}, []concern{{Name: name, Kind: "damaged"}}}, recipe.Unless(err, op.BadRequest)
	}

	j := job{Once: *o}
	if r := o.Run; r != nil && r.Overdue {
		j.Concerns = []concern{{Name: name, Kind: "overdue", Since: r.Since, Detail: fmt.Sprint(uint64(r.Token))}}
	} else if o.State == "unfinished" {
		j.Concerns = []concern{{Name: name, Kind: "unfinished"}}
	}
	if r := o.Last; r != nil && (r.Failed || failure.MatchString(r.Status)) {
		j.Concerns = append(j.Concerns, concern{Name: name, Kind: "failed_run", Since: r.Ended, Detail: r.Status})
	}
	return j, nil
}

// jobs lists jobs by name. Those of the first maxJobs that need attention come first.
func jobs(ctx context.Context, x handler.Request, q *Query) (any, error) {
	list, hidden, errNames := names(x, once.Dir, q)
	urgent := slices.DeleteFunc(slices.Clone(first(list, maxJobs)), func(name string) bool {
		j, err := readJob(ctx, x, name)
		return err != nil || j.Concerns == nil
	})
	list = slices.DeleteFunc(list, func(name string) bool { _, found := slices.BinarySearch(urgent, name); return found })
	all, err := describe(cut(append(urgent, list...), hidden, q), func(name string) (job, error) { return readJob(ctx, x, name) })
	return all, cmp.Or(errNames, err)
}

// configs lists applications with their newest versions.
func configs(ctx context.Context, x handler.Request, q *Query) (any, error) {
	all, err := handler.ListConfigs(ctx, x, nil)
	if err != nil {
		return nil, err
	}
	list := slices.DeleteFunc(all.Apps, func(app string) bool { return !q.matches(app) })
	return describe(cut(list, all.Hidden, q), func(app string) (spec.ConfigVersion, error) {
		history, err := handler.ReadConfigHistory(ctx, x, &spec.AppKey{AppName: spec.AppName{App: app}})
		if err != nil || len(history.Versions) == 0 {
			return spec.ConfigVersion{App: app}, err
		}
		return history.Versions[0].ConfigVersion, nil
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
		ETag      string            `json:"etag,omitempty"` // for If-Match, if the application exists
		MayWrite  bool              `json:"may_write"`
		MayAdd    bool              `json:"may_add"`
		MayDelete bool              `json:"may_delete"`
	}{ConfigVersion: handler.NewConfigVersion(q.Name, c.Version), Values: c.Values}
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
