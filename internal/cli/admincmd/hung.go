package admincmd

import (
	"context"
	"strings"
	"time"

	"github.com/coord-kv/coord/internal/cli/command"
	"github.com/coord-kv/coord/internal/health/platform"
)

// hungGrace is what the chart gives a container that has failed its liveness probe.
const hungGrace = 30 * time.Second

// endHungMember ends the member of this pod, after it hasn't responded to the preStop hook. The kubelet runs no liveness probe in a pod
// that terminates, and never shortens its grace period, so the process would stay until that is over.
func endHungMember(ctx context.Context, a *command.Invocation) {
	socket, local := strings.CutPrefix(a.Endpoints[0], "unix:")
	if !local || platform.Current().Name != platform.Pod {
		return
	}
	a.Note("the member doesn't respond: ending its process")
	if err := endProcessAt(ctx, socket, hungGrace); err != nil {
		a.Note("couldn't end the member's process: %v", err)
	}
}
