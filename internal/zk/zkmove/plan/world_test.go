package plan

import (
	"errors"
	"slices"

	"github.com/coord-kv/coord/internal/zk/zkmove"
)

// This file is a model of three servers with ZooKeeper and coord. Clients write whenever a service serves, which is the worst case
// for every copy that they don't reach.

const (
	size         = 3
	everyone Set = 1<<size - 1
)

// data is a copy of the tree.
type data struct {
	at    int64 // orders the copies like their zxids; 0 without data
	stale bool  // it lacks an acknowledged write
}

// volume is a data directory of coord.
type volume struct {
	data
	fenced  bool
	joins   bool // it is empty, and has the mark with which a member founds no cluster
	cluster int64
	origin  int64
	alone   bool // it was restored, and is the only voter until it meets a majority
	standby bool
	opening bool // its log ends with an opening that isn't committed
	ended   bool
	served  bool
}

// copy gives a member the data of another one.
func (v *volume) copy(from volume) {
	from.fenced, from.origin = v.fenced, v.origin
	from.joins = false
	*v = from
}

type machine struct {
	record Record
	dead   bool

	zk               data
	use              Use
	zkRuns, zkFenced bool
	saved            data

	dir, hidden         volume // hidden is the volume while it isn't mounted
	unmounted           bool
	coordRuns, follows  bool
	differs, everFenced bool // differs: its option cluster is missing
}

type world struct {
	m         [size]machine
	broken    [2]bool // ZooKeeper or coord exits at each start
	accepted  bool    // the operator has given --minority
	destroyed bool    // a copy of coord's data is lost for good
	wrong     string  // the invariant that doesn't hold
}

func (w *world) fail(why string) {
	if w.wrong == "" {
		w.wrong = why
	}
}

func (w *world) where(is func(*machine) bool) (s Set) {
	for i := range w.m {
		if is(&w.m[i]) {
			s |= only(i)
		}
	}
	return s
}

func isMajority(s Set) bool { return 2*s.count() > size }

// next returns a zxid above all others.
func (w *world) next() (at int64) {
	for i := range w.m {
		m := &w.m[i]
		at = max(at, m.zk.at, m.saved.at, m.dir.at, m.hidden.at, m.dir.cluster, m.hidden.cluster, m.record.Export, m.record.Plan.Export)
		at = max(at, m.dir.origin, m.hidden.origin, m.record.Plan.Origin)
	}
	return at + 100 // the runs carry copies too
}

// zooKeepers returns the servers of ZooKeeper's quorum.
func (w *world) zooKeepers() Set {
	if s := w.where(func(m *machine) bool { return m.zkRuns }); isMajority(s) {
		return s
	}
	return 0
}

// members returns the members of coord's quorum.
func (w *world) members() Set {
	for i := range size {
		id := w.m[i].dir.cluster
		s := w.where(func(m *machine) bool { return m.coordRuns && m.dir.cluster == id && !m.dir.alone })
		if id != 0 && isMajority(s) {
			return s
		}
	}
	return 0
}

func (w *world) serving(service Side) Set {
	if service == ZooKeeper {
		return w.zooKeepers()
	}
	if s := w.members(); s != 0 && !w.m[s.index()].dir.standby {
		return s &^ w.where(func(m *machine) bool { return m.zkRuns }) // which has the port
	}
	return 0
}

func (w *world) newestZooKeeper(among Set) (best data) {
	for i := range among.all() {
		if w.m[i].zk.at > best.at {
			best = w.m[i].zk
		}
	}
	return best
}

// settle lets the services do all that they can, and checks the first three invariants.
func (w *world) settle(carried ...*data) {
	w.join()
	members := w.members()
	w.replicate(members)
	zooKeepers := w.zooKeepers()
	open := members != 0 && !w.m[members.index()].dir.standby
	switch {
	case zooKeepers != 0 && open:
		w.fail("1: both services accept writes")
	case zooKeepers != 0:
		best := w.newestZooKeeper(zooKeepers)
		w.write(best.stale || best.at == 0, carried)
		at := w.next()
		for i := range zooKeepers.all() {
			w.m[i].zk, w.m[i].use = data{at: at}, Written
		}
	case open:
		w.write(w.m[members.index()].dir.stale, carried)
		at := w.next()
		for i := range members.all() {
			w.m[i].dir.data, w.m[i].dir.served = data{at: at}, true
		}
	}
	startable := w.where(func(m *machine) bool { return !m.zkFenced })
	recorded := w.where(func(m *machine) bool { return m.everFenced || m.zkFenced }) != 0 // an import of release 0.5 has left no fence
	for i := range size {
		if pair := everyone &^ only(i); startable&pair == pair && w.newestZooKeeper(pair).stale && recorded && w.protected() {
			w.fail("3: a majority of ZooKeeper could start on old files")
		}
	}
}

// protected reports whether the script has had the chance to fence ZooKeeper, and the operator hasn't accepted a loss.
func (w *world) protected() bool { return !w.accepted && !w.unfencedImport() }

// unfencedImport reports whether the servers still have the data that release 0.5 left at an
// import.
func (w *world) unfencedImport() bool {
	return w.where(func(m *machine) bool { return m.zk.at == 1 && !m.zkFenced }) != 0
}

func (w *world) write(lacking bool, carried []*data) {
	if lacking && !w.accepted {
		w.fail("2: a service serves without an acknowledged write")
	}
	for i := range w.m {
		m := &w.m[i]
		for _, d := range [...]*data{&m.zk, &m.saved, &m.dir.data, &m.hidden.data} {
			d.stale = d.at != 0
		}
	}
	for _, d := range carried {
		d.stale = d.at != 0
	}
}

// join lets the members without data find their cluster, or found one.
func (w *world) join() {
	empty := w.where(func(m *machine) bool { return m.coordRuns && m.dir.at == 0 })
	founders := empty & w.where(func(m *machine) bool { return !m.dir.joins })
	differing := w.where(func(m *machine) bool { return m.differs })
	if founders.count() == size || founders&differing != 0 {
		w.fail("1: members have founded another cluster")
		return
	}
	from := w.members() | w.where(func(m *machine) bool { return m.coordRuns && m.dir.alone })
	if from == 0 {
		return
	}
	first := &w.m[from.index()].dir
	for i := range (empty &^ differing).all() {
		if m := &w.m[i]; m.hidden.cluster != first.cluster { // otherwise its seat is taken
			first.alone = false
			m.dir.copy(*first)
		}
	}
}

// replicate gives all members of a quorum the newest log.
func (w *world) replicate(members Set) {
	if members == 0 {
		return
	}
	var best volume
	for i := range members.all() {
		if w.m[i].dir.at > best.at {
			best = w.m[i].dir
		}
	}
	if best.opening {
		best.opening, best.standby = false, false
	}
	best.at = w.next()
	for i := range members.all() {
		m := &w.m[i]
		m.dir.copy(best)
		if m.follows && !best.standby {
			m.follows, m.zkFenced = false, true
		}
	}
}

// open is an attempt of the standby on this server. It leaves the opening in this member's log, for replicate to commit.
func (w *world) open(i int) error {
	members := w.members()
	dir := w.m[i].dir
	final := w.where(func(m *machine) bool { return m.follows && m.coordRuns && !m.zkRuns })
	switch {
	case !members.Has(i):
		return errFault
	case !dir.standby:
		return nil
	case dir.ended || !isMajority(final):
		return errFault
	}
	for j := range final.all() {
		w.m[j].zkFenced = true
	}
	dir.data = data{w.next(), w.newestZooKeeper(final).stale}
	dir.opening = true
	w.m[i].dir = dir
	return nil
}

// crashInOpening ends all members before the opening is committed, or after the first writes. Their files look the same in both cases.
func (s *server) crashInOpening(committed bool) error {
	members := s.members()
	if s.open(s.i) != nil || !s.me().dir.opening {
		return errFault
	}
	if committed {
		s.settleAll()
	}
	for j := range members.all() {
		m := &s.m[j]
		m.coordRuns = false
		if committed {
			m.dir.opening, m.dir.standby = true, true
		}
	}
	return errFault
}

var errFault = errors.New("fault")

// server implements Server.
type server struct {
	*state
	i       int
	carried *data
	left    int // operations until one fails; negative if none does
	used    int
	failed  string    // the name of that operation
	resumed *hungStep // until the step has come to the operation at which it hung
}

func (s *server) me() *machine { return &s.m[s.i] }

// read returns the machine as the step sees it.
func (s *server) read() *machine {
	if s.resumed != nil {
		return &s.resumed.then
	}
	return s.me()
}

// operation counts an operation, and fails if the step ends before it. No step has two operations with one name.
func (s *server) operation(name string, change func(m *machine) error) error {
	if s.resumed != nil && s.resumed.at != name { // it was done before
		return nil
	}
	s.resumed = nil
	s.used++
	s.left--
	if s.left == -1 {
		s.failed = name
		return errFault
	}
	err := change(s.me())
	s.settleAll()
	return err
}

func (s *server) always(name string, change func(m *machine)) error {
	return s.operation(name, func(m *machine) error {
		change(m)
		return nil
	})
}

func (s *server) Local() (Report, error) { return s.read().report(s.i, sight{}), nil }

func (s *server) Record() (Record, error) { return s.read().adopted(), nil }

func (s *server) Save(r Record) error { return s.always("save", func(m *machine) { m.record = r }) }

func (s *server) Stop(service Side) error {
	return s.always("stop", func(m *machine) {
		if service == ZooKeeper {
			m.zkRuns = false
		} else {
			m.coordRuns, m.follows = false, false
		}
	})
}

func (w *world) start(i int, service Side) {
	m := &w.m[i]
	if service == ZooKeeper {
		m.zkRuns = m.zkRuns || (!m.zkFenced && !w.broken[ZooKeeper])
	} else {
		m.coordRuns = m.coordRuns || (!m.dir.fenced && !w.broken[Coord])
	}
}

func (s *server) Start(service Side) error {
	return s.always("start", func(*machine) { s.start(s.i, service) })
}

func (s *server) setFence(name string, service Side, to bool) error {
	return s.always(name, func(m *machine) {
		if service == ZooKeeper {
			m.zkFenced = to
		} else {
			m.dir.fenced, m.everFenced = to, true
		}
	})
}

func (s *server) Fence(service Side) error { return s.setFence("fence", service, true) }

func (s *server) Unfence(service Side) error { return s.setFence("unfence", service, false) }

// Enable has no effect, because a reboot may start either service anyway.
func (s *server) Enable(Side) error { return nil }

func (s *server) Follow() error { return s.always("follow", func(m *machine) { m.follows = true }) }

func (s *server) Enrol(origin int64) error {
	return s.always("enrol", func(m *machine) { m.dir.origin, m.dir.joins = origin, true })
}

func (s *server) DropSaved() error { return s.always("drop", func(m *machine) { m.saved = data{} }) }

func (s *server) Export() (int64, error) {
	err := s.operation("export", func(m *machine) error {
		if m.zkRuns || s.carried.at == 0 {
			return errFault
		}
		m.zk, m.saved = *s.carried, *s.carried
		m.zkFenced, m.use = true, Unused
		return nil
	})
	return s.carried.at, err
}

func (s *server) Do(a Action) error {
	if a == Look {
		return nil
	}
	if a == Open {
		s.used += 2 // the two points at which an opening can be cut short
		if s.left == 1 || s.left == 2 {
			s.me().zkRuns = false
			return s.crashInOpening(s.left == 2)
		}
	}
	return s.operation("do", func(m *machine) error {
		if s.act(a, m) {
			return nil
		}
		return errFault
	})
}

func (s *server) act(a Action, m *machine) bool {
	member := s.members().Has(s.i)
	switch a {
	case CheckStandby, AwaitReady:
		return member && m.dir.standby && !m.dir.ended && isMajority(s.where(func(m *machine) bool { return m.follows && m.coordRuns }))
	case CheckBack:
		return s.carried.at != 0 && (!m.zkRuns || m.dir.standby || s.zooKeepers() != 0)
	case AwaitZooKeeper:
		return s.serving(ZooKeeper).Has(s.i)
	case AwaitCoord:
		return s.serving(Coord).Has(s.i)
	case AwaitQuorum:
		return member
	case Halt:
		m.zkRuns = false
	case Open:
		m.zkRuns = false
		return s.open(s.i) == nil
	case Import, ImportStandby:
		if m.zk.stale && a == Import && s.coordIsNewer() {
			s.fail("3: old files are imported")
		}
		at := s.next()
		m.dir = volume{data: data{at, m.zk.stale}, fenced: m.dir.fenced, cluster: at, origin: at, alone: true, standby: a == ImportStandby}
	case GiveLive:
		*s.carried = data{at: 1} // which is only checked
		return m.coordRuns
	case GiveFiles:
		*s.carried = m.dir.data
		if m.dir.standby && !m.dir.opening {
			*s.carried = data{}
		}
	case GiveSaved:
		*s.carried = m.saved
	case Retire:
		if m.dir.served && s.where(func(m *machine) bool { return m.zk.at != 0 && !m.zk.stale }) == 0 && !s.accepted {
			s.fail("4: the data of a cluster that has served is moved away without a newer copy")
		}
		m.dir = volume{fenced: m.dir.fenced}
	}
	return true
}

func (w *world) coordIsNewer() bool {
	return !w.accepted && w.where(func(m *machine) bool { return m.zk.at != 0 && !m.zk.stale }) == 0
}

// sight is what the running services tell of a server.
type sight struct{ zooKeeper, coord, ready, follower bool }

func (w *world) sight(i int) sight {
	zooKeepers := w.zooKeepers()
	return sight{zooKeepers.Has(i), w.serving(Coord).Has(i), w.members().Has(i), (zooKeepers &^ zooKeepers.first()).Has(i)}
}

func (m *machine) adopted() Record {
	if m.record.Ballot != 0 {
		return m.record
	}
	return Record{Export: m.saved.at, Moved: m.dir.at != 0}
}

var (
	names  = [size]string{"a", "b", "c"}
	voters = []uint64{0, 1, 2}
)

// report is like that of package host.
func (m *machine) report(i int, s sight) Report {
	r := Report{
		Name: names[i], Known: true, Record: m.adopted(),
		ZooKeeper: Service{Runs: m.zkRuns, Serves: s.zooKeeper, Fenced: m.zkFenced, HasData: m.zk.at != 0},
		Follower:  s.follower, Zxid: m.zk.at, Use: m.use, Voters: size,
		Coord:  Service{Runs: m.coordRuns, Serves: s.coord, Fenced: m.dir.fenced, HasData: m.dir.at != 0},
		Origin: m.dir.origin, Occupied: m.dir.at != 0 || m.coordRuns, Marked: m.dir.standby && !m.dir.alone, Ready: s.ready, Member: names[i], Members: "a,b,c",
	}
	if m.differs {
		r.Members = names[i]
	}
	p := r.Record.Plan
	stopped := p.Ballot != 0 && p.Side != ZooKeeper && r.Coord.Frozen()
	switch {
	case m.dir.at == 0 || m.dir.opening || (!m.coordRuns && (!stopped || p.Side != Standby)):
	case m.dir.ended:
		r.Opening = Ended
	case m.dir.standby:
		r.Opening = Waits
	case s.ready || !m.coordRuns:
		r.Opening = Opened
	}
	if stopped {
		x := &zkmove.Extent{Name: r.Name, Cluster: uint64(m.dir.cluster), ID: uint64(i), Voters: voters, Needed: 2, Partial: m.dir.at == 0}
		x.Last[0] = uint64(m.dir.at)
		if m.dir.alone {
			x.Voters, x.Needed = slices.Clip(voters[i:i+1]), 1
		}
		r.Coord.Files = x
	}
	if p.Ballot != 0 && p.Side == ZooKeeper && r.ZooKeeper.Frozen() {
		r.ZooKeeper.Files = &zkmove.Extent{Name: r.Name, ID: uint64(i), Voters: voters, Needed: 2, Last: [2]uint64{uint64(m.zk.at)}}
	}
	return r
}
