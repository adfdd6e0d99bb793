package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/api/spec"
	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/internal/base/phrase"
	"github.com/coord-kv/coord/internal/base/userfile"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/health/condition"
	"github.com/coord-kv/coord/internal/zk/zkmove"
	"github.com/coord-kv/coord/op"
)

// standbyClient sends the requests about a standby, each within --timeout.
type standbyClient struct{ *command.Invocation }

func (c standbyClient) Standby(ctx context.Context) (*op.Standby, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	s, _, err := coord.Ask(ctx, c.Client, spec.ShowCluster, &spec.None{})
	switch {
	case err != nil:
		return nil, err
	case s.Standby == nil && !s.Ready:
		return nil, op.Errorf(op.Starting, "%s isn't ready: %s", s.Name, s.Reason)
	}
	return s.Standby, nil
}

func (c standbyClient) Replay(ctx context.Context, x *op.Replay) (*op.Standby, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	s, _, err := coord.Ask(ctx, c.Client, spec.ReplayZooKeeper, &spec.Data{Bytes: op.AppendOp(nil, x)})
	return s, err
}

func (c standbyClient) attempt(ctx context.Context, in spec.Opening) (*op.Standby, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	s, _, err := coord.Ask(ctx, c.Client, spec.OpenStandby, &in)
	return s, err
}

// await returns the first description that done accepts, or the last one when the time is over. That is nil if there is no standby.
func (c standbyClient) await(ctx context.Context, wait time.Duration, done func(*op.Standby) bool) (*op.Standby, error) {
	for end := time.Now().Add(wait); ; time.Sleep(20 * time.Millisecond) {
		s, err := c.Standby(ctx)
		if (err == nil && (s == nil || done(s))) || time.Now().After(end) || ctx.Err() != nil {
			return s, err
		}
	}
}

func newFollow(g *command.Globals) *cobra.Command {
	return g.WithFlags(&cobra.Command{
		Use:   "follow ZOO_CFG",
		Short: "Deliver the log of this ZooKeeper server to a standby cluster",
		Long: `Deliver the log of the ZooKeeper server on this machine to a standby cluster, until that opens. Run the command on every
voter while ZooKeeper runs, as root or as ZooKeeper's user, and as an administrator of coord. You can restart it at any time.

During "coord zookeeper open", the command puts a fence beside the logs of the stopped server: a file log.+NUMBER, with
which ZooKeeper doesn't start. It removes the fence if the cluster doesn't open.

The exit code is 0 when the cluster has opened, and 1 if the standby has ended, as after an election in ZooKeeper.`,
		Example: `  coord zookeeper follow /etc/zookeeper/conf/zoo.cfg -e unix:/var/lib/coord/admin.sock`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return command.UsageError(c, errors.New("ZOO_CFG is missing"))
			}
			return command.NoArgs(c, args[1:])
		},
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			err := follow(ctx, a, args[0])
			if errors.Is(err, context.Canceled) {
				return command.Interrupted(ctx, "stopped following ZooKeeper")
			}
			if _, ours := errors.AsType[*zkmove.Error](err); ours {
				return moveError(a.Cmd, "follow ZooKeeper", err)
			}
			return err
		}),
	})
}

func follow(ctx context.Context, a *command.Invocation, config string) error {
	config, err := userfile.Path(config)
	if err != nil {
		return command.UsageError(a.Cmd, err)
	}
	voter, err := zkmove.ReadVoter(config)
	if err != nil {
		return err
	}
	f := zkmove.Follower{Voter: voter, Cluster: standbyClient{a}, Running: voter.Runs, Note: a.Note}
	err = f.Run(ctx)
	if err == nil {
		a.Note("the cluster has opened")
	}
	return err
}

// openFlags are the flags of coord zookeeper open.
type openFlags struct {
	spec.Opening
	check bool
}

func newOpen(g *command.Globals) *cobra.Command {
	var f openFlags
	c := &cobra.Command{
		Use:   "open [ZOO_CFG]",
		Short: "Open a standby cluster once ZooKeeper has stopped",
		Long: `Open a standby cluster: it takes writes, and its members bind the ZooKeeper port. That happens as soon as a majority of
ZooKeeper's voters has stopped, is fenced, and has delivered its log. Stop all servers at once, or the leader last, because an
election ends the standby. You can start the command just before that. It needs an administrator.

--check only shows whether ZooKeeper may be stopped. That includes whether the members have room for the data, and whether
the one that you ask can serve ZooKeeper's clients, so ask each one.
With ZOO_CFG, it also compares that member's addresses and logins with those of the server.

The exit code is 0 if the cluster is open, and 4 if it isn't and the attempt is cancelled: start ZooKeeper then. After any
other code, run the command again.`,
		Example: `  coord zookeeper open --check /etc/zookeeper/conf/zoo.cfg -e unix:/var/lib/coord/admin.sock
  coord zookeeper open -e unix:/var/lib/coord/admin.sock`,
		Args: func(c *cobra.Command, args []string) error {
			if f.check && len(args) > 0 {
				args = args[1:]
			}
			return command.NoArgs(c, args)
		},
		RunE: g.AsksForever(func(ctx context.Context, a *command.Invocation, args []string) error {
			if f.Within <= 0 {
				return command.UsageError(a.Cmd, errors.New("--wait must be longer than 0"))
			}
			if f.check {
				return f.checkReady(ctx, standbyClient{a}, args)
			}
			return f.open(ctx, standbyClient{a})
		}),
	}
	c.Flags().BoolVar(&f.check, "check", false, "change nothing, and exit with 0 if ZooKeeper may be stopped")
	c.Flags().DurationVar(&f.Within, "wait", 10*time.Second, "how long to wait for ZooKeeper's servers")
	c.Flags().BoolVar(&f.IgnoreDigest, "ignore-digest", false, "accept a tree that doesn't have ZooKeeper's digest")
	return g.WithFlags(c)
}

const digestDiffers = "the tree doesn't have the digest that ZooKeeper has recorded"

// obstacle returns why the standby can't open although ZooKeeper stops, or "".
func (f *openFlags) obstacle(s *op.Standby) string {
	if s.Problem == "" && s.Digest == op.DigestDiffers && !f.IgnoreDigest {
		return digestDiffers
	}
	return s.Problem
}

// checkReady returns an error unless ZooKeeper may be stopped. args may have a zoo.cfg.
func (f *openFlags) checkReady(ctx context.Context, c standbyClient, args []string) error {
	s, err := c.await(ctx, f.Within, func(s *op.Standby) bool {
		return f.obstacle(s) == "" || s.State == op.StandbyEnded || errors.Is(c.checkRoom(ctx), errNoRoom)
	})
	if err == nil && s != nil && f.obstacle(s) == "" {
		const reportTime = 3 * time.Second // a majority makes the standby ready, and the other followers may have just started
		s, err = c.await(ctx, min(f.Within, reportTime), func(s *op.Standby) bool { return !slices.ContainsFunc(s.Servers, isUnfollowed) })
	}
	switch {
	case err != nil:
		return err
	case s == nil:
		return &command.Error{Code: command.ExitOther, Err: errors.New("this cluster is no standby of ZooKeeper, or has opened"), Next: "coord status"}
	}
	// This comes first, because a full cluster refuses the reports, as if no follower were running.
	if err := c.checkRoom(ctx); err != nil && s.State != op.StandbyEnded {
		return err
	}
	if why := f.obstacle(s); why != "" {
		printStandby(c.Invocation, s)
		next := "keep ZooKeeper running"
		switch {
		case s.State == op.StandbyEnded:
		case slices.ContainsFunc(s.Servers, func(x op.StandbyServer) bool { return x.State == op.ServerUnmatched && x.Zxid > s.Zxid }):
			next += "; if this lasts although every voter is followed, " + zkmove.PrepareAgain
		default:
			next += ", with coord zookeeper follow on every voter"
		}
		return notOpen("the standby isn't ready", why, next, s)
	}
	misfits, err := c.misfits(ctx, args)
	switch {
	case err != nil:
		return err
	case len(misfits) > 0:
		return &command.Error{
			Code: command.ExitConflict, Err: errors.New("this member couldn't serve ZooKeeper's clients"), Why: strings.Join(misfits, "; "),
			Next: "keep ZooKeeper running; change the member's options, and restart it",
		}
	}
	printStandby(c.Invocation, s)
	return nil
}

var errNoRoom = errors.New("the standby has no room")

// checkRoom returns an error if the running members have no memory for more data.
func (c standbyClient) checkRoom(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	s, _, err := coord.Ask(ctx, c.Client, spec.ShowCluster, &spec.None{})
	if err != nil || condition.OfMemory(s.MemoryUsed, s.MemoryLimit) != condition.MemoryFull {
		return err
	}

	// The reason names the member. Its advice to delete data doesn't apply to a standby, which
	// refuses deletions too. Nor does the size tell what is needed, because ZooKeeper has gone on.
	why, _, _ := strings.Cut(s.Reason, ": make the data smaller")
	if !s.Ready { // the reason is another one then
		why = fmt.Sprintf("the data takes %s, and one member has room for %s", phrase.Mebibytes(s.MemoryUsed), phrase.Mebibytes(s.MemoryLimit))
	}
	return &command.Error{
		Code: command.ExitConflict, Err: errNoRoom, Why: why,
		Next: `keep ZooKeeper running; raise that member's max-data, or the limit that its log names in "memory budget", and ` +
			"restart it if it runs; coord zookeeper import --check prints how much memory the data needs now",
	}
}

func isUnfollowed(s op.StandbyServer) bool { return s.State == op.ServerUnfollowed }

// misfits returns why ZooKeeper's clients couldn't use the member, with the options that it runs with. args may have a zoo.cfg.
func (c standbyClient) misfits(ctx context.Context, args []string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	status, _, err := coord.Ask(ctx, c.Client, spec.ShowCluster, &spec.None{})
	if err != nil {
		return nil, err
	}
	for _, x := range status.Conditions {
		if x.Kind == condition.StandbyWithoutPort.ID {
			return []string{cmp.Or(x.Cause, x.Problem)}, nil
		}
	}
	if len(args) == 0 {
		return nil, nil
	}
	config, err := userfile.Path(args[0])
	if err != nil {
		return nil, command.UsageError(c.Cmd, err)
	}
	voter, err := zkmove.ReadVoter(config)
	if err != nil {
		return nil, moveError(c.Cmd, "read zoo.cfg", err)
	}
	settings, _, err := coord.Ask(ctx, c.Client, spec.ShowSettings, &spec.None{})
	if err != nil {
		return nil, err
	}
	member := zkmove.Successor{}
	for _, s := range settings.Settings {
		member[s.Name] = s.Value
	}
	return voter.Misfits(member), nil
}

func (f *openFlags) open(ctx context.Context, c standbyClient) error {
	s, err := c.attempt(ctx, f.Opening)
	if err != nil {
		return err
	}
	last := s
	if s.State == op.StandbyOpening {
		attempt := s.Attempt
		c.await(ctx, f.Within, func(now *op.Standby) bool { // whatever it returns, the next request decides
			if now.Attempt == attempt {
				last = now
			}
			return now.AsOf >= attempt && now.Attempt != attempt
		})
		ctx = context.WithoutCancel(ctx) // an interrupt cancels the attempt too
		s, err = c.attempt(ctx, spec.Opening{})
		if err != nil {
			return &command.Error{
				Code: command.ExitUnavailable, Err: errors.New("it is unknown whether the cluster has opened"), Why: err.Error(),
				Next: "bring a majority of the members up, and run the command again; fenced servers of ZooKeeper don't start meanwhile",
			}
		}
	}
	if s.State == op.StandbyOpen {
		printStandby(c.Invocation, s)
		return nil
	}
	const liftTime = 2 * time.Second
	lifted, _ := c.await(ctx, liftTime, func(now *op.Standby) bool { return now.AsOf >= s.AsOf && len(fenced(now)) == 0 })
	if lifted != nil {
		s = lifted
	}
	printStandby(c.Invocation, s)
	why, next := f.obstacle(s), "start ZooKeeper"
	if why == "" {
		final := slices.DeleteFunc(slices.Clone(last.Servers), func(x op.StandbyServer) bool { return x.State != op.ServerFinal })
		why = fmt.Sprintf("%d of ZooKeeper's servers stopped and delivered their logs within %s, and the opening needs %d", len(final), f.Within, s.Needed)
	}
	if !slices.ContainsFunc(s.Servers, func(x op.StandbyServer) bool { return x.State != op.ServerRunning }) {
		next = "ZooKeeper still runs; to move, stop its servers and run the command again"
	}
	if ids := fenced(s); len(ids) > 0 {
		next = "run coord zookeeper follow again on server " + strings.Join(ids, " and ") + ", which may still be fenced; start ZooKeeper"
	}
	return notOpen("the cluster hasn't opened", why, next, s)
}

// fenced returns the ids of the servers that may have a fence.
func fenced(s *op.Standby) (ids []string) {
	for _, server := range s.Servers {
		if server.Fenced {
			ids = append(ids, fmt.Sprint(server.ID))
		}
	}
	return ids
}

func notOpen(what, why, next string, s *op.Standby) error {
	if s.State == op.StandbyEnded {
		why, next = "the standby has ended: "+why, next+"; "+zkmove.PrepareAgain
	}
	return &command.Error{Code: command.ExitConflict, Err: errors.New(what), Why: why, Next: next}
}

func printStandby(a *command.Invocation, s *op.Standby) {
	if a.Output == "json" {
		a.Out.Encode(s)
		return
	}
	for _, line := range standbyLines(s) {
		a.Out.Line("%s", line)
	}
}

// standbyLines describes a standby.
func standbyLines(s *op.Standby) []string {
	verdict := "ready to open"
	switch {
	case s.State == op.StandbyEnded:
		verdict = "ended: " + s.Problem
	case s.State != op.StandbyFollowing:
		verdict = s.State
	case s.Problem != "":
		verdict = "can't open: " + s.Problem
	case s.Digest == op.DigestDiffers:
		verdict = "can't open: " + digestDiffers
	}
	lines := []string{
		"standby of ZooKeeper: " + command.OneLine(verdict),
		fmt.Sprintf("  last zxid 0x%x, written at %s; %s behind; digest %s",
			uint64(s.Zxid), s.Time.Std().UTC().Format(time.DateTime+" MST"), phrase.Plural(int(s.Behind), "record"), s.Digest),
	}
	for _, server := range s.Servers {
		line := fmt.Sprintf("  server %d: %s", server.ID, server.State)
		if s.State == op.StandbyOpen && server.State != op.ServerFinal {
			line = fmt.Sprintf("  server %d: not needed for the opening", server.ID)
		}
		if server.Source != "" {
			line += fmt.Sprintf(", at 0x%x in %s", uint64(server.Zxid), command.OneLine(server.Source))
		}
		lines = append(lines, line)
	}
	return lines
}
