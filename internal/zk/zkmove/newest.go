package zkmove

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/cluster/backup"
	"github.com/coord-kv/coord/internal/protocol/jute"
)

// Extent says how far the files of one server reach. The server is ZooKeeper's or coord's.
type Extent struct {
	Name    string `json:"name"`
	Running string `json:"running,omitempty"` // what shows that the server runs; the other fields are empty then

	Cluster uint64   `json:"cluster,omitempty"` // coord only
	ID      uint64   `json:"id"`
	Voters  []uint64 `json:"voters"` // empty if they are unknown
	Needed  int      `json:"needed"` // how many voters must stop, so that no quorum can form without one of them

	// Of two servers, the one with the higher value has everything that both have committed. It is a member's last term and index,
	// or ZooKeeper's last zxid and the last one in its logs. The latter prefers logs to a snapshot that came from the leader.
	Last [2]uint64 `json:"last"`
	// Partial says that the server has no data, or has lost some that it may have acknowledged.
	Partial bool `json:"partial,omitempty"`
}

// Newest returns the index of the server that has every acknowledged write. Who led doesn't matter: a majority commits without its
// leader's disk. With minority, Newest accepts servers that can't prove this.
func Newest(all []Extent, minority bool) (int, error) {
	newest := -1
	for i, x := range all {
		switch {
		case x.Running != "":
			return 0, &Error{x.Name, -1, "its server is running: " + x.Running, stopServer}
		case x.Last == [2]uint64{}:
		case newest >= 0 && x.Cluster != all[newest].Cluster:
			return 0, &Error{x.Name, -1, "it belongs to another cluster than " + all[newest].Name, "name only the servers of one cluster"}
		case newest < 0 || slices.Compare(x.Last[:], all[newest].Last[:]) > 0:
			newest = i
		}
	}
	if newest < 0 {
		return 0, &Error{"", -1, "none of the stopped servers has data", "check the directories, and that the servers can be reached"}
	}
	best := all[newest]
	// An empty directory is no vote: a member that has never joined looks like one whose volume isn't mounted.
	whole := map[uint64]bool{}
	var partial []string
	for _, x := range all {
		if x.Partial {
			partial = append(partial, x.Name)
		} else if slices.Contains(best.Voters, x.ID) {
			whole[x.ID] = true
		}
	}
	if len(whole) < best.Needed && !minority {
		why := fmt.Sprintf("these are the files of %d of %s, and the others may have acknowledged later writes", len(whole), phrase.Plural(len(best.Voters), "voter"))
		if len(partial) > 0 {
			why += "; empty or damaged: " + strings.Join(partial, ", ")
		}
		return 0, &Error{"", -1, why, fmt.Sprintf("bring back the files of %d voters, and check that their volumes are mounted; "+
			"if they are lost for good, or never had data, accept the risk with --minority", best.Needed)}
	}
	return newest, nil
}

const stopServer = "stop it, and keep it from restarting; only --check works while it runs"

// MemberExtent describes the data directory of a member of coord.
func MemberExtent(dir string) (Extent, error) {
	x := Extent{Name: dir}
	if backup.InUse(dir) {
		x.Running = "its socket accepts connections"
		return x, nil
	}
	end, err := backup.ReadEnd(dir)
	if err != nil {
		return x, err
	}
	x.Cluster = end.Cluster
	x.ID = end.Member
	x.Voters = end.Voters
	x.Needed = len(end.Voters)/2 + 1
	x.Last, x.Partial = [2]uint64{end.Last.Term, end.Last.Index}, end.Truncated || end.Last.Index == 0
	return x, nil
}

// Extent describes the files of a ZooKeeper server. Only zoo.cfg has the voters.
func (d Dirs) Extent() (Extent, error) {
	x := Extent{Name: cmp.Or(d.config, d.Snapshots), Running: d.running()}
	if x.Running != "" {
		return x, nil
	}
	if v, err := ReadVoter(d.config); d.config != "" && err == nil { // an observer's files, or a copy without myid, still have data
		x.ID = v.ID
		x.Voters = v.Voters
		x.Needed = v.Needed
	}
	snapshots, _, err := list(d.Snapshots, "snapshot")
	if err != nil {
		return x, err
	}
	logged, err := d.lastLogged()
	last := logged
	if len(snapshots) > 0 {
		last = max(last, snapshots[len(snapshots)-1].zxid)
	}
	x.Last, x.Partial = [2]uint64{uint64(last), uint64(logged)}, last == 0
	return x, err
}

// lastLogged returns the highest zxid in the logs, or 0.
func (d Dirs) lastLogged() (zxid int64, err error) {
	logs, _, err := list(d.Logs, "log")
	for i := len(logs) - 1; i >= 0 && zxid == 0 && err == nil; i-- {
		err = withFile(logs[i].path, func(r io.Reader) error {
			s := newStream(logs[i].path, r)
			s.upTo(headerBytes)
			for body, _ := s.record(); body != nil; body, _ = s.record() {
				r := jute.NewReader(body)
				_ = r.Long()
				_ = r.Int()
				one := r.Long()
				zxid = max(zxid, one)
			}
			return s.err
		})
	}
	return zxid, err
}

// Servers is the Source that has the directories of one or more servers of an ensemble. An import reads the newest.
type Servers []Dirs

// Contain reports whether a file with this name would be in one of the directories.
func (all Servers) Contain(name string) bool {
	return slices.ContainsFunc(all, func(d Dirs) bool { return d.Contain(name) })
}

func (all Servers) read(j *job) error {
	if len(all) == 1 {
		_, err := os.Stat(filepath.Join(all[0].Snapshots, epochFile))
		if err == nil && !j.Running {
			j.report.add(Warning, "these are the files of one server of an ensemble: they have every acknowledged write only if they are the newest of a majority")
		}
		return all[0].read(j)
	}
	var extents []Extent
	for _, d := range all {
		x, err := d.Extent()
		if err != nil {
			return err
		}
		if j.Running && x.Running != "" {
			return d.read(j) // while they run, any will do
		}
		extents = append(extents, x)
	}
	newest, err := Newest(extents, true)
	if err != nil {
		return err
	}
	if _, err := Newest(extents, false); err != nil {
		j.report.add(Warning, err.Error())
	}
	j.report.Newest = extents[newest].Name
	return all[newest].read(j)
}
