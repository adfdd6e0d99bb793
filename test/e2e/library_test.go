package e2e

import (
	"flag"
	"testing"

	"github.com/coord-kv/coord/test/testenv"
)

var languages = flag.Bool("languages", false, "test the libraries and examples in Python and Node.js")

type language struct{ name, program, driver, example string }

var allLanguages = []language{
	{"python", "python3", "testdata/driver.py", "../../docs/examples/holder.py"},
	{"node", "node", "testdata/driver.mjs", "../../docs/examples/holder.mjs"},
}

func needLanguages(t *testing.T) {
	if !*languages {
		t.Skip("the test needs the flag -languages")
	}
	testenv.NeedPrograms(t, "python3", "node")
	t.Parallel()
}

type libraryScenario struct {
	name string
	only string // a language; "" for all
	play func(*stage)
}

// TestLanguagesCalls runs the scenarios that can use one cluster at the same time.
func TestLanguagesCalls(t *testing.T) {
	needLanguages(t)
	c := startClosedCluster(t)

	for _, scenario := range []libraryScenario{
		{"nodes", "", libraryNodes},
		{"odd-names", "", libraryOddNames},
		{"pages", "", libraryPages},
		{"txn", "", libraryTxn},
		{"watch", "", libraryWatch},
		{"watch-gap", "", libraryWatchGap},
		{"denied", "", libraryDenied},
		{"settings", "", librarySettings},
		{"token-file", "", libraryTokenFile},
		{"unreachable", "", libraryUnreachable},
		{"connections", "", libraryConnections},
		{"handshakes", "", libraryHandshakes},
		{"lost-responses", "", libraryLostResponses},
		{"unknown-outcome", "", libraryUnknownOutcome},
		{"keys", "", libraryKeys},
		{"keys-replaced", "", libraryKeysReplaced},
		{"keys-before-upgrade", "", libraryKeysBeforeUpgrade},
		{"lock", "", libraryLock},
		{"broken-lock", "", libraryBrokenLock},
		{"failed-check", "", libraryFailedCheck},
		{"inner-lock", "", libraryInnerLock},
		{"cut-off", "", libraryCutOff},
		{"election", "", libraryElection},
		{"services", "", libraryServices},
		{"config", "", libraryConfig},
		{"queue", "", libraryQueue},
		{"late-ack", "", libraryLateAck},
		{"refused-ack", "", libraryRefusedAck},
		{"proxy-error", "", libraryProxyError},
		{"left-over-term", "", libraryLeftOverTerm},
		{"left-over-instance", "", libraryLeftOverInstance},
		{"close", "", libraryClose},
		{"concurrent", "", libraryConcurrent},
		{"job-exit", "python", libraryJobExit},
		{"fork", "python", libraryFork},
		{"blocked-loop", "node", libraryBlockedLoop},
		{"abort", "node", libraryAbort},
	} {
		for _, l := range allLanguages {
			if scenario.only != "" && scenario.only != l.name {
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
				{"no-more-leases", "", libraryNoMoreLeases},
				{"frozen", "", libraryFrozenMember},
				{"restarts", "", libraryRestarts},
			} {
				t.Run(scenario.name, func(t *testing.T) { scenario.play(c.newStage(t, l, scenario.name)) })
			}
		})
	}
}
