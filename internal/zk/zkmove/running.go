package zkmove

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Runs reports whether a server runs on the directories. It sees the processes of Linux that this user may inspect.
func (d Dirs) Runs() (bool, error) { return d.process() != "", nil }

// Runs reports whether the voter runs. Its port also shows a server within another program that hasn't written since its start.
func (v *Voter) Runs() (bool, error) {
	if !v.isStandalone() {
		return len(listeners(v.ports[v.ID].election)) > 0 || v.process() != "", nil
	}
	if v.process() != "" {
		return true, nil
	}
	// It listens only for clients, and coord takes that port over.
	_, port := v.clientAddress()
	n, _ := strconv.Atoi(port)
	return slices.ContainsFunc(listeners(n), func(at netip.AddrPort) bool { return !isCoord(at.String()) }), nil
}

// Leads reports whether the voter is the leader of an ensemble, which alone listens for followers. With leaderServes=no, its client
// port responds like that of a server without a quorum.
func (v *Voter) Leads() bool { return len(listeners(v.ports[v.ID].quorum)) > 0 }

// listeners returns an address for each socket of this machine that listens at a TCP port. A connection wouldn't tell: a proxy may
// accept it, or a firewall delay it while the service is down.
func listeners(port int) []netip.AddrPort {
	return append(listenersIn("/proc/net/tcp", port), listenersIn("/proc/net/tcp6", port)...)
}

func listenersIn(table string, port int) (all []netip.AddrPort) {
	f, err := os.Open(table)
	if err != nil { // not Linux, or no IPv6
		return nil
	}
	defer f.Close()
	const listening = "0A"
	rows := bufio.NewScanner(f)
	rows.Scan() // the heading
	for rows.Scan() {
		row := strings.Fields(rows.Text())
		if len(row) < 4 || row[3] != listening { // the listeners come first, and thousands of connections may follow
			break
		}
		if host, ok := strings.CutSuffix(row[1], fmt.Sprintf(":%04X", port)); ok {
			all = append(all, netip.AddrPortFrom(kernelAddress(host), uint16(port)))
		}
	}
	return all
}

// kernelAddress parses an address in /proc/net, which consists of words of 32 bits in the machine's byte order.
func kernelAddress(text string) netip.Addr {
	var raw []byte
	for ; len(text) >= 8; text = text[8:] {
		word, _ := strconv.ParseUint(text[:8], 16, 32)
		raw = binary.NativeEndian.AppendUint32(raw, uint32(word))
	}
	addr, _ := netip.AddrFromSlice(raw)
	addr = addr.Unmap()
	if addr.IsUnspecified() { // Go and Java accept IPv4 on such a socket of either kind
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return addr
}

// running describes the server that runs on the directories, or returns "". The port shows one in another container or system too.
func (d Dirs) running() string {
	if why := d.process(); why != "" {
		return why
	}
	values := d.options()
	if values["clientPort"] == "" {
		return ""
	}
	addr := net.JoinHostPort(cmp.Or(values["clientPortAddress"], "localhost"), values["clientPort"])
	if s, _ := Ask(context.Background(), addr, nil); s.Name == "zookeeper" {
		return "ZooKeeper serves at " + addr + ", the client port in " + d.config
	}
	return ""
}

// process describes the server that runs on the directories, or returns "".
//
// ZooKeeper locks no file. An open log alone would miss a server that has had no write since its start, and the command line alone
// a server within another program, such as Solr. Both also show a server that is suspended, or has no quorum.
func (d Dirs) process() string {
	entries, _ := os.ReadDir("/proc")
	var java []string
	for _, e := range entries {
		if _, err := strconv.Atoi(e.Name()); err != nil {
			continue
		}
		raw, _ := os.ReadFile(filepath.Join("/proc", e.Name(), "cmdline"))
		if d.startedBy(e.Name(), strings.Split(string(raw), "\x00")) {
			return fmt.Sprintf("process %s is a ZooKeeper server with this dataDir", e.Name())
		}
		if strings.Contains(string(raw), "java") {
			java = append(java, e.Name())
		}
	}
	for _, pid := range java {
		if log := d.openLog(pid); log != "" {
			return fmt.Sprintf("process %s has %s open", pid, log)
		}
	}
	return ""
}

// startedBy reports whether a process with these arguments is a server on the directories.
func (d Dirs) startedBy(pid string, args []string) bool {
	main := slices.IndexFunc(args, func(arg string) bool {
		return arg == "org.apache.zookeeper.server.quorum.QuorumPeerMain" || arg == "org.apache.zookeeper.server.ZooKeeperServerMain"
	})
	if main < 0 || main+2 >= len(args) { // the last one is empty
		return false
	}
	data := args[main+2] // after a port
	if data == "" {
		config, _ := readProperties(pathIn(pid, args[main+1])) // the process may be another user's
		data = config["dataDir"]
	}
	return data != "" && sameFile(pathIn(pid, data)+"/"+versionDir, d.Snapshots)
}

// pathIn returns a path to the file that a process, which may be in a container, has under this name.
func pathIn(pid, name string) string {
	base := "/proc/" + pid + "/cwd/"
	if filepath.IsAbs(name) {
		base = "/proc/" + pid + "/root"
	}
	if _, err := os.Stat(base); err != nil { // another user's
		return name
	}
	return base + name
}

// openLog returns the name of a log in the directories that a process has open for writing, or "".
func (d Dirs) openLog(pid string) string {
	dir := filepath.Join("/proc", pid, "fd")
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		link := filepath.Join(dir, e.Name())
		target, _ := os.Readlink(link)
		name := filepath.Base(target)
		if !strings.HasPrefix(name, "log.") || !sameFile(link, filepath.Join(d.Logs, name)) {
			continue
		}
		if info, err := os.Lstat(link); err == nil && info.Mode()&0o200 != 0 { // the link has the mode of the descriptor
			return name
		}
	}
	return ""
}
