package host

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/zk/zkmove/plan"
)

// For an init script, such as that of Debian's zookeeperd, systemctl ignores --now, and enable takes long. Its unit also stays
// active after the process has died, and then start does nothing.

func systemctl(args ...string) command { return append(command{"systemctl"}, args...) }

func (h *Host) unit(service plan.Side) string {
	if service == plan.ZooKeeper {
		return h.ZooUnit
	}
	return coordUnit
}

// properties returns the words of a unit's properties.
func properties(unit string, names ...string) (words []string, err error) {
	c := systemctl("show")
	for _, name := range names {
		c = append(c, "-p", name)
	}
	var out strings.Builder
	_, err = append(c, unit).run(nil, &out)
	for line := range strings.Lines(out.String()) {
		_, value, _ := strings.Cut(line, "=")
		words = append(words, strings.Fields(value)...)
	}
	return words, err
}

func isActive(unit string) bool { return systemctl("is-active", "--quiet", unit).quiet() == nil }

func hasExited(unit string) (bool, error) {
	state, err := properties(unit, "SubState")
	return slices.Contains(state, "exited"), err
}

// checkUsable returns an error if systemd lacks a unit.
func checkUsable(unit string) error {
	state, err := properties(unit, "LoadState")
	if len(state) > 0 && slices.Contains([]string{"not-found", "masked", "error", "bad-setting"}, state[0]) {
		return fmt.Errorf("systemd can't use the unit %s: it is %s", unit, state[0])
	}
	return err
}

// checkAlone returns an error if systemd would stop other units with this one.
func checkAlone(unit string) error {
	others, err := properties(unit, "RequiredBy", "RequisiteOf", "BoundBy", "ConsistsOf", "PropagatesStopTo")
	if len(others) > 0 {
		return fmt.Errorf("systemd would stop these units with %s: %s\n"+
			"next: with systemctl edit --full, remove %[1]s from their Requires=, Requisite=, BindsTo= and PartOf=; After= may stay", unit, strings.Join(others, " "))
	}
	return err
}

func (h *Host) Stop(service plan.Side) error {
	if service == plan.Coord && isActive(followUnit) {
		if err := systemctl("stop", followUnit).quiet(); err != nil && isActive(followUnit) { // it may have ended by itself
			return err
		}
	}
	unit := h.unit(service)
	state, err := systemctl("is-active", unit).run(nil, nil)
	if err != nil && !strings.HasSuffix(state, "activating") {
		return nil // the caller looks for the process too
	}
	if err := checkAlone(unit); err != nil { // as on a server that was down during the checks
		return err
	}
	return systemctl("stop", unit).quiet()
}

func (h *Host) Start(service plan.Side) error {
	unit, verb := h.unit(service), "start"
	exited, err := hasExited(unit)
	if err != nil {
		return err
	}
	if exited {
		verb = "restart"
	}
	if err := systemctl(verb, unit).quiet(); err != nil {
		log, _ := command{"journalctl", "--unit", unit, "--lines", "5", "--output", "cat", "--no-pager"}.run(nil, nil)
		return fmt.Errorf("%w\n%s", err, log)
	}
	return nil
}

func (h *Host) Enable(side plan.Side) error {
	switch side {
	case plan.ZooKeeper:
		return errors.Join(setEnabled(h.ZooUnit, true), setEnabled(coordUnit, false))
	case plan.Coord:
		return errors.Join(setEnabled(coordUnit, true), setEnabled(h.ZooUnit, false))
	}
	return setEnabled(coordUnit, true)
}

func setEnabled(unit string, want bool) error {
	switch enabled := systemctl("is-enabled", "--quiet", unit).quiet() == nil; {
	case enabled == want:
		return nil
	case want:
		return systemctl("enable", "--quiet", unit).quiet()
	}
	return systemctl("disable", "--quiet", unit).quiet()
}

// Follow starts the follower unless it runs. Its unit doesn't outlast a reboot.
func (h *Host) Follow() error {
	if isActive(followUnit) {
		return nil
	}
	unit := command{"systemd-run", "--quiet", "--collect", "--unit", followUnit, "-p", "Restart=on-abnormal"}
	return append(unit, h.atMember(move("follow", h.ZooCfg))...).quiet()
}
