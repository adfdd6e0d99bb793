package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// The peers are set up as their manuals advise for production, and log warnings.

const zookeeperJar = "/usr/share/java/zookeeper.jar"

// zookeeperClasses is enough, because the jar's manifest names the libraries. A second logger would be harmful: log4j without
// a configuration enables debug messages for every request.
const zookeeperClasses = zookeeperJar + ":/usr/share/java/slf4j-simple.jar"

const zookeeperConfig = `tickTime=2000
initLimit=10
syncLimit=5
clientPortAddress=127.0.0.1
admin.enableServer=false
# All clients have the same address.
maxClientCnxns=0
# No practical limit. ZooKeeper warns about 0.
maxCnxns=1000000
# Ten times the default. The manual advises fewer snapshots if they share a disk with the log.
snapCount=1000000
# As on coord's port.
maxSessionTimeout=600000
`

func zookeeperCommand(dir string, all []ports, i int) (*exec.Cmd, error) {
	return configureZooKeeper(dir, i, all[i].client, ensembleOf(all, i), "-Xmx3g") // the manual's heap for a machine with 4 GB
}

// ensembleOf returns the list of servers for the zoo.cfg of server i.
func ensembleOf(all []ports, i int) (ensemble string) {
	for n, p := range all {
		if n == i {
			p.host = "127.0.0.1" // it listens on its own entry
		}
		if len(all) > 1 {
			ensemble += fmt.Sprintf("server.%d=%s:%d:%d\n", n+1, p.host, p.peer, p.second)
		}
	}
	return ensemble
}

// configureZooKeeper writes the files of server i, and returns its command. ensemble is empty for a standalone server.
func configureZooKeeper(dir string, i, port int, ensemble string, javaOptions ...string) (*exec.Cmd, error) {
	data, file := filepath.Join(dir, "data"), filepath.Join(dir, "zoo.cfg")
	config := fmt.Sprintf("%sdataDir=%s\nclientPort=%d\n%s", zookeeperConfig, data, port, ensemble)
	program := "org.apache.zookeeper.server.ZooKeeperServerMain"
	if ensemble != "" {
		program = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
	}
	err := errors.Join(os.MkdirAll(data, 0o700), os.WriteFile(file, []byte(config), 0o600),
		os.WriteFile(filepath.Join(data, "myid"), fmt.Append(nil, i+1), 0o600))
	return exec.Command("java", append(javaOptions, "-cp", zookeeperClasses, "-XX:+ExitOnOutOfMemoryError",
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		// The load leaves without closing its sessions, which would cost ZooKeeper a stack trace for each.
		"-Dorg.slf4j.simpleLogger.log.org.apache.zookeeper.server.NIOServerCnxn=error",
		// The first connection of this program may arrive while ZooKeeper starts, which then logs an exception.
		"-Dorg.slf4j.simpleLogger.log.org.apache.zookeeper.server.WorkerService=error",
		program, file)...), err
}

// keepAwake pings a server of an ensemble until stop is called.
//
// Before 3.8.1, ZooKeeper's CommitProcessor can miss a wake-up, and then sleeps until the next
// request (ZOOKEEPER-4537). If all clients wait for one lock, none comes: their sessions expire,
// and the server closes the connections. In a real cluster, other clients end such a pause.
func (z *zookeeper) keepAwake() (stop func() error) {
	done, failure := make(chan struct{}), make(chan error)
	go func() { failure <- z.pingUntil(done) }()

	return func() error {
		close(done)
		return <-failure
	}
}

func (z *zookeeper) pingUntil(done <-chan struct{}) error {
	c, err := z.connectPatiently(0, time.Minute)
	if err != nil {
		return err
	}
	defer c.close()

	for ticks := time.Tick(50 * time.Millisecond); ; {
		select {
		case <-done:
			return nil
		case <-ticks:
		}

		// The responses stay unread, because a ping can be the request that the server misses.
		if err := c.ping(); err != nil {
			return err
		}
	}
}

func etcdCommand(binary, data string, all []ports, i int) *exec.Cmd {
	client, peer := "http://"+loopback(all[i].client), "http://"+loopback(all[i].peer)
	return exec.Command(binary, "--name", memberName(i), "--data-dir", data, "--log-level", "warn",
		"--listen-client-urls", client, "--advertise-client-urls", client,
		"--listen-client-http-urls", "http://"+loopback(all[i].second), // on a shared port, etcd warns
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", fmt.Sprintf("http://%s:%d", all[i].host, all[i].peer),
		"--initial-cluster", memberList(all, "http://"),
		"--auto-compaction-retention", "1h", "--quota-backend-bytes", fmt.Sprint(8<<30))
}

// tolerated are the warnings that a peer may log while it starts.
var tolerated = []string{
	"simple token is not cryptographically signed", // etcd: no system authenticates its clients here
	"took too long",                 // etcd: the machine is busy, which is no matter of the setup
	"slow fdatasync",                // etcd: all systems share the disk
	"fsync-ing the write ahead log", // ZooKeeper: the same
}

// aboutSetup finds complaints among the warnings that load and killed members cause.
var aboutSetup = regexp.MustCompile(`(?i)^slf4j|^log4j|VM warning|deprecat|recommended|not configured|unrecognized|` +
	`OutOfMemory|too many (connections|open files)|space exceeded`)

// complaint returns the first line of a log that is about the setup. If a single member has only started, every warning is.
func complaint(log string, onlyStarted bool) error {
	for line := range strings.Lines(log) {
		isTolerated := slices.ContainsFunc(tolerated, func(text string) bool { return strings.Contains(line, text) })
		if !isTolerated && (onlyStarted || aboutSetup.MatchString(line)) {
			return fmt.Errorf("a complaint about the setup: %s", strings.TrimSpace(line))
		}
	}
	return nil
}

// checkLogs returns an error if a peer has complained about its setup.
func (s *server) checkLogs(onlyStarted bool) error {
	if !slices.Contains(strings.Split(peers, ","), s.name()) {
		return nil
	}
	for _, file := range s.logs {
		log, err := os.ReadFile(file)
		if err == nil {
			err = complaint(string(log), onlyStarted)
		}
		if err != nil {
			return fmt.Errorf("the log of %s: %w", s.name(), err)
		}
	}
	return nil
}

// checkPeers starts each peer once, so that a wrong setup ends the run before anything is measured.
func (b *bench) checkPeers() error {
	for _, name := range b.among(peers) {
		s, err := b.start(name, 1)
		if err != nil {
			return err
		}
		err = s.checkLogs(true)
		s.stop()
		if err != nil {
			return err
		}
	}
	return nil
}
