package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/coord-kv/coord/coord"
)

// This experiment shows what watches of quiet nodes pay for the changes of other nodes that they
// have missed. Its rows are in the table of neighbours.

const (
	resumeID = "resumed watches beside busy neighbours"

	quietWatches  = 4000
	missedChanges = 30_000
)

func (b *bench) resumedWatches() error {
	row := "Go: resume one of " + number(quietWatches) + " quiet watches"
	err := b.compareResumes("coord", row)
	if b.binaries["coord-old"] != "" {
		err = errors.Join(err, b.compareResumes("coord-old", row+", previous release"))
	}

	b.report.printNeighbours(os.Stdout, b.markdown)
	return err
}

func (b *bench) compareResumes(system, row string) error {
	for column, changes := range map[string]int{emptyMember: 0, crowdedMember: missedChanges} {
		s, err := b.start(system, 1)
		if err != nil {
			return err
		}

		h := &host{server: s}
		cpu, err := h.resume(changes)
		s.stop()
		if err != nil {
			return fmt.Errorf("%s: %w", row, err)
		}
		b.report.add(row, "µs", column, 1e6*cpu.Seconds()/quietWatches)
	}
	return nil
}

// resume returns the member's CPU time for watches that start before that many changes.
func (h *host) resume(changes int) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	c, err := coord.New(coord.WithEndpoints("http://" + h.service().addr))
	if err != nil {
		return 0, err
	}
	defer c.Close()

	since, err := missChanges(ctx, c, changes)
	if err != nil {
		return 0, err
	}

	before := h.cpuOnceIdle(ctx)
	results := make(chan error, quietWatches)
	for i := range quietWatches {
		go func() {
			for _, err := range c.Watch(ctx, quietNode(i), coord.Since(since)) {
				results <- err
				return
			}
		}()
	}

	select {
	case err = <-results:
	case <-ctx.Done():
	}
	return h.cpuOnceIdle(ctx) - before, errors.Join(err, ctx.Err())
}

func quietNode(i int) string { return fmt.Sprint("/tenants/", i) }

// missChanges creates other nodes, and then one watched node. It returns the zxid before all these.
func missChanges(ctx context.Context, c *coord.Client, changes int) (coord.Zxid, error) {
	parent, err := c.Create(ctx, "/tenants", nil)
	if err != nil {
		return 0, err
	}

	const batch = 500
	for i := range changes / batch {
		txn := c.Txn()
		for j := range batch {
			txn.Create(fmt.Sprintf("/orders/%d/%036d", i, j), nil, coord.Parents())
		}
		if _, err := txn.Commit(ctx); err != nil {
			return 0, err
		}
	}

	_, err = c.Create(ctx, quietNode(0), nil)
	return parent.Stat.Czxid, err
}

// cpuOnceIdle waits until the member has nothing to do, and returns its CPU time. No message says
// when a quiet watch has caught up.
func (h *host) cpuOnceIdle(ctx context.Context) time.Duration {
	const window = 250 * time.Millisecond
	for {
		before := h.exactCPU()
		time.Sleep(window)
		if h.exactCPU()-before < window/50 || ctx.Err() != nil {
			return before
		}
	}
}
