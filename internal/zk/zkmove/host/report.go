package host

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/coord-kv/coord/internal/cluster/backup"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/zk/zkmove"
	"github.com/coord-kv/coord/internal/zk/zkmove/plan"
)

// Local looks at each fence before the process, and at coord before ZooKeeper: a service that is found stopped after its fence stays
// so, and a follower places no fence once coord is frozen.
func (h *Host) Local() (r plan.Report, err error) {
	r.Name = h.Name
	if r.Record, err = h.Record(); err != nil {
		return r, err
	}
	if r.Coord.Fenced, err = exists(filepath.Join(h.CoordDir, zkmove.MemberFence)); err != nil {
		return r, err
	}
	r.Coord.Runs = backup.InUse(h.CoordDir)
	files, err := h.coordFiles()
	if err != nil {
		return r, err
	}
	r.Occupied = len(files) > 0
	r.Coord.HasData = storage.HasLog(h.CoordDir)
	if r.Origin, err = h.origin(); err != nil {
		return r, err
	}
	r.Marked = slices.Contains(files, storage.StandbyMark)
	if o, err := h.Options(); err == nil { // the checks report the error, which mustn't block the way back
		r.Member, r.Members = o.Name, strings.Join(slices.Sorted(slices.Values(o.Members)), ",")
	}

	dirs, c, err := h.zooKeeper()
	if err != nil {
		return r, err
	}
	r.ZooKeeper.Fenced = c.Fenced
	runs := dirs.Runs
	if voter, err := zkmove.ReadVoter(h.ZooCfg); err == nil { // again, the checks report the error
		runs, r.Voters = voter.Runs, len(voter.Voters)
		r.Leader = voter.Leads()
	}
	if r.ZooKeeper.Runs, err = runs(); err != nil {
		return r, err
	}
	c, err = dirs.Contents()
	r.ZooKeeper.HasData, r.Zxid = !c.Empty, c.Last
	switch {
	case c.Logged:
		r.Use = plan.Written
	case c.Elected:
		r.Use = plan.Elected
	}
	r.Known = err == nil
	return r, err
}

// coordFiles returns the entries of the data directory, without those of the file system and the marks.
func (h *Host) coordFiles() (names []string, err error) {
	entries, err := os.ReadDir(h.CoordDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		name := e.Name()
		system := name == "lost+found" || strings.HasPrefix(name, "aquota.") || (e.IsDir() && strings.ContainsAny(name[:1], ".~#@"))
		if !system {
			names = append(names, name)
		}
	}
	return names, nil
}

// Report describes the server. Why the files of a frozen service can't be read goes to Text.
func (h *Host) Report(ctx context.Context) (plan.Report, error) {
	r, err := h.Local()
	if err != nil {
		return r, err
	}
	var asked sync.WaitGroup
	if r.Coord.Runs {
		asked.Go(func() { r.Ready, r.Opening = h.Member(ctx) })
	}
	s, _ := zkmove.Ask(ctx, h.ClientPort, h.TLS) // an error says that nothing serves
	asked.Wait()
	r.Coord.Serves = s.Name == "coord"
	r.ZooKeeper.Serves = s.Name == "zookeeper"
	r.Coord.Runs = r.Coord.Runs || r.Coord.Serves
	r.ZooKeeper.Runs = r.ZooKeeper.Runs || r.ZooKeeper.Serves
	r.Follower = r.ZooKeeper.Serves && s.Mode == "follower"

	switch p := r.Record.Plan; {
	case p.Ballot == 0:
	case p.Side == plan.ZooKeeper && r.ZooKeeper.Frozen():
		r.ZooKeeper.Files, err = h.zooKeeperFiles()
	case p.Side != plan.ZooKeeper && r.Coord.Frozen():
		var m MemberFiles
		if m, err = h.memberFiles(r); err == nil {
			r.Coord.Files, r.Opening = &m.Extent, m.Opening
		}
	}
	if err != nil {
		fmt.Fprintf(&h.Text, "warning: ignoring the files on %s: %v\n", h.Name, err)
	}
	return r, nil
}

// leads reports whether ZooKeeper's leader runs here.
func (h *Host) leads() bool {
	voter, err := zkmove.ReadVoter(h.ZooCfg)
	return err == nil && voter.Leads() // the checks report the error
}

func (h *Host) zooKeeperFiles() (*zkmove.Extent, error) {
	voter, err := zkmove.ReadVoter(h.ZooCfg)
	if err != nil {
		return nil, err
	}
	x, err := voter.Extent()
	if err != nil {
		return nil, err
	}
	x.Name = h.Name
	return &x, nil
}

// MemberFiles describes the data directory of a stopped member.
type MemberFiles struct {
	zkmove.Extent
	Opening plan.Opening
}

func (h *Host) memberFiles(r plan.Report) (m MemberFiles, err error) {
	c := move("step", "files", "--coord-dir", h.CoordDir)
	if r.Record.Plan.Side == plan.Standby {
		c = append(c, "standby")
	}
	var out bytes.Buffer
	if _, err = as(coordUser, c).run(nil, &out); err == nil {
		err = json.Unmarshal(out.Bytes(), &m)
	}
	m.Name = h.Name
	return m, err
}

// ReadMemberFiles is for coord's user. Only with standby does it build the state, which takes time, and set Opening.
func ReadMemberFiles(dir string, standby bool) (m MemberFiles, err error) {
	m.Extent, err = zkmove.MemberExtent(dir)
	if err != nil || !standby || m.Last == [2]uint64{} {
		return m, err
	}
	s, err := backup.ReadDir(dir)
	if err != nil {
		return m, err
	}
	marked, err := exists(filepath.Join(dir, storage.StandbyMark))
	switch {
	case s.State.IsStandby():
		m.Opening = plan.Waits
	case !marked: // the member removes the mark once the opening is committed
		m.Opening = plan.Opened
	}
	return m, err
}
