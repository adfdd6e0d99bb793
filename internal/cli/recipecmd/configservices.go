package recipecmd

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"sync"

	"github.com/coord-kv/coord/coord/discovery"
	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/base/wakeup"
	"github.com/coord-kv/coord/internal/cli/command"
	algorithm "github.com/coord-kv/coord/internal/recipe/discovery"
)

// listedServices has the instances of the services that templates list. It follows a service from
// its first use, because a name can come from a value. One goroutine calls its methods.
type listedServices struct {
	a       *command.Invocation
	ctx     context.Context // of the followers
	changed chan string     // has the name of a service after a change; further changes before it is received are dropped
	stops   map[string]func()
	used    map[string][]discovery.Instance // the instances that templates have got since begin
	tasks   sync.WaitGroup

	mu    sync.Mutex
	known map[string][]discovery.Instance
}

func newListedServices(ctx context.Context, a *command.Invocation) *listedServices {
	return &listedServices{
		a: a, ctx: ctx, changed: make(chan string, 1), stops: map[string]func(){}, known: map[string][]discovery.Instance{},
	}
}

// unreadService is the error of a service that couldn't be read. Unlike a mistake in a template, it may pass without a change.
type unreadService struct {
	name string
	err  error
}

func (e *unreadService) Error() string {
	return fmt.Sprintf("couldn't read the instances of %s: %s", e.name, command.Reason(e.err))
}

// plainAddress matches what is safe in the configuration file of another program. A client that writes the node of an instance
// directly can store any text as the address, and so can the zone of an IPv6 address.
var plainAddress = lazy.Regexp(`^[\w.:%-]+$`)

// begin is called before the templates are executed. All of them then get the same instances.
func (l *listedServices) begin() { l.used = map[string][]discovery.Instance{} }

// list is the function service of templates. ctx limits the first read of a service.
func (l *listedServices) list(ctx context.Context, name string, tags []string) ([]discovery.Instance, error) {
	if err := algorithm.CheckName(name); err != nil {
		return nil, fmt.Errorf("%s", detail(err))
	}
	all, ok := l.used[name]
	if !ok {
		var err error
		if all, err = l.current(ctx, name); err != nil {
			return nil, &unreadService{name, err}
		}
		l.used[name] = all
	}
	matching := slices.DeleteFunc(slices.Clone(all), func(x discovery.Instance) bool {
		unusable := !plainAddress().MatchString(x.Address) || x.Port == 0 // nginx would refuse the whole file
		return unusable || slices.ContainsFunc(tags, func(t string) bool { return !slices.Contains(x.Tags, t) })
	})
	return discovery.InUse(matching), nil
}

func (l *listedServices) current(ctx context.Context, name string) (all []discovery.Instance, err error) {
	l.mu.Lock()
	all, ok := l.known[name]
	l.mu.Unlock()
	if !ok {
		limited, cancel := context.WithTimeout(ctx, l.a.Timeout)
		defer cancel()
		if all, err = discovery.Resolve(limited, l.a.Client, name); err != nil {
			return nil, err
		}
		l.assume(name, all)
	}
	if l.stops[name] == nil {
		following, stop := context.WithCancel(l.ctx)
		l.stops[name] = stop
		l.tasks.Go(func() { l.follow(following, name) })
	}
	return all, nil
}

// assume sets the instances of a service, unless newer ones are known.
func (l *listedServices) assume(name string, all []discovery.Instance) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, ok := l.known[name]; !ok {
		l.known[name] = all
	}
}

// dropUnused stops following the services that no template has listed since begin.
func (l *listedServices) dropUnused() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for name := range l.known {
		if _, used := l.used[name]; used {
			continue
		}
		if stop := l.stops[name]; stop != nil {
			stop()
		}
		delete(l.stops, name)
		delete(l.known, name)
	}
}

// follow keeps the instances of a service up to date until ctx ends.
func (l *listedServices) follow(ctx context.Context, name string) {
	for failed := false; ctx.Err() == nil; {
		for all, err := range discovery.Watch(ctx, l.a.Client, name) {
			switch {
			case ctx.Err() != nil:
				return
			case err != nil && !failed:
				l.a.Note("%v; the last ones stay in use", &unreadService{name, err})
			case err == nil && failed:
				l.a.Note("the instances of %s can be read again", name)
			}
			failed = err != nil
			if !failed {
				l.update(ctx, name, all)
			}
		}
		wakeup.Sleep(ctx, followPause)
	}
}

func (l *listedServices) update(ctx context.Context, name string, all []discovery.Instance) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ctx.Err() != nil || reflect.DeepEqual(all, l.known[name]) {
		return
	}
	l.known[name] = all
	select {
	case l.changed <- name:
	default:
	}
}
