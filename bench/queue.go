package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/queue"
	"github.com/coord-kv/coord/test/distance"
)

const (
	queueID = "queue workers"

	queueJobs      = 64 // that run at once
	queueRoundTrip = 5 * time.Millisecond
	queueRounds    = 3
	roundLimit     = 1500 * time.Millisecond
	javaWarmUp     = 5 * time.Second
)

// backlogs are the numbers of items with which a round begins. The better rate counts, because Curator's workers list the whole
// queue after each change.
var backlogs = []int{320, 6400}

// crew says how the jobs are spread over sessions.
type crew struct {
	what               string
	sessions, parallel int
}

var crews = []crew{
	{"queue at 5 ms: 64 workers", queueJobs, 1},
	{"queue at 5 ms: 1 worker with 64 jobs", 1, queueJobs},
}

// consumers are the queue clients of one system.
type consumers interface {
	// round fills a new queue, and lets a crew work on it until it is empty, at most for roundLimit. It returns when each job
	// began, in order.
	round(c crew, items int) ([]time.Duration, error)
	close()
}

// queueWorkers measures how many items a second workers finish, with jobs that do nothing. The delay is between the workers and
// the only member. ZooKeeper's workers are those of Curator.
func (b *bench) queueWorkers() (err error) {
	for _, name := range b.among("zookeeper") {
		if failure := b.queueWorkersOf(name); failure != nil {
			err = errors.Join(err, fmt.Errorf("%s of %s: %w", queueID, name, failure))
		}
	}
	return err
}

func (b *bench) queueWorkersOf(name string) error {
	s, err := b.start(name, 1)
	if err != nil {
		return err
	}
	defer b.stop(s)
	proxy := new(distance.Proxy)
	defer proxy.Close()
	all, err := b.consumersOf(s.system, proxy)
	if err != nil {
		return err
	}
	defer all.close()
	for start := time.Now(); name == "zookeeper" && time.Since(start) < javaWarmUp; {
		if _, err := all.round(crews[1], slices.Max(backlogs)); err != nil {
			return err
		}
	}
	proxy.Set(queueRoundTrip)
	for _, c := range crews {
		best := 0.0
		for _, items := range backlogs {
			rate, err := itemRate(all, c, items)
			if err != nil {
				return err
			}
			fmt.Fprintf(os.Stderr, "%s, %s, %d items: %.0f a second\n", name, c.what, items, rate)
			best = max(best, rate)
		}
		if best == 0 {
			return fmt.Errorf("%s: hardly an item was done in %s", c.what, roundLimit)
		}
		b.report.add(c.what, perSecond, name, best)
	}
	return nil
}

// itemRate returns the median rate of some rounds. It leaves out the first item of each slot, because these arrive together.
func itemRate(all consumers, c crew, items int) (float64, error) {
	rates := make([]float64, queueRounds)
	for i := range rates {
		began, err := all.round(c, items)
		if err != nil {
			return 0, err
		}
		if n := len(began); n > 1 {
			first := min(queueJobs, n/2)
			rates[i] = float64(n-first) / (began[n-1] - began[first-1]).Seconds()
		}
	}
	slices.Sort(rates)
	return rates[queueRounds/2], nil
}

// consumersOf connects the workers of a system through the proxy, and its producer directly.
func (b *bench) consumersOf(of system, proxy *distance.Proxy) (consumers, error) {
	var near string
	switch s := of.(type) {
	case *service:
		near = s.addr
	case *zookeeper:
		near = s.addr
	default:
		return nil, errors.New("this system has no queue")
	}
	_, port, _ := net.SplitHostPort(near)
	far := net.JoinHostPort(farHost, port)
	if err := proxy.Forward(far, near); err != nil {
		return nil, err
	}
	if s, ok := of.(*service); ok {
		return dialWorkers(s, far)
	}
	return b.startCurator(near, far)
}

// goWorkers are workers of the Go client.
type goWorkers struct {
	producer, client *coord.Client // each session of client has its own connection
	rounds           int
}

func dialWorkers(s *service, far string) (*goWorkers, error) {
	options := []coord.Option{coord.WithEndpoints(s.scheme("http") + s.addr), coord.WithTLS(s.tls), coord.WithToken(s.token)}
	producer, err := coord.New(options...)
	if err != nil {
		return nil, err
	}
	client, err := coord.New(append(options, coord.WithDialer(func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, far)
	}))...)
	return &goWorkers{producer: producer, client: client}, err
}

func (g *goWorkers) close() {
	g.producer.Close()
	g.client.Close()
}

func (g *goWorkers) round(c crew, items int) (began []time.Duration, err error) {
	g.rounds++
	name := fmt.Sprint("jobs", g.rounds)
	if err := g.fill(name, items); err != nil {
		return nil, err
	}
	ctx, stop := context.WithTimeout(context.Background(), roundLimit)
	defer stop()
	var mu sync.Mutex
	start := time.Now()
	job := func(context.Context, *queue.Item) error {
		mu.Lock()
		defer mu.Unlock()
		began = append(began, time.Since(start))
		if len(began) == items {
			stop()
		}
		return nil
	}
	err = together(c.sessions, func() error {
		err := queue.Keep(ctx, g.client.Keeper(nil), name, job, queue.Parallel(c.parallel))
		if ctx.Err() != nil {
			return nil
		}
		return err
	})
	return began, err
}

// fill pushes items, whose number is a multiple of queueJobs.
func (g *goWorkers) fill(name string, items int) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	q := queue.New(g.producer, name)
	if err := q.Configure(ctx, queue.Limits{}); err != nil {
		return err
	}
	return together(queueJobs, func() error {
		for range items / queueJobs {
			if _, err := q.Push(ctx, newValue()); err != nil {
				return err
			}
		}
		return nil
	})
}

// together calls f in n goroutines, and returns the first error.
func together(n int, f func() error) error {
	errs := make([]error, n)
	var all sync.WaitGroup
	for i := range errs {
		all.Go(func() { errs[i] = f() })
	}
	all.Wait()
	return cmp.Or(errs...)
}

// curator is the process of testdata/CuratorQueue.java.
type curator struct {
	cmd *exec.Cmd
	in  io.Writer
	out *bufio.Reader
}

func (b *bench) startCurator(near, far string) (*curator, error) {
	const jars = "/usr/share/java/"
	err := b.provide("curator", jars+"curator-recipes.jar", ".",
		"apt-get update -qq", "apt-get install -y -qq --no-install-recommends libcurator-recipes-java default-jdk-headless")
	if err != nil {
		return nil, err
	}
	b.noteVersion("Curator", "dpkg-query", "--show", "libcurator-recipes-java")
	classes := zookeeperClasses
	for _, name := range []string{"curator-client", "curator-framework", "curator-recipes", "guava"} {
		classes += ":" + jars + name + ".jar"
	}
	// Curator logs an error for each job that the end of a round interrupts.
	cmd := exec.Command("java", "-cp", classes, "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "testdata/CuratorQueue.java", near, far)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return &curator{cmd, in, bufio.NewReader(out)}, cmd.Start()
}

func (j *curator) close() {
	j.cmd.Process.Kill()
	j.cmd.Wait()
}

func (j *curator) round(c crew, items int) (began []time.Duration, err error) {
	fmt.Fprintln(j.in, c.sessions, c.parallel, items, valueBytes, roundLimit.Milliseconds()) // if this fails, so does the read
	line, err := j.out.ReadString('\n')
	if err != nil {
		return nil, fmt.Errorf("the program with Curator has ended; it needs a JDK: %w", err)
	}
	for field := range strings.FieldsSeq(line) {
		nanos, err := strconv.ParseInt(field, 10, 64)
		if err != nil {
			return nil, fmt.Errorf("the program with Curator has printed %.100q", line)
		}
		began = append(began, time.Duration(nanos))
	}
	return began, nil
}
