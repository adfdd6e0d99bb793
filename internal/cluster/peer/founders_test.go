package peer

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
)

// A restored member counts another member for its majority only if that one is empty, has the expected name, and lists the
// restored member.
func TestFoundersCheckAnswers(t *testing.T) {
	members := list(1, 2)
	for _, row := range []struct {
		answer  PeerInfo
		waiting string
	}{
		{PeerInfo{Name: "n2", Member: 2, Fresh: true, Members: members}, ""},
		{PeerInfo{Name: "n2", Member: 2, Fresh: true, Members: list(1, 2, 3)[1:]}, "the list of n2 lacks n1"},
		{PeerInfo{Name: "n3", Member: 3, Fresh: true, Members: list(1, 2, 3)}, `is named "n3"`},
		{PeerInfo{Name: "n2", Member: 2, Cluster: 9, Voters: []uint64{1, 2}, Members: members}, "belong to another cluster"},
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg := config(1, 1)
			cfg.Dial = func(context.Context, string) (net.Conn, error) {
				here, there := net.Pipe()
				go func() {
					defer there.Close()
					if o, err := readOpening(there); o.kind == openVersion {
						_ = send(there, openVersion, make([]byte, 8))
					} else if err == nil {
						_, _ = there.Write(meeting(row.answer))
					}
				}()
				return here, nil
			}
			n, err := New(cfg)
			if err != nil {
				t.Fatal(err)
			}
			founders, waiting, err := n.Founders(t.Context(), startedIntroduction(), members, 0)
			if err != nil || (founders != nil) != (row.waiting == "") || !strings.Contains(waiting, row.waiting) {
				t.Errorf("with %+v: founders %v, waiting %q, error %v; want to wait for %q", row.answer, founders, waiting, err, row.waiting)
			}
		})
	}
}
