package cli

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coord-kv/coord/internal/cluster/peer"
	"github.com/coord-kv/coord/internal/health"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/test/testenv"
)

func (d *drill) restart(n *drillNode) {
	n.halt()
	d.startAll()
}

func TestMayStopEveryYesCounts(t *testing.T) {
	testenv.Long(t)
	for name, run := range map[string]func(*drill){
		"the first yes is for a member that is cut off": func(d *drill) {
			d.nodes[2].cutOff.Store(true)
			d.mayStop("n3", "--timeout 30s", 0, "n3 may stop: it doesn't serve…it can't confirm that a majority remains")
			d.nodes[2].cutOff.Store(false)
			d.startAll()
			d.mayStop("n2", "--timeout 5s", 4, "n3 has the turn to stop")
			d.shows(d.shell("coord members rm n2 --timeout 5s"), "waiting for n3 to restart")
		},
		"a member is cut off after another one's yes": func(d *drill) {
			d.mayStop("n2", "", 0, "n2 may stop")
			d.nodes[2].cutOff.Store(true)
			d.mayStop("n3", "--timeout 30s", 4, "n2 had claimed the turn to stop when this member last reached it")
			time.Sleep(5 * time.Minute)
			d.mayStop("n3", "--timeout 1s", 0, "it doesn't serve")
		},
		"a forced yes": func(d *drill) {
			d.mayStop("n2", "", 0, "n2 may stop")
			d.mayStop("n3", "--force", 0, "n3 may stop: forced, although n2 has the turn to stop; the cluster may be unavailable")
			d.restart(d.nodes[1])
			d.mayStop("n1", "--timeout 2s", 4, "n3 has the turn to stop")
		},
		"a removal waits, also under a leader that has started since": func(d *drill) {
			d.mayStop("n2", "", 0, "n2 may stop")
			d.restart(d.nodes[0])
			d.must("coord members lead n1")
			d.shows(d.shell("coord members rm n3 --timeout 10s"), "waiting for n2 to restart, or its turn to stop to end")
			d.nodes[2].halt()
			d.must("coord members rm n3 --cancel")
		},
		"a dead voter is removed while hooks wait for it": func(d *drill) {
			d.nodes[2].halt()
			var wg sync.WaitGroup
			wg.Go(func() { d.mayStop("n2", "--pre-stop --timeout 1m", 0, "n3 is down") })
			time.Sleep(10 * time.Second)
			d.must("coord members rm n3 --timeout 5s")
			wg.Wait()
		},
		"many calls at once": func(d *drill) {
			var wg sync.WaitGroup
			for range 100 {
				wg.Go(func() {
					if v := d.nodes[1].MayStop(health.StopRequest{}); !v.MayStop {
						d.Errorf("one of many calls gets a no: %s", v.Reason)
					}
				})
			}
			wg.Wait()
		},
	} {
		t.Run(name, func(t *testing.T) { runDrill(t, 3, defaultTick, run) })
	}
}

func TestMayStopDelaysPromotion(t *testing.T) {
	testenv.Long(t)
	runDrill(t, 1, defaultTick, func(d *drill) {
		n2 := d.newNode("n2", append(slices.Clone(d.nodes[0].cfg.Members), peer.Member{Name: "n2", Addr: "n2:7071"}))
		defaultTick(d, n2)
		d.nodes = append(d.nodes, n2)
		d.start(n2)
		d.must("coord members add n2 --learner --timeout 1m")
		d.startAll()
		d.mayStop("n2", "--timeout 1s", 0, "n2 may stop: it has no vote")
		d.shows(d.shell("coord members promote n2 --timeout 10s"), "waiting for n2 to restart")
		d.shows(d.shell("coord members ls"), "1 voter")
		d.restart(n2)
		d.shows(d.shell("coord members ls"), "2 voters")
	})
}

func TestMayStopSeesOwnFaults(t *testing.T) {
	testenv.Long(t)
	withList := func(d *drill, n *drillNode) {
		defaultTick(d, n)
		n.cfg.Conditions = condition.NewList(n.cfg.Logger)
	}
	t.Run("an edit that only the next check finds", func(t *testing.T) {
		typo := errors.New("unknown option")
		runDrill(t, 3, func(d *drill, n *drillNode) {
			withList(d, n)
			n.front.Examine = func(context.Context) { n.cfg.Conditions.Set(condition.NextStart, "config", typo) }
		}, func(d *drill) {
			d.mayStop("n2", "--timeout 2s", 4, "n2 may not stop yet\nits next start would fail (config: unknown option)\n--force")
			d.mayStop("n2", "--pre-stop --timeout 10s", 0, "although its next start would fail")
			typo = nil
			d.mayStop("n2", "--timeout 1s", 0, "n2 may stop")
		})
	})
	for kind, subject := range map[*condition.Kind]string{condition.NextStart: condition.LostFiles, condition.DirectoryMoved: ""} {
		t.Run(kind.Name+" holds a hook until it is released", func(t *testing.T) {
			runDrill(t, 1, withList, func(d *drill) {
				d.nodes[0].cfg.Conditions.Raise(kind, subject, "no disk")
				d.mayStop("n1", "--pre-stop --timeout 1m", 4, "the only copy of some data (no disk)\ncoord backup…--force")
				var wg sync.WaitGroup
				wg.Go(func() { d.mayStop("n1", "--pre-stop --timeout 1m", 0, "n1 may stop: forced") })
				time.Sleep(10 * time.Second)
				d.mayStop("n1", "--force", 0, "n1 may stop: forced, although its memory")
				wg.Wait()
				d.mayStop("n1", "--timeout 1s", 4, "the only copy")
			})
		})
	}
}
