package server

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"

	"github.com/coord-kv/coord/internal/base/certs"
	"github.com/coord-kv/coord/internal/base/vfs"
	"github.com/coord-kv/coord/internal/cluster/member"
	"github.com/coord-kv/coord/internal/cluster/storage"
	"github.com/coord-kv/coord/internal/server/config"
)

// The checks of a start, for check-config and for the condition next-start. They call the start's own functions for whatever only
// reads. Where the start creates or locks something, they only ask the system. TestVerdictsAgree compares the
// results with a real start, for every option.

// Check runs those checks of a start that change nothing, and returns the errors by option. It doesn't read the data.
func Check(o *config.Config) map[string]error {
	found := checkFiles(o)
	if o.DataDir != "" {
		found.add("data-dir", storage.CheckFiles(o.DataDir))
	}
	if o.AdminTokenFile != "" && o.CreateCluster && !storage.HasLog(o.DataDir) { // data may have rules, and then the file isn't read
		if _, err := readAdminToken(o.AdminTokenFile); err != nil {
			found.add("admin-token-file", fmt.Errorf("%w; a new cluster serves nobody without the token", err))
		}
	}
	checkPorts(found, nil, o)
	return found
}

// CheckRestart is Check for a member that runs with other options, in a cluster of that size. It also finds the options that
// don't fit its data, and new ports that are taken. Only that member can tell whether its data directory has lost files.
func CheckRestart(now, next *config.Config, members int) map[string]error {
	found := checkFiles(next)
	found.add("tls-dir", next.NeedTLSDir())
	switch {
	case now.DataDir == "":
	case !sameDirectory(now.DataDir, next.DataDir):
		found.add("data-dir", checkMove(now.DataDir, next.DataDir))
		found.add("data-dir", storage.CheckFiles(next.DataDir))
	default:
		if next.Name != now.Name {
			found.add("name", fmt.Errorf("the data directory belongs to member %q, not to %q", now.Name, next.Name))
		}
		if len(next.Cluster) <= 1 && len(now.Cluster) > 1 && members > 1 {
			found.add("cluster", errors.New("the data directory belongs to a cluster of several members, but the list no longer has them"))
		}
		if members > 1 {
			checkLinks(found, now, next)
		}
	}
	checkPorts(found, now, next)
	return found
}

func sameDirectory(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return filepath.Clean(a) == filepath.Clean(b) || (errA == nil && errB == nil && os.SameFile(infoA, infoB))
}

// checkMove returns an error if a member would leave its data behind. Nothing proves that a copy has all of it.
func checkMove(now, next string) error {
	switch {
	case !storage.HasLog(now):
		return nil
	case storage.HasLog(next):
		return fmt.Errorf("the data is in %s, but the member would start with %s, which may lack its latest writes; "+
			"stop the member, replace %[2]s by %[1]s, and start it", now, next)
	}
	return fmt.Errorf("the data is in %s, but the member would start without it in %s; move it there while the member is stopped", now, next)
}

// checkLinks finds options with which the member would start, but be cut off from the others.
func checkLinks(found faults, now, next *config.Config) {
	if !now.PlainPeers() && next.TLSDir == "" {
		found.add("tls-dir", errors.New("the members require TLS of each other, so this one would be cut off without tls-dir; first set tls-peers to optional on all"))
	}
	// The list may have another port than peer-listen, behind NAT. But if they have agreed, they must change together.
	for _, m := range next.Cluster {
		if port := portPart(m.Addr); m.Name == next.Name && port == portPart(now.PeerListen) && port != portPart(next.PeerListen) {
			found.add("peer-listen", fmt.Errorf("the member would listen at %s, but the others look for it at %s", next.PeerListen, m.Addr))
		}
	}
}

// faults has errors by option.
type faults map[string]error

// add keeps the first error of an option. err may be nil.
func (f faults) add(option string, err error) {
	if err != nil && f[option] == nil {
		f[option] = err
	}
}

// checkFiles opens the files that a start would open.
func checkFiles(o *config.Config) faults {
	found := faults{}
	if o.DataDir != "" {
		found.add("data-dir", storage.CheckDir(o.DataDir))
		found.add("space-mark", checkVolume(o))
	}
	if o.TLSDir != "" {
		_, err := os.Stat(o.TLSDir)
		if o.Name != "" { // the certificate must have the name, which a file may leave to a flag
			_, err = certs.Open(o.TLSDir, o.Name, slog.New(slog.DiscardHandler))
		}
		found.add("tls-dir", err)
	}
	if o.AuditLog != "" && o.Audit != "off" {
		found.add("audit-log", canAppend(o.AuditLog))
	}
	if z := o.ZooKeeper; z.Listen+z.TLSListen != "" {
		_, err := readSASLUsers(z.SASLUsers)
		found.add("zk-sasl-users", err)
		_, err = readClientCAs(z.ClientCA)
		found.add("zk-client-ca", err)
		_, err = new(keytab).load(&z)
		found.add("zk-keytab", err)
	}
	return found
}

// checkVolume returns an error if the volume is too small for a new member.
func checkVolume(o *config.Config) error {
	_, total, err := vfs.OS().Free(vfs.Existing(o.DataDir))
	if err != nil || storage.HasLog(o.DataDir) {
		return nil
	}
	return member.CheckVolume(total, o.SpaceMark, o.SegmentBytes)
}

// canAppend returns an error if a file can't be opened or created for writing. It creates nothing, because logrotate may be about to,
// and it opens nothing, because a pipe could block.
func canAppend(file string) error {
	switch info, err := os.Stat(file); {
	case errors.Is(err, fs.ErrNotExist):
		if err := vfs.CanWrite(filepath.Dir(file)); err != nil {
			return fmt.Errorf("can't create %s: %w", file, err)
		}
		return nil
	case err != nil:
		return err
	case info.IsDir():
		return &fs.PathError{Op: "open", Path: file, Err: syscall.EISDIR}
	}
	return vfs.CanWrite(file)
}
