package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/coord-kv/coord/test/scenariofile"
	"github.com/coord-kv/coord/test/testenv"
)

// closeCluster starts a member whose administrator is ops, and returns the tokens of ops and shop.
// Commands use that of ops.
func closeCluster(t *testing.T) (ops, shop string) {
	t.Setenv("COORD_ENDPOINTS", startMember(t))
	ops, shop = outputOf(t, "accounts add ops"), outputOf(t, "accounts add shop")
	t.Setenv("COORD_TOKEN", ops)
	outputOf(t, "rules set / ops=admin")
	return ops, shop
}

func outputOf(t *testing.T, line string) string {
	t.Helper()
	return strings.TrimSpace(succeed(t, "", words(line)...).out)
}

// TestScenariosAsTeam runs the scenarios of the recipes with an account that has only write on
// their nodes. The output is as recorded, except for zxids, because the rules have taken some.
func TestScenariosAsTeam(t *testing.T) {
	testenv.Long(t)
	zxids := regexp.MustCompile(`(?i)((zxid|token|next|nightly|cron-1)\W+)\d+|\bs-[0-9a-f]+|! COORD_PASSWORD.*\n| `)

	for file, nodes := range map[string]string{
		"config":       "/config/shop /config/shpo /config/none /config/lists /config/profiles /config/twins /config/again",
		"locks":        "/locks/nightly /locks/brief /locks/db /locks/cache /elections/boss",
		"queue-delays": "/queues/jobs /queues/other",
		"rollback":     "/config/shop",
		"services":     "/services/web /services/zoned",
		"recipes": `/barriers/upgrade /double-barriers/step /latches/loaded /counters/hits /groups/workers
			/groups/taken /queues/jobs /queues/mails /queues/empty /queues/misspelt`,
	} {
		t.Run(file, func(t *testing.T) {
			ops, shop := closeCluster(t)
			for node := range strings.FieldsSeq(nodes) {
				outputOf(t, "rules set "+node+" shop=write")
			}
			outputOf(t, "quotas set / --hard-count 200")

			scenariofile.Replay(t, "testdata/scenarios/"+file+".txt", func(t *testing.T, d *datadriven.TestData) {
				line, stdin, _ := strings.Cut(d.Input, "\n")
				t.Setenv("COORD_TOKEN", shop)
				switch {
				case d.Cmd == "env", strings.HasPrefix(line, "context "), strings.HasPrefix(line, "contexts explain"):
					return // these are about the command's own settings
				case strings.HasPrefix(line, "limits "):
					t.Setenv("COORD_TOKEN", ops)
				}

				got := execute(t.Context(), stdin, words(line)...).show()
				if zxids.ReplaceAllString(got, "$2") != zxids.ReplaceAllString(d.Expected, "$2") {
					t.Errorf("%s: coord %s differs in more than zxids:\n%s", d.Pos, line, scenariofile.Diff(d.Expected, got))
				}
			})
		})
	}
}
