package main

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
)

const kazooID = "locks from Python beside kazoo"

// besideKazoo compares the free locks of both libraries for Python at the same member of coord.
func (b *bench) besideKazoo() error {
	err := b.provide("kazoo", "/usr/lib/python3/dist-packages/kazoo", ".",
		"apt-get update -qq", "apt-get install -y -qq --no-install-recommends python3-kazoo")
	if err != nil {
		return err
	}
	return errors.Join(b.locksAt("one member", 1), b.locksAt("a follower of three", 3))
}

func (b *bench) locksAt(where string, members int) error {
	s, err := b.start(portSystem, members)
	if err != nil {
		return err
	}
	defer b.stop(s)

	follower := slices.IndexFunc(s.members, func(m system) bool { return m != s.system })
	member := s.members[max(follower, 0)].(*zkPort)
	for _, threads := range []int{1, libraryCallers} {
		what := fmt.Sprintf("lock cycles at %s, %d at a time", where, threads)
		if err := b.compareLocks(what, member, threads); err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
	}
	return nil
}

func (b *bench) compareLocks(what string, member *zkPort, threads int) error {
	python, endpoint := languages[0], "http://"+member.admin.addr
	names := []string{"kazoo", python.name}
	commands := []*exec.Cmd{
		exec.Command(python.interpreter, "testdata/kazoo_lock.py", member.addr, strconv.Itoa(threads)),
		python.command(endpoint, "windows", threads),
	}
	if old, ok := python.in(b.oldClients); ok {
		names = append(names, "the old library")
		commands = append(commands, old.command(endpoint, "windows", threads))
	}

	var scripts []*script
	for _, cmd := range commands {
		p, err := startScript(cmd, threads)
		if err != nil {
			return err
		}
		defer p.stop()
		scripts = append(scripts, p)
	}

	rates, err := libraryRun{bench: b}.windows(lockCycles, scripts)
	if err != nil {
		return err
	}
	for i, name := range names[:2] {
		b.report.add(what, perSecond, name, slices.Sorted(slices.Values(rates[i]))[b.repeats/2])
	}
	for i, name := range names[1:] {
		printRatio(name+", "+what, rates[i+1], "kazoo", rates[0])
	}
	return nil
}
