package server

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/memory"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/limits/budget"
	"github.com/coord-kv/coord/internal/server/config"
	"github.com/coord-kv/coord/op"
)

// nextStartInterval is the time between two runs of the checks of a start.
const nextStartInterval = 5 * time.Second

// nextStart runs the checks of a start while the member runs, with the options that the next start would get. It also compares the
// running options with the state. Only run does that, because the checks may wait for the disk.
type nextStart struct {
	conditions *condition.List
	running    *config.Config // DataDir is empty for a member in memory
	member     checkedMember
	socket     *adminSocket // nil if the member has none
	public     string       // an address at which other machines reach the member without a certificate; may be empty

	asked    chan chan struct{} // see update
	last     faults
	noSocket condition.Slot
}

// checkedMember is the part of member.Member that nextStart uses.
type checkedMember interface {
	Status() op.Status
	Access() *fsm.Access
	RepairFiles() error
	Whereabouts() (inPlace bool, movedTo string)
}

// run checks until ctx ends, which must be before the front ends stop. It also restores the administration socket.
func (n *nextStart) run(ctx context.Context) {
	for tick := time.Tick(nextStartInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			n.check(ctx)
		case done := <-n.asked:
			_ = n.member.RepairFiles() // it updates its conditions itself
			n.check(ctx)
			close(done)
		}
	}
}

// examineTimeout is how long coord doctor waits for the checks of files.
const examineTimeout = 2 * time.Second

// update waits for a new check, but no longer than examineTimeout.
func (n *nextStart) update(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, examineTimeout)
	defer cancel()
	done := make(chan struct{})
	select {
	case n.asked <- done:
	case <-ctx.Done():
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// check updates the conditions.
func (n *nextStart) check(ctx context.Context) {
	status := n.member.Status()
	found := n.faults(&status)
	if ctx.Err() != nil { // the stop may have closed what the checks look at
		return
	}
	for option := range n.last {
		n.conditions.Set(condition.NextStart, option, found[option])
	}
	for option, err := range found {
		n.conditions.Set(condition.NextStart, option, err)
	}
	n.last = found
	if n.socket != nil {
		n.keepSocket()
	}
	if n.public != "" && status.Ready { // before that, the member may lack the rules
		n.conditions.Set(condition.Option, "rules", checkOpen(n.public, n.member.Access()))
	}
	if n.running.AdminTokenFile != "" && status.Ready {
		n.conditions.Set(condition.Option, "admin-token-file", checkClosed(n.member.Access()))
	}
}

func (n *nextStart) keepSocket() {
	if movedTo, err := n.socket.restore(n.member); err != nil {
		n.noSocket.Raise(condition.NoAdminSocket, movedTo, err.Error())
	} else {
		n.noSocket.Clear()
	}
}

func (n *nextStart) faults(status *op.Status) faults {
	next, err := n.running.Reread()
	if err != nil {
		next = n.running
	}
	found := faults(CheckRestart(n.running, next, len(status.Members)))
	if err != nil {
		found.add("config", withoutTexts(err))
	}
	if n.running.DataDir != "" {
		found.add("max-data", checkLoadable(status.MemoryUsed, memory.Available()))
	}
	return found
}

// checkLoadable returns an error if a restart needs more memory than there is. The default of max-data prevents that.
func checkLoadable(data, memory int64) error {
	if most := budget.Of(memory).CollectorLimit(); data > most {
		return fmt.Errorf("the data takes %s, but %s of memory hold only about %s; delete data or add memory",
			phrase.Mebibytes(data), phrase.Mebibytes(memory), phrase.Mebibytes(most))
	}
	return nil
}

// checkOpen returns an error if the rules keep nobody out.
func checkOpen(addr string, access *fsm.Access) error {
	if access == nil || access.HasRules() {
		return nil
	}
	return fmt.Errorf("the cluster has no rules, so every caller that reaches %s may read, write and delete all nodes without an ACL: "+
		"add accounts and rules (see coord rules --help), or set insecure if you trust the network", addr)
}

// withoutTexts keeps only the places of the mistakes in a configuration, because their texts could quote a secret.
func withoutTexts(err error) error {
	var places []string
	if e, ok := errors.AsType[*config.Error](err); ok {
		for _, m := range e.Mistakes {
			places = append(places, m.Where)
		}
	}
	return fmt.Errorf("the file is invalid, incomplete or missing (%s); coord check-config names the mistakes", strings.Join(places, ", "))
}

// checkStorage reports directories whose files don't last.
func checkStorage(o *config.Config, conditions *condition.List) {
	for option, dir := range map[string]string{"data-dir": o.DataDir, "backup-dir": o.BackupDir} {
		if why := vfs.Volatile(dir); why != "" {
			conditions.Raise(condition.VolatileStorage, option, dir+" is "+why)
		}
	}
}
