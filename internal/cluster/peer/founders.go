package peer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
)

// Founders asks the listed members once, at the first start of a restored member. If a majority of the list can create
// the cluster, it returns the list with the ids of these members, and id 0 for the others. Otherwise it returns what to
// wait for. A member counts only if it supports stateVersion, that of the restored state: otherwise it would refuse the
// snapshot, and the cluster could never commit. failures has the errors of the requests, for the log.
//
// A member with other data delays the start even beside a majority: it may have newer data, or a shorter list.
func (n *Network) Founders(ctx context.Context, mine PeerInfo, list []Member, stateVersion uint32) (founders []Member, waiting string, failures error) {
	answers, errs := make([]PeerInfo, len(list)), make([]error, len(list))
	levels := make([]uint32, len(list))
	var asking sync.WaitGroup
	for i, m := range list {
		if m.Name != mine.Name {
			asking.Go(func() {
				dial := n.cfg.TLS.dialer(n.cfg.Dial, m.Name)
				answers[i], errs[i] = Meet(ctx, dial, m.Addr, mine)
				if errs[i] == nil && answers[i].Fresh {
					levels[i], errs[i] = askVersion(ctx, dial, m.Addr, mine.Name)
				}
			})
		}
	}
	asking.Wait()
	founders = slices.Clone(list)
	var missing, taken []string
	for i, m := range list {
		founders[i].ID = 0
		switch answer := answers[i]; {
		case m.Name == mine.Name:
			founders[i].ID = mine.Member
		case errs[i] != nil:
			missing = append(missing, fmt.Sprintf("%s (%s) hasn't answered", m.Name, m.Addr))
		case !answer.Fresh:
			taken = append(taken, m.Name)
		case answer.Name != m.Name:
			missing = append(missing, fmt.Sprintf("the member at the address of %s is named %q", m.Name, answer.Name))
		case indexOf(answer.Members, mine.Name) < 0:
			missing = append(missing, fmt.Sprintf("the list of %s lacks %s", m.Name, mine.Name))
		case levels[i] < stateVersion:
			missing = append(missing, fmt.Sprintf("%s runs an older release, which can't load state version %d: upgrade it", m.Name, stateVersion))
		default:
			founders[i].ID = answer.Member
		}
	}
	switch majority := len(list)/2 + 1; {
	case len(taken) > 0:
		waiting = fmt.Sprintf("these members belong to another cluster, or were restored too: %s. "+
			"For a test copy, give it a list with other addresses. "+
			"To use the backup on %s, stop them, move their files away, and start them on empty directories: only one member may be restored. "+
			"To keep their data instead, empty the directory of %[2]s, and replace that member", strings.Join(taken, ", "), mine.Name)
	case len(list)-len(missing) < majority:
		waiting = fmt.Sprintf("%s. %d of %d members must run: start the others on empty directories", strings.Join(missing, "; "), majority, len(list))
	default:
		return founders, "", nil
	}
	return nil, waiting, errors.Join(errs...)
}

// askVersion returns the highest state version that the member at addr may support.
func askVersion(ctx context.Context, dial Dial, addr, self string) (uint32, error) {
	body, err := ask(ctx, dial, addr, openVersion, []byte(self))
	if err != nil {
		return 0, err
	}
	d := decoder{rest: body}
	return uint32(d.uint64()), d.end()
}

func (n *Network) answerVersion(conn net.Conn, asker string) error {
	if err := n.cfg.TLS.verify(conn, asker); err != nil {
		_ = refuse(conn, err.Error())
		return err
	}
	return send(conn, openVersion, binary.BigEndian.AppendUint64(nil, uint64(n.cfg.MaxLevel)))
}
