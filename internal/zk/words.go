package zk

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/coord-kv/coord/fsm"
	"github.com/coord-kv/coord/internal/base/lazy"
	"github.com/coord-kv/coord/op"
)

// Settings are the options of the member that the words conf and mntr show.
type Settings struct {
	Port, SecurePort int // 0 for none
	DataDir          string
	Tick             time.Duration
	MaxFiles         int // that the process may open
}

// exposure says when a four-letter word is allowed without the option zk-words.
type exposure uint8

const (
	always       exposure = iota
	withoutRules          // it shows options, metrics or addresses, which need an account on the other ports
	onRequest             // it shows paths without a check, or changes something
)

// word is a four-letter word. Monitors parse the responses, so they have ZooKeeper's exact form.
type word struct {
	exposure
	answer func(*report, io.Writer)
	outage string // the response while the member doesn't serve; "" if that makes no difference
}

const notServingText = "This ZooKeeper instance is not currently serving requests\n"

var words = map[string]word{
	"ruok": {always, say("imok"), ""},
	"isro": {always, say("rw"), "null"},
	"envi": {always, (*report).envi, ""},
	"srvr": {always, (*report).srvr, notServingText},
	"stat": {withoutRules, (*report).stat, notServingText},
	"mntr": {withoutRules, (*report).mntr, notServingText},
	"conf": {withoutRules, (*report).conf, notServingText},
	"cons": {onRequest, (*report).cons, notServingText},
	"dump": {onRequest, (*report).dump, notServingText},
	"wchs": {onRequest, (*report).wchs, notServingText},
	"wchc": {onRequest, (*report).wchc, notServingText},
	"wchp": {onRequest, (*report).wchp, notServingText},
	"srst": {onRequest, (*report).srst, notServingText},
	"crst": {onRequest, (*report).crst, notServingText},
	"dirs": {onRequest, (*report).dirs, notServingText},
	"gtmk": {onRequest, say("0"), ""},
	"stmk": {}, "hash": {}, // never allowed
}

// Words returns the four-letter words that can be allowed.
func Words() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(words)), func(name string) bool { return words[name].answer == nil })
}

func say(text string) func(*report, io.Writer) {
	return func(_ *report, w io.Writer) { io.WriteString(w, text) }
}

func (s *Server) allows(name string, w word) bool {
	return w.answer != nil && (w.exposure == always || (w.exposure == withoutRules && !s.Guard.Current().HasRules()) ||
		slices.Contains(s.Words, name) || slices.Contains(s.Words, "*"))
}

// answerWord answers the first bytes of a connection if they are a four-letter word.
func (c *conn) answerWord(name string) (known bool) {
	w, known := words[name]
	if !known {
		return false
	}
	out, r := bufio.NewWriter(c.stream), &report{Server: c.s}
	switch {
	case !c.s.allows(name, w):
		fmt.Fprintf(out, "%s is not executed because it is not in the whitelist.\n", name)
	case w.outage != "" && !r.load():
		out.WriteString(w.outage)
	default:
		w.answer(r, out)
	}
	out.Flush()
	// Closing a socket with unread input, such as the end of the line, would reset the connection and lose the response.
	if half, ok := c.stream.(interface{ CloseWrite() error }); ok {
		half.CloseWrite()
	} else if tcp, ok := c.raw.Conn.(*net.TCPConn); ok {
		tcp.CloseWrite()
	}
	c.raw.SetReadDeadline(time.Now().Add(time.Second))
	io.CopyN(io.Discard, c.stream, maxHello)
	return true
}

// report is the state that the words show.
type report struct {
	*Server
	state  *fsm.View
	status op.Status
}

// load reports whether the member serves.
func (r *report) load() bool {
	r.state = r.view()
	if r.state == nil || !r.serving() || r.pools.IsDraining() {
		return false
	}
	r.status = r.Member.Status()
	return r.status.Leader != 0
}

var notInVersion = lazy.Regexp(`[^A-Za-z0-9.]+`)

// version returns a version of ZooKeeper that names coord's too.
func (r *report) version() string {
	built := time.Unix(0, 0)
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if at, err := time.Parse(time.RFC3339, s.Value); err == nil && s.Key == "vcs.time" {
				built = at
			}
		}
	}
	own := strings.Trim(notInVersion().ReplaceAllString("coord-"+r.Version, "-"), "-")
	return "3.9.5-" + own + ", built on " + built.UTC().Format("2006-01-02 15:04 MST")
}

func (r *report) mode() string {
	switch {
	case len(r.status.Members) == 1:
		return "standalone"
	case r.status.Role == "leader":
		return "leader"
	case r.status.Role == "learner":
		return "observer"
	}
	return "follower"
}

// nodes counts the root twice, like ZooKeeper.
func (r *report) nodes() int64 {
	u, _ := r.state.Usage(op.Root)
	return u.Nodes + 1
}

func (r *report) envi(w io.Writer) {
	fmt.Fprintf(w, "Environment:\nzookeeper.version=%s\nhost.name=%s\n", r.version(), r.Name)
}

func (r *report) srvr(w io.Writer) {
	fmt.Fprintf(w, "Zookeeper version: %s\n", r.version())
	r.summary(w)
}

func (r *report) stat(w io.Writer) {
	fmt.Fprintf(w, "Zookeeper version: %s\nClients:\n", r.version())
	r.clients(w, false)
	r.summary(w)
}

func (r *report) summary(w io.Writer) {
	t, open := r.traffic()
	fmt.Fprintf(w, "Latency min/avg/max: %d/%.4f/%d\nReceived: %d\nSent: %d\nConnections: %d\nOutstanding: %d\nZxid: 0x%x\nMode: %s\nNode count: %d\n",
		t.fastest.Milliseconds(), t.average(), t.slowest.Milliseconds(), t.received, t.sent, open, r.status.Pending, uint64(r.state.Zxid()), r.mode(), r.nodes())
	if r.mode() == "leader" {
		fmt.Fprintln(w, "Proposal sizes last/min/max: -1/-1/-1") // ZooKeeper's values for "not measured"
	}
}

func (r *report) cons(w io.Writer) { r.clients(w, true) }

func (r *report) clients(w io.Writer, sessions bool) {
	for _, c := range r.connected() {
		t := c.traffic()
		fmt.Fprintf(w, " /%s[1](queued=0,recved=%d,sent=%d", c.raw.RemoteAddr(), t.received, t.sent)
		if sessions {
			fmt.Fprintf(w, ",sid=0x%x,lop=NA,est=%d,to=%d,lcxid=0x0,lzxid=0x%x,lresp=%d,llat=0,minlat=%d,avglat=%.0f,maxlat=%d",
				uint64(c.id), r.started.Add(c.began).UnixMilli(), c.timeout.Milliseconds(), uint64(r.state.Zxid()),
				r.started.Add(time.Duration(c.heard.Load())).UnixMilli(), t.fastest.Milliseconds(), t.average(), t.slowest.Milliseconds())
		}
		fmt.Fprintln(w, ")")
	}
	fmt.Fprintln(w)
}

func (r *report) mntr(w io.Writer) {
	put := func(key string, value any) { fmt.Fprintf(w, "zk_%s\t%v\n", key, value) }
	t, open := r.traffic()
	counts := r.state.Counts()
	put("version", r.version())
	put("server_state", r.mode())
	put("avg_latency", fmt.Sprintf("%.4f", t.average()))
	put("max_latency", t.slowest.Milliseconds())
	put("min_latency", t.fastest.Milliseconds())
	put("packets_received", t.received)
	put("packets_sent", t.sent)
	put("num_alive_connections", open)
	put("outstanding_requests", r.status.Pending)
	put("znode_count", r.nodes())
	put("watch_count", r.watches.count())
	put("ephemerals_count", counts.Nodes[op.Ephemeral])
	put("approximate_data_size", counts.DataBytes+counts.PathBytes)
	if files, err := openFiles(); err == nil { // ZooKeeper has these only on Unix too
		put("open_file_descriptor_count", files)
		put("max_file_descriptor_count", r.Settings.MaxFiles)
	}
	put("global_sessions", counts.Sessions)
	put("local_sessions", 0)
	put("uptime", r.status.Uptime.Milliseconds())
	if r.mode() != "leader" {
		return
	}
	up := map[bool]int{} // by whether they are learners
	for _, m := range r.status.Members {
		if m.Up && !m.Self {
			up[m.Learner]++
		}
	}
	put("learners", up[false]+up[true])
	put("followers", up[false])
	put("synced_followers", up[false])
	put("synced_observers", up[true])
	put("pending_syncs", 0)
}

// openFiles returns the number of open files of the process.
func openFiles() (int, error) {
	dir, err := os.Open("/dev/fd")
	if err != nil {
		return 0, err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(0)
	return len(names), err
}

func (r *report) conf(w io.Writer) {
	port := func(n int) int {
		if n == 0 {
			return -1
		}
		return n
	}
	s := r.Settings
	fmt.Fprintf(w, "clientPort=%d\nsecureClientPort=%d\ndataDir=%s\ndataDirSize=%d\ndataLogDir=%[3]s\ndataLogSize=%[5]d\n",
		port(s.Port), port(s.SecurePort), s.DataDir, r.status.CheckpointBytes, r.status.LogBytes)
	fmt.Fprintf(w, "tickTime=%d\nmaxClientCnxns=%d\nminSessionTimeout=%d\nmaxSessionTimeout=%d\nclientPortListenBacklog=-1\nserverId=%d\n",
		s.Tick.Milliseconds(), r.Limits.ConnsPerIP, r.state.Limits().SessionMin.Milliseconds(), r.SessionMax.Milliseconds(),
		1+slices.IndexFunc(r.status.Members, func(m op.MemberStatus) bool { return m.Self }))
}

func (r *report) dirs(w io.Writer) {
	fmt.Fprintf(w, "datadir_size: %d\nlogdir_size: %d\n", r.status.CheckpointBytes, r.status.LogBytes)
}

func (r *report) dump(w io.Writer) {
	var owners []fsm.Session
	fmt.Fprintf(w, "SessionTracker dump:\nGlobal Sessions(%d):\n", r.state.Counts().Sessions+r.state.Counts().Leases)
	for s := range r.state.Sessions(0) {
		fmt.Fprintf(w, "0x%x\t%dms\n", uint64(s.ID), s.Timeout.Milliseconds())
		if s.EphemeralCount() > 0 {
			owners = append(owners, s)
		}
	}
	fmt.Fprintf(w, "ephemeral nodes dump:\nSessions with Ephemerals (%d):\n", len(owners))
	for _, s := range owners {
		fmt.Fprintf(w, "0x%x:\n", uint64(s.ID))
		for path := range s.Ephemerals() {
			fmt.Fprintf(w, "\t%s\n", path)
		}
	}
	fmt.Fprintln(w, "Connections dump:")
}

// watched returns the sessions with a watch on each path, and the paths of each session. It leaves out invalid paths, which
// could contain line ends.
func (r *report) watched() (byPath, bySession map[string][]string, total int) {
	byPath, bySession = map[string][]string{}, map[string][]string{}
	for _, c := range r.connected() {
		id := fmt.Sprintf("0x%x", uint64(c.id))
		r.watches.mu.Lock()
		paths := slices.Collect(maps.Keys(c.paths))
		r.watches.mu.Unlock()
		for _, path := range paths {
			if op.CheckPath(path) == nil {
				byPath[path], bySession[id] = append(byPath[path], id), append(bySession[id], path)
				total++
			}
		}
	}
	return byPath, bySession, total
}

func (r *report) wchs(w io.Writer) {
	byPath, bySession, total := r.watched()
	fmt.Fprintf(w, "%d connections watching %d paths\nTotal watches:%d\n", len(bySession), len(byPath), total)
}

func (r *report) wchc(w io.Writer) {
	_, bySession, _ := r.watched()
	printLists(w, bySession)
}

func (r *report) wchp(w io.Writer) {
	byPath, _, _ := r.watched()
	printLists(w, byPath)
}

func printLists(w io.Writer, lists map[string][]string) {
	for _, key := range slices.Sorted(maps.Keys(lists)) {
		slices.Sort(lists[key])
		fmt.Fprintf(w, "%s\n\t%s\n", key, strings.Join(lists[key], "\n\t"))
	}
	fmt.Fprintln(w)
}

func (r *report) srst(w io.Writer) {
	r.resetTraffic(true)
	fmt.Fprintln(w, "Server stats reset.")
}

func (r *report) crst(w io.Writer) {
	r.resetTraffic(false)
	fmt.Fprintln(w, "Connection stats reset.")
}
