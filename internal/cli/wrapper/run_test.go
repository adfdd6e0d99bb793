package wrapper

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/coord-kv/coord/coord"
	"github.com/coord-kv/coord/coord/coordtest"
	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/test/testenv"
)

// TestOutOfTouch: a command that was paused doesn't report a failure of the service.
func TestOutOfTouch(t *testing.T) {
	if got := outOfTouch(-5*time.Second, nil).Error(); !regexp.MustCompile(`service could not be reached.* soon$`).MatchString(got) {
		t.Errorf("in time: %s", got)
	}
	if got := outOfTouch(0, coord.ErrUnauthenticated).Error(); !strings.Contains(got, "refused the token") {
		t.Errorf("after a refused token, the reason is %q", got)
	}
	if got := outOfTouch(time.Minute, nil).Error(); !regexp.MustCompile(`stood still.* by now$`).MatchString(got) {
		t.Errorf("too late: %s", got)
	}
}

func invocationFor(t *testing.T, cluster *coordtest.Cluster, out io.Writer) *command.Invocation {
	g := command.NewGlobals(command.Stdio{Out: out, Err: io.Discard}, nil)
	c := g.WithFlags(&cobra.Command{})
	c.SetContext(command.WithClientOptions(t.Context(), coord.WithDialer(cluster.Dialer())))
	if err := c.ParseFlags([]string{"--endpoints", strings.Join(cluster.Endpoints(), ","), "--timeout", "1m", "--quiet"}); err != nil {
		t.Fatal(err)
	}
	if err := g.Prepare(c); err != nil {
		t.Fatal(err)
	}
	return &command.Invocation{Globals: g, Cmd: c}
}

// TestLostBeforeStart: no program is started under a session that is about to expire. The command waits again in a new
// session, unless the grant is final.
func TestLostBeforeStart(t *testing.T) {
	testenv.NeedProcesses(t)
	t.Parallel()
	for _, final := range []bool{false, true} {
		t.Run(fmt.Sprint("final=", final), func(t *testing.T) {
			t.Parallel()
			cluster := coordtest.Start(t, 1, coordtest.InMemory())
			operator := cluster.Client(t)
			setShortestTTL := func(ttl time.Duration) {
				body := fmt.Appendf(nil, `{"session_min":%q}`, ttl)
				request := &coord.Request{Method: "PUT", Path: "/v1/cluster/limits", Body: body}
				if _, err := operator.Do(t.Context(), request); err != nil {
					t.Error(err)
				}
			}

			var out strings.Builder
			a := invocationFor(t, cluster, &out)
			w := &Flags{ttl: 600 * time.Millisecond}
			setShortestTTL(w.ttl)
			grants := 0
			releases := 0
			err := w.Obtain(t.Context(), a, Acquisition{
				Get: func(_ context.Context, s *coord.Session) error {
					grants++
					if grants == 1 {
						setShortestTTL(time.Minute) // the next session must last
						cluster.PauseSession(s.ID())
						<-time.After(s.TTL() / 2)
					}
					return nil
				},
				Use: func(s *coord.Session) error {
					defer cluster.ResumeSession(s.ID()) // or closing the client waits for a timeout
					h := Hold{What: `lock "a"`, Ctx: t.Context(), Final: final, Release: func(context.Context) error { releases++; return nil }}
					return w.RunProgram(t.Context(), a, s, h, []string{"echo", "ran"})
				},
			})
			want := `2 2 "ran\n" <nil>`
			if e, ok := err.(*command.Error); ok && final && e.Code == command.ExitLost {
				want, err = `1 1 "" lock "a" was lost before echo could start`, e.Err
			} else if final {
				want = "exit code 123"
			}
			if got := fmt.Sprintf("%d %d %q %v", grants, releases, &out, err); got != want {
				t.Errorf("grants, releases, output and error are %s, want %s", got, want)
			}
		})
	}
}

func TestProgramInCurrentDirectory(t *testing.T) {
	e, _ := errors.AsType[*command.Error](CannotRun("job.bat", &exec.Error{Name: "job.bat", Err: exec.ErrDot}))
	if want := "write ." + string(os.PathSeparator) + "job.bat"; e.Next != want {
		t.Errorf("the advice is %q, want %q", e.Next, want)
	}
}
