// Package stateversion lists what each state version adds. A constant is the first version with its feature:
//
//	if m.stateVersion >= stateversion.Claims {
//
// Give each new feature its own constant, even if another one has the same number. The constants of a release never change.
//
// A member sends a new kind of frame only to members that support its version. All other features
// begin when the state has their version.
//
// Up to the floor (support.OldestVersion), only package fsm uses a constant, to replay old logs.
// One that it doesn't use goes when the floor reaches it.
package stateversion

// Newest is the highest version that this code supports. Until it is released, it may still get features.
const Newest = 12

// Version 2 came with release 0.2.
const (
	// Access adds accounts, rules, and ACLs that cover a whole recipe.
	Access = 2
	// Members puts the members of the cluster into the state.
	Members = 2
	// FairShares divides sessions and stored responses among the clients.
	FairShares = 2
)

// Version 3 came with release 0.3.
const (
	// ZooKeeperSessions adds the sessions of ZooKeeper's clients, and the ACL entries that they use.
	ZooKeeperSessions = 3
	// CalendarClock lets batches have Earliest and Latest.
	CalendarClock = 3
	// SessionTiming lets a session record that its timeout was set.
	SessionTiming = 3
	// AdminOverridesACL keeps an ACL from shutting out those who administer its node by a rule.
	AdminOverridesACL = 3
	// QuotaKeepsNode keeps a node with a quota from being reaped. Otherwise a client could get rid of its quota by emptying
	// the directory.
	QuotaKeepsNode = 3
	// SequenceSkips makes a sequence node skip the numbers that clients have used.
	SequenceSkips = 3
)

// Version 4 came with release 0.4.
const (
	// LateLogin opens the session of a ZooKeeper client that the rules don't admit yet. The protocol has credentials only
	// after that. The port limits such sessions, and the rules apply to each of their requests.
	LateLogin = 4
	// Claims lets a request have a claim, or an epoch without a sequence number.
	Claims = 4
	// LargeLimits raises the default limits, so that they hold all that fits into a request to ZooKeeper.
	LargeLimits = 4
	// UnusedContainersStay makes the containers of ZooKeeper's clients wait for their first child.
	UnusedContainersStay = 4
	// KeysIgnoreTokens lets the next holder of a lock repeat the fenced writes of its predecessor with their keys. A write
	// with a stale token doesn't use up its key, and the front ends leave the token out of op.Key.Hash.
	KeysIgnoreTokens = 4
	// Journal lets members keep a journal. Before, no operation could erase it, and an older release must still be able
	// to use the data directory.
	Journal = 4
	// Standby lets the state record that it was imported from ZooKeeper.
	Standby = 4
)

// Version 5 came with release 0.5.
const (
	// RaiseSequence lets members decode op.RaiseSequence, by which a restored directory continues its sequence numbers.
	RaiseSequence = 5
	// Receive lets members decode op.Receive, by which the state machine hands out the items of a queue.
	Receive = 5
	// PortableOwners lets a portable session record the first login of its client, which alone may then resume it.
	PortableOwners = 5
)

// Version 6 came with release 0.6.
const (
	// RequestSessions lets a session stand for a request that waits at a member, so that its place ends with that member.
	RequestSessions = 6
	// WithdrawnReceipts takes back the attempt of an item whose claim is withdrawn.
	WithdrawnReceipts = 6
	// DeleteOwnEphemerals lets a session delete its ephemeral nodes without permission, unless it is a ZooKeeper client's.
	DeleteOwnEphemerals = 6
	// PassOverLastAttempts lets a Receive that refuses the first item take a later one.
	PassOverLastAttempts = 6
	// Reserves lets a request that isn't new work exceed a quota, or the limits of stored responses. See package limits.
	Reserves = 6
	// HolderByName lets an op.Holder without a rule take it from the name of the lock node.
	HolderByName = 6
	// CloseReleases records the grants of a session that its owner closes as released.
	CloseReleases = 6
	// TokenLifetimes records when a token that expires was issued.
	TokenLifetimes = 6
	// RelativePaths leaves the path of the parent out of a node's record in checkpoints and backups.
	RelativePaths = 6
)

// Version 7 came with release 0.7.
const (
	// HardQuotas ends the allowance by which a request that deletes ephemeral nodes could exceed a quota. It also lets the
	// status of a service's instance and the transfer of an election pass every limit.
	HardQuotas = 7
	// TermEndsWithNode deletes the node of an election's leader if a write to the directory ends its term.
	TermEndsWithNode = 7
)

// Version 8 came with release 0.8.
const (
	// ConditionalKill lets a request with a claim kill its session only if that has nodes of the
	// claim, and no others.
	ConditionalKill = 8
	// ExactETags makes a condition with a version and a zxid fail at a node with a lower zxid too.
	ExactETags = 8
	// AsZooKeeper lets members decode op.AsZooKeeper, by which a restored container or ACL of a
	// ZooKeeper client behaves as before.
	AsZooKeeper = 8
	// KeysEndWithSession deletes the idempotency keys of a session after its end.
	KeysEndWithSession = 8
	// ExpiredTokensGiveWay lets a new token replace an expired one at the limit of an account.
	ExpiredTokensGiveWay = 8
	// Leftovers makes the directories that recipes create on their way implicit, keeps the record of
	// a holder, and lets the leader reap past holders and these directories early.
	Leftovers = 8
)

// Version 9 came with release 0.9.
const (
	// PrefixRules lets an access rule cover all recipes of a kind whose names have a prefix.
	PrefixRules = 9
	// FencedCreateKeeps lets a create keep an implicit directory with a fencing token as without one.
	FencedCreateKeeps = 9
	// SessionAccounts lets a ZooKeeper session record the account of its client, for listings.
	SessionAccounts = 9
	// KeysIgnoreExpiry doesn't let session_expired use up a key that outlives the session.
	KeysIgnoreExpiry = 9
)

// Version 10 came with release 0.10.
const (
	// AccountLimits lets members decode op.LimitAccount, and an account store its limits.
	AccountLimits = 10
)

// Version 11 came with release 0.11.
const (
	// PrefixQuotas lets a quota cover all recipes of a kind whose names have a prefix.
	PrefixQuotas = 11
)

// Version 12 isn't released yet.
const (
	// NoSecondHolder refuses a lock node of Curator or kazoo whose recipe would ignore the holder,
	// if that is a client of coord that hasn't chosen a scheme.
	NoSecondHolder = 12
	// AccountIdentities lets sessions of different accounts have the same identity.
	AccountIdentities = 12
	// WholeConfigs refuses a rule for one key of a configuration, and an ACL that hides one.
	WholeConfigs = 12
	// KeptSettings lets op.SetAccount keep the rate of an account. It also tells a client that all
	// members keep the limits of a queue that a PUT leaves out.
	KeptSettings = 12
	// ShardPrefixes lets a rule or quota have a prefix in /shards.
	ShardPrefixes = 12
)
