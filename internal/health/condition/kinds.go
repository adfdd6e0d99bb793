package condition

import (
	"cmp"
	"slices"
	"time"

	"github.com/coord-kv/coord/internal/base/manual"
)

// Whether the member serves. The member's status decides that, and these conditions only show its reason.
var (
	NotServing = define(Kind{
		Name: "serving", Severity: Warning, Quiet: 10 * time.Second, Problem: "this member doesn't serve current data",
		Repair: "repair the cause, or the other conditions of the members",
	})
	ServesPartly = define(Kind{
		ID: "serves-partly", Name: "serving", Severity: Warning, Quiet: 10 * time.Second, Problem: "this member refuses some requests",
		Repair: NotServing.Repair,
	})
)

// The leader.
var (
	NoCommit = define(Kind{
		Name: "no-commit", Severity: Critical, Problem: "this member leads, but no majority stores its entries, so all writes fail",
		Repair: "check the disks of the other members, and whether large packets reach them (MTU)",
	})
	PreferredLeader = define(Kind{
		Name: "preferred-leaders", Severity: Warning, Problem: "preferred-leaders has a name that is unknown or a learner's",
		Repair: "name only voters in the option, and restart the member; the voters are in", Command: "coord members ls",
	})
)

// Connections between members. The subject is the other member; for OlderCopy, it may be this one.
var (
	FirstStart = define(Kind{
		Name: "first-start", Severity: Warning, Problem: "waiting for the other members before the first start",
		Repair: "start all members with the same cluster list, and check their peer addresses and certificates",
	})
	JoinRefused = define(Kind{
		ID: "join-refused", Name: "first-start", Severity: Warning, Quiet: 5 * time.Second,
		Problem: "this member has an empty data directory, and other members refuse it",
		Repair:  "if the member had data, start it with that directory; otherwise follow the refusal, or run coord doctor with the endpoints of all members",
	})
	EmptyMember = define(Kind{
		Name: "empty-member", Severity: Warning, Lasts: 10 * time.Second,
		Problem: "a process with a member's name and an empty data directory asks to join",
		Repair:  "stop that process, unless it is to replace NAME", Command: "coord members replace NAME",
	})
	Restored = define(Kind{
		ID: "restored", Name: "first-start", Severity: Warning, Problem: "restored from a backup, and waiting for a majority",
		Repair: "restore only one member, and start the others on empty directories; if the old cluster is to stay, " +
			"empty this member's directory instead, and replace the member",
	})
	PeerUnreachable = define(Kind{
		ID: "peer-unreachable", Name: "peer-link", Severity: Warning, Problem: "no stream to peer",
		Repair: "start NAME; if it runs, repair the link to it: check routes, firewalls, certificates, and its peer-listen",
	})
	PeerRefuses = define(Kind{
		ID: "peer-refuses", Name: "peer-link", Severity: Warning, Problem: "the handshake with a peer fails",
		Repair: "check that the cluster list has the address of NAME, and that NAME has its own data directory",
	})
	PeerTooOld = define(Kind{
		ID: "peer-too-old", Name: "peer-link", Severity: Warning, Problem: "a peer is too old",
		Repair: "upgrade NAME too; if the old members are the majority, stop them all first. " +
			"To avoid that outage, go back, and upgrade one release at a time. See " + manual.Ref("docs/reference/compatibility.md#skipping-a-release"),
	})
	PeerNoReconnect = define(Kind{
		ID: "peer-no-reconnect", Name: "peer-link", Severity: Warning, Problem: "new connections to a peer fail, so the next restart would separate the members",
		Repair: "restart no member; check that ca.crt of each member has the CAs of all certificates, and that a firewall doesn't block NAME",
	})
	PeerLosesLarge = define(Kind{
		ID: "peer-loses-large", Name: "peer-link", Severity: Warning, Problem: "the link to a peer loses large packets",
		Repair: "lower the MTU at both ends of the link to NAME to that of the network between them, or let ICMP pass",
	})
	PeerBacklog = define(Kind{
		ID: "peer-backlog", Name: "slow-link", Severity: Warning, Problem: "the link to a peer is slower than the writes",
		Repair: "check the bandwidth and packet loss of the link to NAME, and the load of NAME",
	})
	PeerDistant = define(Kind{
		ID: "peer-distant", Name: "slow-link", Severity: Note, Pooled: true,
		Problem: "a round trip to a peer takes more than half of the election timeout",
		Repair:  "check the network; if the distance is intended and the round trip is above 300 ms, raise election-timeout on all members to twice the round trip",
	})
	PeerPort = define(Kind{
		ID: "peer-port", Name: "peer-link", Severity: Warning, Error: true, Lasts: 10 * time.Second, Problem: "couldn't accept connections from other members",
		Repair: "raise the limit of open files (ulimit -n, or LimitNOFILE= of systemd)",
	})
	OlderCopy = define(Kind{
		Name: "older-copy", Severity: Critical, Problem: "a member is refused because its data directory is an older copy or has lost data",
		Repair:  "only if the other voters have a leader without NAME, stop it, move its files away, start it on an empty directory, and replace it",
		Command: "coord members replace NAME",
	})
	SeveralClusters = define(Kind{
		Name: "several-clusters", Severity: Critical, Pooled: true, Error: true,
		Problem: "the cluster list has members of another cluster, so clients get different data and locks from them",
		Repair: "if the clusters are meant to be separate, correct the list; otherwise back up all, choose the one whose data is to stay, " +
			"stop the other members, start them on empty directories, and add each there",
		Command: "coord members add --help",
	})
	InvalidMessage = define(Kind{
		Name: "invalid-message", Severity: Note, Lasts: 10 * time.Minute, Problem: "invalid message from another member",
		Repair: "if it happens again, report a bug", Command: "coord debug report.tar.gz",
	})
)

// Changes of the members. The subject is the member that is being changed.
var (
	Adding    = change("adding", "the addition", "cancel it", "coord members rm NAME")
	Promoting = change("promoting", "the promotion", "remove the learner", "coord members rm NAME")
	Replacing = change("replacing", "the replacement", "cancel it", "coord members replace NAME --cancel")
	Removing  = change("removing", "the removal", "cancel it", "coord members rm NAME --cancel")
)

func change(id, what, orElse, command string) *Kind {
	return define(Kind{
		ID: id, Name: "member-change", Severity: Warning, Quiet: time.Minute,
		Problem: what + " of a member is in progress, and blocks other changes and automatic replacements",
		Repair:  "let it finish, or " + orElse, Command: command,
	})
}

// LogWrite is the subject of LowSpace while the file system refuses a write to the log. Without a subject, less than space-mark is free.
const LogWrite = "log"

const makeRoom = "enlarge the volume, or delete files outside the data directory"

// startWorkers comes before any advice to delete: a backlog is the usual cause, and its items are work that nobody has done yet.
const startWorkers = "if a queue's backlog takes the room, start its workers; otherwise "

// The disk and the data.
var (
	LowSpace = define(Kind{
		Name: "disk-space", Severity: Warning, Problem: "the data directory's disk has less free space than writes require",
		Repair: startWorkers + makeRoom,
	})
	SlowDisk = define(Kind{
		Name: "slow-disk", Severity: Warning, Problem: "the data directory's disk is slow",
		Repair: "check the disk of that member for errors, throttling and other load; give the data directory a disk of its own",
	})
	Starved = define(Kind{
		Name: "cpu", Severity: Warning, Problem: "the member's process gets too little CPU time",
		Repair: "raise or remove its CPU limit, or stop other programs on its machine; also check that the machine doesn't swap",
	})
	// DirectoryMoved says that the member can't write, and so couldn't start either. NextStart with the subject LostFiles says
	// whether its files also lack data.
	DirectoryMoved = define(Kind{
		Name: "data-dir", Severity: Critical, Error: true, Problem: "this member can't write to its data directory",
		Repair: "move the directory back, or make it writable: the member then goes on by itself; " +
			"before you stop it, for example for fsck, take a backup; coord doctor has the steps",
	})
	DirectoryDeleted = define(Kind{
		ID: "data-dir-deleted", Name: "data-dir", Severity: Critical, Error: true,
		Problem: "this member has lost its whole data directory, and takes no writes until it restarts",
		Repair: "wait until the member has saved its data there again, which may-stop checks, and restart it with that directory; " +
			"a copy that was made while it ran may lack writes",
	})
	FilesRepaired = define(Kind{
		Name: "repaired", Severity: Note, Lasts: 24 * time.Hour, Problem: "this member has repaired its files",
		Repair: "check the disk (see dmesg and smartctl), and keep cleanup jobs out of the data directory; this report ends after a day",
	})
	VolatileStorage = define(Kind{
		Name: "storage", Severity: Note, Problem: "a directory is on storage that doesn't last",
		Repair: "stop the member, move NAME to a disk or a persistent volume, and start it again",
	})
	SmallVolume = define(Kind{
		Name: "volume", Severity: Warning, Problem: "this member can't take writes", Repair: "use a larger volume, or set a lower --space-mark",
	})
	CheckpointPostponed = define(Kind{
		Name: "checkpoint", Severity: Note, Problem: "checkpoint postponed", Repair: "if the disk is still full, " + makeRoom,
	})
	JournalFailed = define(Kind{
		Name: "journal", Severity: Note, Lasts: time.Hour, Problem: "the journal has lost old values of nodes, because a file is unusable",
		Repair: "check the disk; the current data isn't affected, and the other members have their own journals",
	})
	SnapshotFailed = define(Kind{
		Name: "snapshot", Severity: Warning, Lasts: time.Minute, Problem: "this member can't catch up, because it couldn't receive a snapshot",
		Repair: "if the disk is full, " + makeRoom + "; the leader then sends the snapshot again",
	})
	TruncatedLog = define(Kind{
		Name: "truncated-log", Severity: Warning,
		Problem: "the end of this member's log is lost: until it has caught up with a leader, it votes only if it has heard from all " +
			"voters; if one of them is gone for good, restart this member with --accept-cut-tail",
		Repair: "start all voters",
	})
	MemoryNearlyFull = define(Kind{
		Name: "memory", Severity: Warning, Early: true, Problem: "the data takes more than 80 % of its memory limit (--max-data), at which writes are refused",
		Repair: startWorkers + "delete data, or add memory and raise max-data",
	})
	MemoryFull = define(Kind{
		ID: "memory-full", Name: "memory", Severity: Critical, Problem: "the data has reached its memory limit (--max-data): writes are refused",
		Repair: MemoryNearlyFull.Repair,
	})
	MemoryUsedUp = define(Kind{
		ID: "memory-used-up", Name: "memory", Severity: Critical, Problem: "the member's memory is nearly used up: writes are refused, and clients get less",
		Repair: startWorkers + "add memory, delete data, or lower the limits that were raised above their defaults",
	})
	MemoryBorrowed = define(Kind{
		ID: "memory-borrowed", Name: "memory", Severity: Warning, Early: true,
		Problem: "the connections and watches of this member's clients take memory that the data will soon need, and writes are then refused",
		Repair:  "stop the clients that leak watches or connections; otherwise spread the clients over more members, add memory, or make the data smaller",
	})
	MemoryUsedByClients = define(Kind{
		ID: "memory-clients", Name: "memory", Severity: Critical,
		Problem: "the connections and watches of this member's clients take the memory that the data needs: all members refuse writes",
		Repair:  MemoryBorrowed.Repair,
	})
	MemoryShrunk = define(Kind{
		ID: "memory-shrunk", Name: "memory", Severity: Warning, Early: true,
		Problem: "the member has less memory than at its start, so its limits may not keep it from being killed",
		Repair:  "give the memory back, or restart the member if the data fits into a third of what is left",
	})
	NoRoomForFailover = define(Kind{
		ID: "failover", Name: "watches", Severity: Note, Problem: "this member has so many clients that the others may lack room for them after a loss",
		Repair: "add memory, raise the option if the cause names one, or spread the clients over more members",
	})
	OverQuota = define(Kind{
		Name: "quota", Severity: Warning, Early: true, Problem: "a quota is nearly or fully used",
		Repair: startWorkers + "delete data there, or raise the quota", Command: "coord quotas ls",
	})
	HighSequence = define(Kind{
		Name: "sequence", Severity: Note, Lasts: 24 * time.Hour,
		Problem: "the sequence numbers of a directory are close to 2^31, the limit of ZooKeeper clients",
		Repair:  "delete the directory while it is empty, or use another one; the log has its path",
	})
)

// ifReadOnly is for a directory that the operator finds writable, and a member under systemd doesn't.
var ifReadOnly = "if it is read-only for the member, see " + manual.Ref("docs/operate/troubleshooting.md#read-only-file-system")

// Backups.
var (
	BackupFailed = define(Kind{
		Name: "backup", Severity: Warning, Error: true, Problem: "the scheduled backup failed",
		Repair: "make sure that backup-dir has space and is writable (" + ifReadOnly + "), and take a backup now", Command: "coord backup coord.backup",
	})
	FewerBackups = define(Kind{
		ID: "fewer-backups", Name: "backup", Severity: Note, Problem: "backup-dir has no space for as many backups as backup-keep, so old ones are deleted early",
		Repair: "enlarge the volume of backup-dir, or lower backup-keep",
	})
	EmptyBackup = define(Kind{
		ID: "empty-backup", Name: "backup", Severity: Note, Problem: "the newest scheduled backup is from before the cluster had any data",
		Repair: "if the data can't wait for the next one, take a backup now", Command: "coord backup coord.backup",
	})
	BackupUnusable = define(Kind{
		ID: "backup-unusable", Name: "backup", Severity: Warning, Error: true, Problem: "the newest backup is unusable",
		Repair: "check the disk of backup-dir, keep cleanup jobs out of it, and take a backup now", Command: "coord backup coord.backup",
	})
)

// LostFiles is the subject of NextStart while files are missing or damaged, so that some of the member's data is only in its memory.
// The other subjects are options.
const LostFiles = "lost files"

// Files and options of the process.
var (
	NextStart = define(Kind{
		Name: "next-start", Severity: Warning, Error: true, Problem: "the next start of this member would fail",
		Repair: "don't stop the member until this has ended; see the cause for what to repair",
	})
	CertificateExpiring = certificate("certificate", Warning, true, "expires soon")
	CertificateUrgent   = certificate("certificate-urgent", Critical, true, "is about to expire")
	CertificateExpired  = certificate("certificate-expired", Critical, false, "has expired, so new connections fail")

	LogBlocked = define(Kind{
		Name: "log", Severity: Warning, Problem: "standard error doesn't take the member's log",
		Repair: "repair or restart the program that collects the log, or make room for its file",
	})
	AuditLog = define(Kind{
		Name: "audit-log", Severity: Warning, Error: true, Problem: "couldn't write the audit log; its records go to the member's log or the old file instead",
		Repair: "make the file of audit-log writable (" + ifReadOnly + "), with room to grow, and send SIGHUP to the member",
	})
	Option = define(Kind{
		Name: "options", Severity: Note, Problem: "the configuration has a weakness",
		Repair: "follow the advice in the cause; a changed option takes effect with the next start",
	})
	OptionsDiffer = define(Kind{
		ID: "options-differ", Name: "options", Severity: Warning, Early: true, Pooled: true,
		Problem: "options differ that must be the same on all members",
		Repair:  "set the same values on all members, and restart one after the other",
	})
	WatchesNearlyFull = define(Kind{
		Name: "watches", Severity: Warning, Problem: "ZooKeeper's clients have 80 % of the watches that they may have (--max-subscriptions)",
		Repair: "add memory, raise max-subscriptions, or spread the clients over more members",
	})
	WatchesRefused = define(Kind{
		ID: "watches-refused", Name: "watches", Severity: Warning, Lasts: 10 * time.Minute,
		Problem: "a ZooKeeper client was disconnected because it had too many watches (--max-subscriptions), and may have missed changes",
		Repair:  "stop the client if it leaks watches; otherwise " + WatchesNearlyFull.Repair,
	})
	ShareUsedUp = define(Kind{
		ID: "watches-share", Name: "watches", Severity: Warning, Lasts: 10 * time.Minute,
		Problem: "a client was refused a connection, a watch, an event stream or a waiting request, because it or all clients together have too many",
		Repair:  "stop a client that leaks them; otherwise add memory, raise the option if the cause names one, or spread the clients over more members",
	})
	ZooKeeperLimitStrikes = define(Kind{
		Name: "zookeeper-limit", Severity: Warning, Lasts: 5 * time.Minute, Problem: "ZooKeeper's clients keep meeting a limit",
		Repair: "find the clients in the member's log, under reason=NAME, and change them or raise the limit",
	})
	ZooKeeperLimitNear = define(Kind{
		ID: "zookeeper-limit-near", Name: "zookeeper-limit", Severity: Warning, Problem: "clients have 80 % of a limit at which ZooKeeper's clients must wait or are refused",
		Repair: "raise NAME, or spread the clients over more members",
	})
	// KeytabOutdated is only a note, because anybody can make up such a ticket.
	KeytabOutdated = define(Kind{
		Name: "keytab", Severity: Note, Lasts: 5 * time.Minute, Problem: "Kerberos logins fail, because their tickets name a newer key than the keytab has",
		Repair: "put the service's newest key into the file of zk-keytab; the member needs no signal",
	})
	// NoAdminSocket has a subject if the socket was moved with the directory: its new path.
	NoAdminSocket = define(Kind{
		Name: "admin-socket", Severity: Note, Problem: "the data directory has no administration socket",
		Repair: "repair the cause: the member then creates the socket again; if it never had one, restart it",
	})
)

// The move from ZooKeeper.
var (
	Standby = define(Kind{
		Name: "standby", Severity: Note, Problem: "this cluster is a standby of ZooKeeper, and takes no writes",
		Repair: "when it is time to move, stop ZooKeeper and open the cluster", Command: "coord zookeeper open --help",
	})
	StandbyImpaired = define(Kind{
		ID: "standby-impaired", Name: "standby", Severity: Warning, Quiet: 10 * time.Second,
		Problem: "this cluster is a standby of ZooKeeper, and not fully prepared to open",
		Repair:  "keep ZooKeeper running, and follow each of its voters", Command: "coord zookeeper follow ZOO_CFG",
	})
	StandbyEnded = define(Kind{
		ID: "standby-ended", Name: "standby", Severity: Critical, Problem: "this cluster was a standby of ZooKeeper, and can never open",
		Repair: "keep ZooKeeper running; stop the members, empty their directories, and begin again", Command: "coord zookeeper import --help",
	})
	StandbyWithoutPort = define(Kind{
		ID: "standby-without-port", Name: "standby", Severity: Warning, Problem: "this member of a standby couldn't serve ZooKeeper's clients",
		Repair: "give it the addresses and logins that these clients use, and restart the member",
	})
	ZooKeeperPortTaken = define(Kind{
		ID: "zookeeper-port-taken", Name: "zookeeper-port", Severity: Warning, Quiet: 10 * time.Second, Problem: "this member can't bind the ZooKeeper port",
		Repair: "unless the cluster is a standby, stop ZooKeeper on this machine",
	})
	ImportMissedWrites = define(Kind{
		Name: "import", Severity: Critical, Error: true, Lasts: 24 * time.Hour,
		Problem: "a client has seen writes on ZooKeeper that the import lacks",
		Repair: "keep the files of all ZooKeeper servers; import the newest ones into a second cluster, and copy what is missing; " +
			"this report ends after a day, or when the member restarts",
	})
	ImportInDoubt = define(Kind{
		ID: "import-in-doubt", Name: "import", Severity: Warning, Lasts: time.Hour,
		Problem: "a client with an unknown session comes from another ensemble, or has seen writes that the import lacks",
		Repair: "if it was a client of the imported ensemble, keep the files of all ZooKeeper servers, and compare their last zxids; " +
			"this report ends after an hour",
	})
)

func certificate(id, severity string, early bool, when string) *Kind {
	return define(Kind{
		ID: id, Name: "certificate", Severity: severity, Early: early, Problem: "the TLS certificate or its CA " + when,
		Repair: "renew the certificates", Command: "coord tls init --help",
	})
}

var kinds []*Kind

func define(k Kind) *Kind {
	k.ID = cmp.Or(k.ID, k.Name)
	kinds = append(kinds, &k)
	return &k
}

// Find returns the kind with this id, or nil if this release doesn't have it.
func Find(id string) *Kind {
	if i := slices.IndexFunc(kinds, func(k *Kind) bool { return k.ID == id }); i >= 0 {
		return kinds[i]
	}
	return nil
}

// Names returns the names of all kinds, sorted.
func Names() (names []string) {
	for _, k := range kinds {
		names = append(names, k.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
