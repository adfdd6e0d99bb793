package e2e

import (
	"flag"
	"strings"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

var languages = flag.Bool("languages", false, "test the libraries and examples in Python and Node.js")

type language struct{ name, program, driver, example string }

var allLanguages = []language{
	{"python", "python3", "testdata/driver.py", "../../docs/examples/holder.py"},
	{"node", "node", "testdata/driver.mjs", "../../docs/examples/holder.mjs"},
}

// asyncio runs on the blocking library's transport, so the faults of members needn't be repeated.
var asyncio = language{name: "asyncio", program: "python3", driver: "testdata/aiodriver.py"}

func needLanguages(t *testing.T) {
	if !*languages {
		t.Skip("the test needs the flag -languages")
	}
	testenv.NeedPrograms(t, "python3", "node")
	t.Parallel()
}

type libraryScenario struct {
	name string
	only string // languages; "" for all
	play func(*stage)
}

// TestLanguagesCalls runs the scenarios that can use one cluster at the same time.
func TestLanguagesCalls(t *testing.T) {
	needLanguages(t)
	c := startClosedCluster(t)

	for _, scenario := range []libraryScenario{
		{"nodes", "", libraryNodes},
		{"ttl", "", libraryTTL},
		{"hints", "", libraryHints},
		{"odd-names", "", libraryOddNames},
		{"pages", "", libraryPages},
		{"txn", "", libraryTxn},
		{"unset-conditions", "", libraryUnsetConditions},
		{"watch", "", libraryWatch},
		{"watch-gap", "", libraryWatchGap},
		{"denied", "", libraryDenied},
		{"settings", "", librarySettings},
		{"token-file", "", libraryTokenFile},
		{"late-token", "python node", libraryLateToken},
		{"proxy-pages", "", libraryProxyPages},
		{"useless-probes", "python node", libraryUselessProbes},
		{"stale-member", "python node", libraryStaleMember},
		{"unreachable", "", libraryUnreachable},
		{"connections", "", libraryConnections},
		{"handshakes", "", libraryHandshakes},
		{"lost-responses", "", libraryLostResponses},
		{"unknown-outcome", "", libraryUnknownOutcome},
		{"keys", "", libraryKeys},
		{"keys-replaced", "", libraryKeysReplaced},
		{"lock", "", libraryLock},
		{"long-wait", "", libraryLongWait},
		{"ended-wait", "", libraryEndedWait},
		{"semaphore", "", librarySemaphore},
		{"shared-lock", "", librarySharedLock},
		{"scheme", "", libraryScheme},
		{"minimum-hold", "", libraryMinimumHold},
		{"lost-minimum-hold", "", libraryLostMinimumHold},
		{"broken-lock", "", libraryBrokenLock},
		{"spare-lease", "", librarySpareLease},
		{"failed-unlock", "", libraryFailedUnlock},
		{"failed-check", "", libraryFailedCheck},
		{"inner-lock", "", libraryInnerLock},
		{"at-sessions", "", libraryAtSessions},
		{"at-connections", "", libraryAtConnections},
		{"cut-off", "", libraryCutOff},
		{"election", "", libraryElection},
		{"error-after-loss", "", libraryErrorAfterLoss},
		{"services", "", libraryServices},
		{"config", "", libraryConfig},
		{"slow-callback", "", librarySlowCallback},
		{"queue", "", libraryQueue},
		{"push-options", "", libraryPushOptions},
		{"lost-item", "", libraryLostItem},
		{"set-aside", "", librarySetAside},
		{"futures", "", libraryFutures},
		{"generators", "", libraryGenerators},
		{"cancelled-job", "", libraryCancelledJob},
		{"job-timeout", "", libraryJobTimeout},
		{"job-timeout-loss", "", libraryJobTimeoutLoss},
		{"job-timeout-outage", "", libraryJobTimeoutOutage},
		{"job-timeout-close", "", libraryJobTimeoutClose},
		{"job-in-time", "", libraryJobInTime},
		{"once", "", libraryOnce},
		{"once-overdue", "", libraryOnceOverdue},
		{"once-lost", "", libraryOnceLost},
		{"once-lost-responses", "", libraryOnceLostResponses},
		{"once-outage", "", libraryOnceOutage},
		{"once-long", "", libraryOnceLong},
		{"time-limits", "", libraryTimeLimits},
		{"renewal-turns", "", libraryRenewalTurns},
		{"renewal-pace", "", libraryRenewalPace},
		{"late-ack", "", libraryLateAck},
		{"refused-ack", "", libraryRefusedAck},
		{"proxy-error", "", libraryProxyError},
		{"gateway-pages", "", libraryGatewayPages},
		{"false-renewals", "python node", libraryFalseRenewals},
		{"false-results", "python node", libraryFalseResults},
		{"false-calls", "python node", libraryFalseCalls},
		{"left-over-term", "", libraryLeftOverTerm},
		{"left-over-instance", "", libraryLeftOverInstance},
		{"close", "", libraryClose},
		{"exit-after-close", "", libraryExitAfterClose},
		{"grace", "", libraryGrace},
		{"drain", "", libraryDrain},
		{"drain-limit", "", libraryDrainLimit},
		{"item-during-stop", "", libraryItemDuringStop},
		{"close-during-ack", "", libraryCloseDuringAck},
		{"worker-restarts", "", libraryWorkerRestarts},
		{"concurrent", "", libraryConcurrent},
		{"job-exit", "python", libraryJobExit},
		{"fork", "python asyncio", libraryFork},
		{"forked-config", "python asyncio", libraryForkedConfig},
		{"forked-job", "python", libraryForkedJob},
		{"exit", "python asyncio", libraryExit},
		{"exit-after-write", "", libraryExitAfterWrite},
		{"blocked-loop", "node", libraryBlockedLoop},
		{"failing-warning", "node", libraryFailingWarning},
		{"abort", "node asyncio", libraryAbort},
		{"abort-holders", "node asyncio", libraryAbortHolders},
		{"abort-in-outage", "", libraryAbortInOutage},
		{"abort-write", "node asyncio", libraryAbortWrite},
		{"abort-sent-write", "node", libraryAbortSentWrite},
		{"abort-drain", "node", libraryAbortDrain},
		{"cancel-drain", "asyncio", libraryCancelDrain},
		{"cancel-waits", "asyncio", libraryCancelWaits},
	} {
		for _, l := range append([]language{asyncio}, allLanguages...) {
			if scenario.only != "" && !strings.Contains(scenario.only, l.name) {
				continue
			}
			t.Run(l.name+"/"+scenario.name, func(t *testing.T) {
				t.Parallel()
				scenario.play(c.newStage(t, l, l.name+"-"+scenario.name))
			})
		}
	}
}

// TestLanguagesMembers runs the scenarios that need a whole cluster, one after the other.
func TestLanguagesMembers(t *testing.T) {
	needLanguages(t)

	for _, l := range allLanguages {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			c := startClosedCluster(t)

			for _, scenario := range []libraryScenario{
				{"idle", "", libraryIdle}, // first, because the leftovers of others cause writes
				{"example", "", holderExample},
				{"guide-service", "", libraryGuideService},
				{"guide-nodes", "", libraryGuideNodes},
				{"guide-subtree", "", libraryGuideSubtree},
				{"guide-many", "", libraryGuideMany},
				{"guide-unique", "", libraryGuideUnique},
				{"no-more-leases", "", libraryNoMoreLeases},
				{"frozen", "", libraryFrozenMember},
				{"restarts", "", libraryRestarts},
			} {
				t.Run(scenario.name, func(t *testing.T) { scenario.play(c.newStage(t, l, scenario.name)) })
			}
		})
	}
}
