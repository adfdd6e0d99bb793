package zkmove

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/internal/cluster/backup"
	"github.com/coord-kv/coord/op"
)

// Voter is a voting server of an ensemble, as its zoo.cfg describes it. As the Source of an import, it gives the state of a standby.
type Voter struct {
	Dirs
	Config  string   // the zoo.cfg
	ID      uint64   // myid; 0 for a server without an ensemble
	Voters  []uint64 // sorted
	Needed  int      // so many of them overlap every quorum
	highest uint64   // myid, including observers

	ports map[uint64]serverPorts // by myid
}

// serverPorts are those at which a server of an ensemble listens for the others: while it leads, and whenever it runs.
type serverPorts struct{ quorum, election int }

// isStandalone reports whether the server holds no elections, and needs no myid.
func (v *Voter) isStandalone() bool { return len(v.Voters) == 1 && v.highest == v.Voters[0] }

// ReadVoter reads a zoo.cfg, and the files that it refers to.
func ReadVoter(config string) (*Voter, error) {
	info, err := os.Stat(config)
	if err == nil && info.IsDir() {
		return nil, &Error{config, -1, "it is a directory", "name zoo.cfg, because it has the list of servers"}
	}
	values, err := readProperties(config)
	if err != nil {
		return nil, err
	}
	v := &Voter{Config: config, ports: map[uint64]serverPorts{}}
	v.Dirs, err = Locate(config, "")
	if err != nil {
		return nil, err
	}
	v.Logs, _ = filepath.Abs(v.Logs)
	if name := values["dynamicConfigFile"]; name != "" {
		name, err = resolve(config, name)
		if err == nil {
			values, err = readProperties(name)
		}
	}
	if err == nil {
		err = v.addServers(values)
	}
	if err != nil {
		return nil, err
	}
	if len(v.Voters) == 0 {
		v.Voters, v.Needed = []uint64{0}, 1
	}
	v.ID, err = v.myid()
	switch {
	case v.isStandalone():
		v.ID = v.highest
	case err != nil:
		return nil, err
	case !slices.Contains(v.Voters, v.ID):
		return nil, &Error{config, -1, fmt.Sprintf("server %d is none of the voters %d", v.ID, v.Voters), "use the voters; observers needn't be followed"}
	}
	return v, nil
}

// addressEnd matches the end of the first address in a line such as host:2888:3888:participant|host2:2888:3888.
var addressEnd = lazy.Regexp(`:(\d+):(\d+)(?::[a-zA-Z]+)?\s*(?:\||$)`)

func (v *Voter) addServers(values map[string]string) error {
	groups := false
	for key, value := range values {
		groups = groups || strings.HasPrefix(key, "group")
		number, ok := strings.CutPrefix(key, "server.")
		if !ok {
			continue
		}
		id, err := strconv.ParseUint(number, 10, 64)
		if err != nil {
			return &Error{v.Config, -1, key + " has no id of 0 or more", "correct that line, or import the files without move.sh and without --standby"}
		}
		v.highest = max(v.highest, id)
		addresses, _, _ := strings.Cut(value, ";")
		if m := addressEnd().FindStringSubmatch(addresses); m != nil {
			quorum, _ := strconv.Atoi(m[1])
			election, _ := strconv.Atoi(m[2])
			v.ports[id] = serverPorts{quorum, election}
		}
		if !isObserver(value) {
			v.Voters = append(v.Voters, id)
		}
	}
	slices.Sort(v.Voters)
	v.Needed = len(v.Voters)/2 + 1
	if groups { // with groups and weights, a quorum can be a minority
		v.Needed = len(v.Voters)
	}
	return nil
}

// isObserver reports whether the value of a line server.N is that of an observer.
func isObserver(value string) bool {
	addresses, _, _ := strings.Cut(value, ";")
	return strings.Contains(strings.ToLower(addresses)+"|", ":observer|")
}

func (d Dirs) myid() (uint64, error) {
	return readNumber(filepath.Join(filepath.Dir(d.Snapshots), "myid"))
}

func readNumber(name string) (uint64, error) {
	raw, err := os.ReadFile(name)
	if err != nil {
		return 0, unreadable(name, err)
	}
	line, _, _ := strings.Cut(string(raw), "\n")
	n, err := strconv.ParseUint(strings.TrimSpace(line), 10, 64)
	if err != nil {
		return 0, &Error{name, -1, "it has no number", "check that zoo.cfg is that of this server"}
	}
	return n, nil
}

// epoch returns that of the last leader with which the server has synchronized, or 0 if it has no ensemble.
func (v *Voter) epoch() (uint64, error) {
	name := filepath.Join(v.Snapshots, epochFile)
	_, err := os.Stat(name)
	if errors.Is(err, fs.ErrNotExist) && len(v.Voters) == 1 {
		return 0, nil
	}
	return readNumber(name)
}

func (v *Voter) read(j *job) error {
	if v.highest > highestServer {
		return &Error{v.Config, -1, fmt.Sprintf("server.%d has no id from 0 to %d", v.highest, highestServer), "use the import without a standby"}
	}
	j.Running = true
	err := v.Dirs.read(j)
	if err != nil {
		return err
	}
	epoch, err := v.epoch()
	if err != nil {
		return err
	}
	// Followers prove with the last record that they have the right log. One of an earlier epoch could still be truncated.
	t := tail{dir: v.Logs, last: j.zxid - 1, offsets: map[string]int64{}}
	_, err = t.read(false)
	if err != nil {
		return err
	}
	last := slices.IndexFunc(t.changes, func(c op.Replayed) bool { return c.Verb == 0 && c.Zxid == op.Zxid(j.zxid) })
	if last < 0 || epoch > uint64(j.zxid)>>32 {
		return &Error{v.Logs, -1, "the log has no write since the server last joined a leader", "connect any client to ZooKeeper, and import again"}
	}
	j.origin = fsm.Origin{Time: t.changes[last].Time, Checksum: t.changes[last].Checksum, Digest: j.digest, Voters: v.Voters, Needed: v.Needed}
	myid, _ := v.myid()
	highest := min(max(v.highest, myid, 1), highestServer)
	j.minZxid = op.Zxid(highest+1) << 56 // above the ids of all sessions to come
	if j.minZxid > backup.ZxidAt(time.Now()) {
		j.report.addf(Differs, "zxids continue above the ids of server %d, which are ahead of coord's clock: later restores need --above", highest)
	}
	for owner, paths := range j.owned {
		for _, path := range paths {
			if _, alive := j.sessions[owner]; !alive && j.find([]byte(path)) != nil && j.find([]byte(path)).owner == owner {
				j.report.add(CannotHold, "ephemeral nodes whose session has ended, because a standby must equal ZooKeeper's tree", fmt.Sprintf("%.200q", path))
			}
		}
	}
	return nil
}
