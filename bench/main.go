// Command bench compares coord with ZooKeeper and etcd. It runs one member of each on this machine, or three, and the
// same workloads on each in turn, with everything synced to disk. Compare only results of the same run.
//
//	go run -C bench . -write
//
// It builds coord, and installs the other systems if they are missing. etcd is used through its own client, the others through
// simple pipelining clients in this program. The output also has limits for all systems: the disk, a server that echoes, and a
// net/http handler that does nothing. It needs Linux.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"
)

const (
	peers      = "zookeeper,etcd"
	secured    = "coord-tls,coord-rules"
	allSystems = "coord," + peers + ",echo,net/http"

	knownSystems = allSystems + "," + secured + ",coord-zk,coord-old,coord-tmpfs"
)

// bench is one run.
type bench struct {
	systems, only, profiles string
	binaries                map[string]string // by system
	oldClients              string
	took                    time.Duration
	roundTrip, syncDelay    time.Duration
	repeats, runs           int
	sessions, nodes, writes int
	failures, freezes       int
	markdown, write         bool

	root   string // of the repository
	dir    string // for the data of all servers
	report report
}

// experiments are the measurements that start their own servers. The others are in workloads.
var experiments = []struct {
	id  string
	run func(*bench) error
}{
	{"idle sessions and leases", (*bench).idleSessions},
	{"garbage", (*bench).garbage},
	{countsID, (*bench).counts},
	{handoverWorkID, (*bench).handoverWork},
	{idleWorkersID, (*bench).idleWorkerWrites},
	{"memory of a small tree", (*bench).smallTree},
	{"a million nodes", (*bench).manyNodes},
	{crashID, (*bench).crashes},
	{childrenID, func(b *bench) error { return b.compareLarge(b.hugeDirectory(), (*large).steps) }},
	{catchUpID + " with many children", func(b *bench) error { return b.catchUp(b.hugeDirectory()) }},
	{valuesID, func(b *bench) error { return b.compareLarge(b.largeValues(), (*large).steps) }},
	{catchUpID + " with large values", func(b *bench) error { return b.catchUp(b.largeValues()) }},
	{hugeID, (*bench).hugeTree},
	{crowdID, (*bench).crowd},
	{"import from ZooKeeper", func(b *bench) error { return b.move(b.nodes) }},
	{hugeID + " from ZooKeeper", func(b *bench) error { return b.move(10 * b.nodes) }},
	{"cut-over through a standby", (*bench).cutOvers},
	{hugeID + " through a standby", (*bench).hugeCutOvers},
	{"leader killed", (*bench).failover},
	{"leader frozen", (*bench).frozen},
	{"leader stopped", (*bench).handover},
	{"many leases and watches", (*bench).growth},
	{journalID, (*bench).journalCost},
	{greedyID, (*bench).greedy},
	{floodID, (*bench).flood},
	{queueID, (*bench).queueWorkers},
	{shardsID, (*bench).shards},
	{applicationID, (*bench).application},
	{stormID, (*bench).storm},
	{commandID, (*bench).commands},
	{librariesID, (*bench).libraries},
	{libraryRatesID, (*bench).libraryRates},
	{kazooID, (*bench).besideKazoo},
	{neighboursID, (*bench).neighbours},
	{resumeID, (*bench).resumedWatches},
}

func main() {
	b := &bench{root: "..", binaries: map[string]string{}}
	for name, system := range map[string]string{"coord": "coord", "old": "coord-old", "etcd": "etcd"} {
		flag.Func(name, "`binary` of the system "+system, func(path string) error { b.binaries[system] = path; return nil })
	}
	flag.Func("etcdctl", "`binary` of etcd's command", func(path string) error { b.binaries["etcdctl"] = path; return nil })
	flag.StringVar(&b.systems, "systems", "", "which systems, of "+knownSystems+" (default: all but the last two)")
	flag.StringVar(&b.only, "only", "", "what to measure: parts of names (read; $ is the end), with commas between them (default: all but "+hugeID+" and "+journalID+")")
	flag.StringVar(&b.oldClients, "old-clients", "", "`directory` clients of another checkout, for comparing the "+libraryRatesID+" (default: none)")
	port := flag.Bool("port", false, "measure only the rows of coord's ZooKeeper port, beside ZooKeeper")
	list := flag.Bool("list", false, "list the measurements")
	flag.DurationVar(&b.took, "time", 600*time.Millisecond, "duration of each window")
	flag.DurationVar(&b.roundTrip, "round-trip", 0, "delay between the members, in the workloads with three")
	flag.DurationVar(&b.syncDelay, "sync-delay", 0, "time that is added to each sync of all systems, as on a slower disk, such as 2ms")
	flag.IntVar(&b.repeats, "repeats", 5, "number of windows, of which the median counts")
	flag.IntVar(&b.runs, "runs", 1, "how often each measurement is made with new servers, of which the median counts")
	flag.IntVar(&b.sessions, "sessions", 10_000, "number of idle sessions")
	flag.IntVar(&b.nodes, "nodes", 1_000_000, "number of nodes of the large tree")
	flag.IntVar(&b.writes, "writes", 210_000, "minimum number of writes of each library")
	flag.IntVar(&b.failures, "failures", 7, "how often the leader is killed, and how often it or the holder of a lock is stopped")
	flag.IntVar(&b.freezes, "freezes", 20, "how often the leader is frozen")
	flag.BoolVar(&b.markdown, "markdown", false, "print tables in Markdown")
	flag.BoolVar(&b.write, "write", false, "write the figures into the docs, the plot and README.md; other measurements keep theirs")
	flag.StringVar(&b.profiles, "profiles", "", "`directory` for profiles of coord, which are taken after each measurement")
	childOf := flag.String("child", "", "run as echo, net/http, greedy or flood; used by this program itself")
	listen := flag.String("listen", "", "address of the server, for -child")
	flag.Parse()
	if *port {
		b.selectPort()
	}
	var err error
	switch {
	case *childOf == "greedy":
		err = beGreedy(*listen)
	case *childOf == "flood":
		err = beFlood(*listen)
	case *childOf != "":
		err = child(*childOf, *listen)
	case *list:
		fmt.Println(strings.Join(ids(), "\n"))
	default:
		err = b.run()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func (b *bench) wants(id string) bool {
	return (b.only == "" && !strings.HasPrefix(id, hugeID) && id != journalID) || slices.ContainsFunc(strings.Split(b.only, ","), func(part string) bool {
		return part != "" && strings.Contains(id+"$", part)
	})
}

// among returns the systems of a measurement: coord and those in the list. -systems narrows them, and can add variants of coord.
func (b *bench) among(list string) []string {
	listed := strings.FieldsFunc("coord,"+list, func(c rune) bool { return c == ',' })
	if b.systems == "" {
		return listed
	}
	return slices.DeleteFunc(strings.Split(b.systems, ","), func(name string) bool {
		isVariant := strings.HasPrefix(name, "coord") && name != portSystem
		return !isVariant && !slices.Contains(listed, name)
	})
}

// unknownSystem returns the first name in -systems that is wrong, or "".
func (b *bench) unknownSystem() string {
	for name := range strings.SplitSeq(b.systems, ",") {
		if !slices.Contains(strings.Split(knownSystems, ","), name) {
			return name
		}
	}
	return ""
}

// steps returns the chosen measurements.
func (b *bench) steps() (all []func(*bench) error) {
	for _, members := range []int{1, 3} {
		some := slices.DeleteFunc(slices.Clone(workloads), func(w workload) bool { return w.members != members || !b.wants(w.id) })
		if len(some) > 0 {
			all = append(all, func(b *bench) error { b.report.part = ""; return b.compareAll(some) })
		}
	}
	for _, e := range experiments {
		if b.wants(e.id) {
			all = append(all, func(b *bench) error { b.report.part = e.id; return e.run(b) })
		}
	}
	return all
}

func (b *bench) run() error {
	debug.SetGCPercent(800) // with its small heap, this program would collect many times a second
	steps := b.steps()
	switch {
	case len(steps) == 0:
		return fmt.Errorf("there is no measurement %q; see -list", b.only)
	case b.unknownSystem() != "":
		return fmt.Errorf("there is no system %q; choose from %s", b.unknownSystem(), knownSystems)
	case b.write && b.systems != "":
		return errors.New("-write needs all systems, because the figures of a row must come from one run; leave out -systems")
	case b.write && (b.roundTrip != 0 || b.syncDelay != 0):
		return errors.New("the published figures have no added delays; leave out -write, or -round-trip and -sync-delay")
	case min(b.repeats, b.runs, b.sessions, b.failures, b.freezes) < 1 || b.nodes <= keys || b.took <= 0:
		return fmt.Errorf("-time, -repeats, -runs, -sessions, -failures and -freezes must be above 0, and -nodes above %d", keys)
	}
	if b.write { // finds missing marks and damaged figures before the measurements
		if _, err := b.report.files(b.root); err != nil {
			return err
		}
		if _, err := published(b.root); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(filepath.Clean(b.profiles), 0o755); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(".", "bench-data") // the directory for temporary files may be in memory
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	b.dir, _ = filepath.Abs(dir)
	if err := b.install(); err != nil {
		return err
	}
	if err := b.checkPeers(); err != nil {
		return err
	}
	if err := delaySyncs(b.syncDelay); err != nil {
		return err
	}
	syncs, err := syncRate(dir, b.took)
	if err != nil {
		return err
	}
	b.report.machine = describeMachine(dir, syncs)
	return b.measure(slices.Repeat(steps, b.runs))
}

// measure runs all steps, even if one fails. It publishes after each, so that a crash or an interrupt keeps the earlier results.
func (b *bench) measure(steps []func(*bench) error) error {
	start := time.Now()
	for i, step := range steps {
		b.report.fail(step(b))
		if b.write {
			b.report.fail(b.report.publish(b.root))
		}
		fmt.Fprintf(os.Stderr, "part %d of %d done after %s\n", i+1, len(steps), time.Since(start).Round(time.Second))
	}
	fmt.Printf("\n%s %s\n\n", b.report.software(), b.report.machine)
	b.report.print(os.Stdout, b.markdown, cmp.Or(b.systems, allSystems+","+secured+",coord-zk")+","+libraryColumns)
	b.report.printCosts(os.Stdout, b.markdown)
	if len(b.report.failures) > 0 {
		return errors.New("parts of the run failed; see above")
	}
	return nil
}
