package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// A guess is what users of flock, etcdctl, consul, redis-cli or zkCli.sh type, with what leads them
// to ours. Guesses aren't aliases: few mean exactly the same here, and an alias stays for ever.
type guess struct {
	in    string // commands, separated by commas; "" for every command that has what is meant
	typed string // alternatives, separated by commas; a flag has one dash, unless it is one of ours
	meant string // a flag, or a command below the one that was typed; may be empty
	note  string
}

// These stand for an argument that a command doesn't take, and for a name without a program.
const anyArgument, noProgram = "*", "(no program)"

const (
	top     = "coord" // for a flag: before the command
	locking = "lock, locks acquire"
	writing = "set, create"
	holding = "lock, elect, barrier, once, queues pop, groups join"
	waiting = "lock, locks acquire, elect, barrier, queues pop, barriers wait, latches wait"

	readThenWrite = "read the node with coord get --stat, and then give --if-version to set or rm"
	accessControl = "coord accounts (ls, add, rm, token) manages users and tokens; " +
		"there are no roles, but coord rules (ls, set, rm) grants each account its permissions"
)

// guesses has the more special of two matching rows first.
var guesses = []guess{
	// Commands for data.
	{top, "kv put, put, write, update", "set /PATH VALUE --parents", ""},
	{top, "hset, hmset", "set /KEY/FIELD VALUE --parents", ""},
	{top, "hget", "get /KEY/FIELD", ""},
	{top, "kv get, read, cat", "get /PATH", ""},
	{top, "kv delete, del, unset, unlink, hdel", "rm /PATH", "it takes one path"},
	{top, "deleteall, rmr, flushdb, flushall", "rm -R /PATH", ""},
	{top, "kv export", "export /PATH", ""},
	{top, "kv import, apply", "import /PATH FILE", ""},
	{top, "kv", "", "keys are nodes: use coord get, set, ls or rm"},
	{top, "children, keys, scan, hkeys, dir, find", "ls /PATH", "it has no patterns; -R includes everything below the node"},
	{top, "mget, hgetall, hvals", "tree /PATH --values", ""},
	{top, "mset, multi, exec, transaction", "txn -f FILE", `such as {"ops":[{"op":"create","path":"/a","data":"1","replace":true}]}`},
	{top, "cas", "set /PATH VALUE --if-version N", ""},
	{top, "mk, mkdir, touch, add, setnx", "create /PATH VALUE", ""},
	{top, "setex, psetex", "set /PATH VALUE --ttl DURATION", ""},
	{top, "expire, pexpire, expireat, pexpireat, getex", "set /PATH VALUE --ttl DURATION", "only a new node can get a TTL, so remove the old one first"},
	{top, "persist", "", "a node keeps its TTL, so remove it, and set it again without --ttl"},
	{top, "append, getset, getdel, setrange", "", readThenWrite},
	{top, "sadd", "create /SET/MEMBER --parents", "a set is a node with children"},
	{top, "zadd, zrange, zrem, zscore, zincrby, zrank, zcard, zpopmin", "", "there are no sorted sets; coord queues push has --priority and --delay"},
	{top, "smembers, sismember, scard, srem, spop, hlen, hexists", "", "a set or hash is a node with children: use coord ls, stat or rm"},
	{top, "eval, evalsha, script", "", "there are no scripts; coord txn checks and writes several nodes at once"},
	{top, "dbsize", "", "coord ls / -R lists all nodes; count its lines"},
	{top, "ttl, pttl", "stat /PATH", "a node expires at its mtime plus its ttl"},
	{top, "exists, type, strlen, describe", "stat /PATH", ""},
	{top, "cp, copy, mv, rename, make-mirror", "", "to copy a subtree: coord export FROM | coord import TO -"},
	{top, "subscribe, psubscribe, tail, addwatch", "watch /PATH", "there are no patterns; -R includes a subtree"},
	{top, "monitor", "", "coord watch / -R prints all changes; a member writes its log to its standard error"},
	{top, "publish, event", "set /PATH VALUE", "subscribers run coord watch /PATH"},
	{top, "getacl", "acls show /PATH", ""},
	{top, "setacl", "acls set /PATH ENTRY", ""},
	{top, "setquota, listquota, delquota", "quotas", ""},

	// Commands for recipes.
	{top, "incr, incrby, incrbyfloat, hincrby, increment", "counters add NAME N", "N is a whole number"},
	{top, "decr, decrby, decrement", "counters add NAME -- -N", ""},
	{top, "lpush, rpush, xadd, push, enqueue", "queues push NAME ITEM", ""},
	{top, "lpop, rpop, blpop, brpop, xread, xreadgroup, pop, dequeue", "queues pop NAME", "it waits for an item, unless you give --try or --wait DURATION"},
	{top, "llen, lrange, xlen", "queues show NAME", ""},
	{top, "unlock, release", "locks release NAME", "coord locks break takes a lock from another holder"},
	{top, "flock, mutex, acquire", "lock NAME -- CMD", ""},
	{top, "semaphore", "lock NAME --limit N -- CMD", ""},
	{top, "jobs, cron", "once", ""},
	{top, "register", "services register NAME --port PORT", ""},
	{top, "peers, operator, autopilot", "", "coord members (ls, add, rm, lead) manages the servers, and coord status shows their health; there is no autopilot"},
	{top, "maint", "", "stop the coord services register of the instance; --drain gives its clients time"},
	{top, "catalog datacenters", "", "there are no datacenters; coord contexts ls lists your clusters"},
	{top, "catalog nodes", "services show NAME", "there are no agents; coord members ls lists the servers"},
	{top, "catalog, resolve", "services ls", "coord services show NAME lists the instances of one"},
	{top + ", services", "deregister", "", "an instance is removed when its coord services register ends"},
	{"locks", "unlock, rm, delete, del", "release NAME", "coord locks break takes a lock from another holder"},
	{"queues", "add, put, send, enqueue, create", "push NAME ITEM", ""},
	{"queues", "get, take, receive, consume, dequeue", "pop NAME", ""},
	{"queues", "purge, clear", "rm NAME", ""},
	{"counters", "incr, inc, increment", "add NAME N", ""},
	{"counters", "decr, dec, decrement", "add NAME -- -N", ""},
	{"leases, sessions", "renew, refresh, keep-alive", "keepalive ID", "it renews once, or with --hold for ever, and needs COORD_SESSION_SECRET"},
	{"leases, sessions", "timetolive, ttl", "show ID", ""},
	{"leases", "create, new, open", "grant --ttl DURATION", ""},
	{"sessions", "create, new, grant", "open --ttl DURATION", ""},
	{"", "put, write, update, create", "set", ""},
	{"", "del, unset, destroy", "rm", ""},
	{"", "read, cat, show", "get", ""},
	{"", "get, read, info, describe, status", "show", ""},
	{"", "create, new", "add", ""},
	{"", "stop, kill, abort", "fail", ""},

	// Commands for operators.
	{top, "endpoint hashkv", "", "members compare their data by themselves, and coord doctor reports a difference"},
	{"check", anyArgument, "", "it checks the health; coord bench measures the speed"},
	{top, "leader, health, cluster, info, endpoint, ping", "status", ""},
	{top, "alarm", "doctor", ""},
	{top, "snapshot restore", "restore FILE", ""},
	{top, "snapshot status, snapshot inspect", "backup verify FILE", ""},
	{top, "snapshot, dump, save, bgsave", "backup FILE", ""},
	{top, "move-leader", "members lead NAME", ""},
	{top, "join", "members add NAME", ""},
	{top, "leave, force-leave", "members rm NAME", ""},
	{top, "compact, compaction, defrag", "", "members free their disk space by themselves"},
	{top, "user add", "accounts add ACCOUNT", ""},
	{top, "user passwd, passwd", "accounts token add ACCOUNT", "accounts have tokens instead of passwords"},
	{top, "user delete", "accounts rm ACCOUNT", ""},
	{top, "user, users, token, login, role, policy", "", accessControl},
	{top, "auth", "", "the first rule turns access control on: coord accounts add NAME, then coord rules set / NAME=admin"},
	{top, "reload", "", "restart a member to change its options; coord limits changes the limits of all"},
	{top, "client, slowlog, latency, memory", "doctor", "coord sessions ls lists the clients"},
	{top, "connect, intention, peering", "", "there is no service mesh"},
	{top, "validate", "check-config FILE", ""},
	{top, "start, run", "dev", ""},
	{top, "server, agent", "serve", ""},
	{"config", "explain", "", "coord contexts explain shows the settings of this command line tool"},
	{top, "select", "contexts use NAME", "applications share a cluster by using different subtrees"},
	{"backup", "save, create", "", "coord backup FILE saves a backup"},
	{"backup", "restore", "", "use coord restore FILE"},
	{"acls", "bootstrap, token, policy, role", "", accessControl},

	// Flags of flock, and of the locks of consul and etcdctl.
	{"locks acquire", "-n, -nb, -nonblock, -try", "", "it gives up at once, unless you give --wait DURATION"},
	{"lock", "-n", "--try", "for Consul's semaphore, use --limit N"},
	{"lock", "-try", "--wait DURATION", "--try gives up at once"},
	{waiting, "-w, -timeout, --timeout", "--wait DURATION", ""},
	{"", "-n, -nb, -nonblock, -nonblocking, -no-wait", "--try", ""},
	{locking, "-s", "--shared", ""},
	{locking, "-x, -exclusive", "", "a lock is exclusive unless you give --shared"},
	{locking, "-u, -unlock", "", "a lock is released when its program ends, or by coord locks release"},
	{holding, "-c, -command", "--shell -- 'CMD'", "-c is --context"},
	{"lock", "-o, -close", "", "leave it out, because the program doesn't inherit the lock; -o is --output"},
	{"lock", noProgram, "", "to hold a lock across several commands, use coord locks acquire NAME and coord locks release NAME"},
	{"elect", anyArgument, "", "a value for others goes into --value TEXT, and a leader runs a program"},
	{holding, "-child-exit-code, -pass-stdin", "", "the program always gets standard input, and decides the exit code"},
	{locking, "-name", "--owner NAME", ""},
	{"elect", "-l, -listen", "", "to observe an election, use coord elections watch NAME"},

	// Flags and arguments for data.
	{"get", "-prefix, -recurse, -recursive, -r, -from-key", "", "for a subtree, use coord tree /PATH --values, or coord ls /PATH -R --long for the stats"},
	{"get", "-keys, -keys-only, -separator, -limit", "", "to list nodes, use coord ls /PATH, which has -R and --limit"},
	{"get", "-count-only", "", "coord ls /PATH -R | wc -l counts a subtree"},
	{top, "-scan, -pattern", "", "coord ls / -R lists all nodes; filter them with grep"},
	{"get", anyArgument, "", "it takes one path, and no range; coord tree /PATH --values reads a subtree"},
	{"rm", anyArgument, "", "it takes one path; use xargs -n 1 for several"},
	{"get", "-w, -watch", "--output json", "to wait for a change, use coord watch /PATH"},
	{"get", "-s, -detailed", "--stat", "for one node"},
	{"get", "-print-value-only", "--raw", "for one node"},
	{"rm", "-rf, -fr", "--recursive --yes", ""},
	{"", "-r, -recurse", "--recursive", ""},
	{"", "-prefix", "--recursive", "it covers a node and its subtree; other names that begin alike don't count"},
	{"", "-rev, -revision", "--at ZXID", ""},
	{"", "-rev, -revision, -index", "--since ZXID", "it starts after that change, not with it"},
	{"watch", "-service, -passingonly", "", "use coord services watch NAME"},
	{"watch", "-type", "", "use coord watch /PATH for keys, with -R for a subtree, or coord services watch NAME for one service"},
	{"watch", "-key, " + anyArgument, "", `it takes one path, and --exec CMD for a program, which reads the value with coord get "$COORD_EVENT_PATH"`},
	{"", "-n, -count, -max-count", "--limit N", ""},
	{"set", "-nx, nx, -if-not-exists", "", "coord create writes only if the node doesn't exist"},
	{"set", "-xx, xx", "--if-version N", "it writes only if the node exists with that version"},
	{writing, "-ex, -px, ex, px, exat, pxat, -expire", "--ttl DURATION", ""},
	{writing, "-lease", "", "use coord create /PATH VALUE --ephemeral --session ID, with COORD_SESSION_SECRET set; remove an existing node first"},
	{writing, "-acquire", "", "use coord locks acquire NAME, or coord elect NAME -- CMD"},
	{writing, "-release", "", "use coord locks release NAME"},
	{"set", "get", "", readThenWrite},
	{"set", "keepttl, -ignore-lease", "", "leave it out, because a node keeps its TTL and its lease"},
	{writing + ", queues push", anyArgument, "", "it takes only one value, and all else as flags"},
	{writing, "-prev-kv", "", "coord history /PATH shows old values, if the members keep a journal"},
	{writing, "-base64", "", "decode the value with base64 -d, and pipe it into coord set /PATH -"},
	{writing + ", queues push", "-f, -file, -x", "", `"-" reads the value from standard input: add - < FILE`},
	{"", "-cas, -modify-index", "--if-match ETAG", "coord stat shows the ETag; for the index 0, use coord create; leave out --parents"},
	{"", "-version", "--if-version N", ""},
	{"import, restore", "-f, -file", "", "the file is an argument"},
	{"", "-f, -force", "--yes", ""},
	{"leases grant, sessions open", anyArgument, "--ttl DURATION", ""},
	{"services register", "-name", "", "the name is an argument: coord services register NAME --port PORT"},
	{"services register", anyArgument, "", "put -- before a program; an address goes into --address HOST --port PORT"},
	{"quotas set", "-max-bytes, -bytes", "--hard-bytes SIZE", ""},
	{"dev, serve", "-data", "--data-dir DIR", ""},
	{"serve", "-history-size", "--event-history-size SIZE", ""}, // members of release 0.11 accept these three
	{"serve", "-zk-max-watches", "--max-subscriptions N", ""},
	{"serve", "-raise-level-after", "--raise-state-version-after DURATION", ""},
	{"dev, serve", "-p, -port, -bind, -client, -listen-client-urls", "--listen HOST:PORT", ""},

	// Global flags.
	{top, "-version", "", "use coord version"},
	{"", "-json, -detailed", "--output json", ""},
	{"", "-format, -w, -write-out", "--output table|json|raw", ""},
	{"", "-raw", "--output raw", ""},
	{"", "-stale", "--consistency eventual", ""},
	{"", "-consistent", "--consistency linearizable", "that is the default"},
	{top, "-h, -p, -u", "--endpoints HOST:PORT", ""},
	{top, "-n", "", "there are no numbered databases; use a subtree such as /db1"},
	{top, "-a", "--token-file FILE", "or set COORD_TOKEN"},
	{"", "-http-addr, -host, -port, -url, -addr, -address, -server", "--endpoints HOST:PORT", ""},
	{"", "-token, -pass, -password", "--token-file FILE", "or set COORD_TOKEN; others can see a command line"},
	{"", "-command-timeout, -dial-timeout", "--timeout DURATION", ""},
	{"", "-ca-file, -ca", "--cacert FILE", ""},
	{"", "-client-cert", "--cert FILE", ""},
	{"", "-key, -client-key", "--cert-key FILE", ""},
	{"", "-tls, -insecure, -insecure-skip-tls-verify", "--cacert FILE", "an endpoint with https:// is always verified"},
	{"", "-datacenter", "--context NAME", ""},
	{"", "-debug", "--verbose", ""},
}

// findGuess returns the first guess for a word that was typed after the command c.
func findGuess(c *cobra.Command, word string) (guess, bool) {
	if len(word) != len("-n") || word[0] != '-' { // -e and -E are different flags
		word = strings.ToLower(strings.Replace(word, "--", "-", 1))
	}
	path := strings.TrimPrefix(c.CommandPath(), top+" ")

	for _, g := range guesses {
		if !listed(g.typed, word) || (g.in != "" && !listed(g.in, path)) {
			continue
		}

		meant, _, _ := strings.Cut(g.meant, " ")
		if meant == "" || subcommand(c, meant) != nil || slices.Contains(flagNames(c), strings.TrimPrefix(meant, "--")) {
			return g, true
		}
	}
	return guess{}, false
}

func listed(list, word string) bool { return slices.Contains(strings.Split(list, ", "), word) }

// advice words the guess. parent is what precedes the name of a command.
func (g guess) advice(parent string) string {
	switch {
	case g.meant == "":
		return g.note
	case g.note == "":
		return "did you mean " + parent + g.meant + "?"
	}
	return "did you mean " + parent + g.meant + "? (" + g.note + ")"
}
