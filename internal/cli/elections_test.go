package cli

import (
	"errors"
	"strings"
	"testing"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/election"
)

func TestTransferIsShown(t *testing.T) {
	withClient(t, "pending, repeated and finished", func(d *drill, c *coord.Client) {
		term, err := election.New(d.wrap(c), "x", election.Candidate("old")).Campaign(d.Context())
		d.check(err)
		d.shows(d.shell("coord elections transfer x --to old"), "old is already the leader or the next one, so nothing has changed")

		next := d.wrap(c)
		go election.New(next, "x", election.Candidate("next")).Campaign(d.Context())
		d.until("the transfer begins", func() bool { return d.shell("coord elections transfer x --by ann --to "+next.ID()).code == 0 })
		d.shows(d.shell("coord elections show x"), "transfer the leader was asked to stop; next begins after that")
		d.shows(d.shell("coord elections ls"), "x old (transfer pending)")
		d.shows(d.shell("coord elections transfer x --to next"), "nothing has changed")

		if err := term.Resign(d.Context()); !errors.Is(err, election.ErrNotLeader) {
			d.Fatalf("Resign after a transfer: got %v, want ErrNotLeader", err)
		}
		d.until("next leads", func() bool { return strings.Contains(d.must("coord elections show x -o json"), `"candidate":"next"`) })
		d.shows(d.shell("coord elections show x"), "old … transferred ann")
		d.shows(d.shell("coord elections show x -o json"), `"released":"broken","by":"ann","transferred":true`)
	})
}
