package core

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/op"
	"github.com/coord-kv/coord/op/wire"
)

// options compares the options that must be the same on all members. A difference is only reported: members differ during each
// rolling change, so refusing one would make such a change impossible.
type options struct {
	c        *Core
	ticks    int    // until the next comparison
	reported string // the cause of the condition; empty if there is none
}

// optionsTicks is the number of ticks between two comparisons: 2 seconds by default.
const optionsTicks = 40

func (o *options) tick() {
	c := o.c
	o.ticks--
	if o.ticks > 0 || len(c.cfg.SharedOptions) == 0 {
		return
	}
	o.ticks = optionsTicks
	names := slices.Sorted(maps.Keys(c.cfg.SharedOptions))
	payload := wire.Uint(nil, uint64(len(names)))
	for _, name := range names {
		payload = wire.String(wire.String(payload, name), c.cfg.SharedOptions[name])
	}
	others := slices.DeleteFunc(c.members(), func(m op.MemberStatus) bool { return m.Self || m.Speaks == 0 })
	for _, other := range others {
		c.send(other.ID, true, FrameOptions, payload)
	}
	var differences []string
	for _, name := range names {
		mine := c.cfg.SharedOptions[name]
		var differing []string
		for _, other := range others {
			// Another release may lack the option.
			if theirs, has := c.contacts.of(other.ID).options[name]; has && theirs != mine {
				differing = append(differing, fmt.Sprintf("%q on %s", theirs, c.Name(other.ID)))
			}
		}
		if len(differing) > 0 {
			differences = append(differences, fmt.Sprintf("%s is %q on %s, but %s", name, mine, c.Name(c.cfg.Self), strings.Join(differing, " and ")))
		}
	}
	c.reportCause(condition.OptionsDiffer, &o.reported, strings.Join(differences, "; "))
}

func (o *options) receive(from uint64, payload []byte) error {
	r := wire.NewReader(payload)
	theirs := map[string]string{}
	for range r.Count(2) {
		name := r.String()
		theirs[name] = r.String()
	}
	if err := r.Done(); err != nil {
		return err
	}
	o.c.contacts.edit(from).options = theirs
	return nil
}
