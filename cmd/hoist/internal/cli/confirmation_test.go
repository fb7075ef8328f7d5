package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestFlagUndo_NeedsConfirmationToWeakenAKill(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOfLines(t, "flag create payments --enabled", "flag create cart --enabled", "flag set cart --prerequisite payments",
		"flag kill payments")
	mustFail(t, failure.ExitConflict, "--yes", "flag", "undo", "cart")
	mustFail(t, failure.ExitConflict, "--yes", "flag", "undo", "payments")
	require.Empty(t, usersWithFeature(t, "cart", "ann"))
	outputOf(t, "flag undo cart --yes")
	require.Equal(t, "ann", usersWithFeature(t, "cart", "ann"))
}

func TestUntil_NeedsConfirmationInThePast(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOfLines(t, "flag create search --default off --enabled", "flag target search on ann")
	const line = "flag target search on ann --until 2020-01-01T00:00:00Z"
	mustFail(t, failure.ExitConflict, "--yes", strings.Fields(line)...)
	require.Equal(t, "ann", usersWithFeature(t, "search", "ann"))
	outputOf(t, line+" --yes")
	require.Empty(t, usersWithFeature(t, "search", "ann"))
}

func TestRolloutStart_GuessesNeitherTheRuleNorTheLastStep(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	createFlagWithSplitInRule(t)
	plan := writeTempFile(t, "plan.yaml",
		`{kind: RolloutPlan, name: p, flag: search, target: {variant: "on"}, steps: [{setWeight: 100}, {hold: 1h}], analysis: none}`)
	for line, remedy := range map[string]string{
		"search --no-analysis --steps 100":                   "--controls rule:pro",
		"search --no-analysis --steps 100 --change Release":  "--controls default",
		"search --no-analysis --steps 25 --controls default": "hoist flag set search --split on=25%",
		"search --percent 25":                                "--split on=25%",
		"-f " + plan:                                         "the field controls",
	} {
		got := runHoist(t, strings.Fields("rollout start "+line)...)
		require.NotZero(t, got.Code, line)
		require.Contains(t, got.Stderr, remedy)
	}
	require.Empty(t, usersWithFeature(t, "search", "ann"))
	outputOf(t, "rollout start search --no-analysis --steps 100 --controls default")
	require.Equal(t, "ann", usersWithFeature(t, "search", "ann"))
}

// approveAsRead approves a change request with the hash that "change get" prints.
func approveAsRead(t *testing.T, id, token string) {
	t.Helper()
	hash := regexp.MustCompile(`"diffHash": *"(\w+)"`).FindStringSubmatch(mustRun(t, "change", "get", id, "--token", token, "-o", "json"))[1]
	mustRun(t, "change", "approve", id, "--hash", hash, "--token", token)
}

func TestChangeApprove_NeedsTheHashOfAnEditedRequest(t *testing.T) {
	t.Parallel()
	approver := startProtectedDevWithBetaAndSales(t)
	outputOf(t, "flag set beta --description first --change Describe")
	id := strings.TrimSpace(mustRun(t, "change", "list", "--open", "-o", "name"))
	outputOf(t, "flag set beta --description second --edit-change "+id)
	mustFail(t, failure.ExitConflict, "--hash", "change", "approve", id, "--yes", "--token", approver)
	approveAsRead(t, id, approver)
}

func TestErrors_NameWhatWasMeant(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOf(t, "flag create search")
	const secret = "hst_adm_0123456789abcdefghijklmnopqrstuvwxyz"
	for line, hint := range map[string]string{
		"flag create greeting --type string --default hello": "--value hello",
		"flag set search true":                               "--default on",
		"flag list production":                               "-e production",
		"flag rule add search --if segment=beta --then on":   "--if 'segment beta'",
		"env policy --if-revision 1 --approvals 2":           "--if-policy",
		"change approve ID --hash --token " + secret:         `"hst_…"`,
	} {
		got := runHoist(t, strings.Fields(line)...)
		require.NotZero(t, got.Code, line)
		require.Contains(t, got.Stderr, hint)
	}
	outputOf(t, "flag rule add search --if /segment=beta --then on")
	require.Contains(t, outputOf(t, "eval search --user ann -c segment=beta --explain"), "off")
}

func TestPromotionRollback_NeedsConfirmationToWeakenAKill(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	promote := func() string {
		id := jsonField(t, mustRun(t, "promotion", "create", "--from", "dev", "--to", "staging", "-o", "json"), "promotion", "id")
		outputOfLines(t, "promotion validate "+id, "promotion execute "+id)
		return id
	}
	outputOfLines(t, "flag create payments --enabled", "flag create cart --enabled", "env policy staging --approvals 0")
	promote()
	outputOfLines(t, "flag set payments --description Cards")
	outputOfLines(t, "promotion rollback "+promote()) // nothing is lost

	outputOfLines(t, "flag set cart --prerequisite payments")
	id := jsonField(t, mustRun(t, "promotion", "create", "--from", "dev", "--to", "staging", "--validate", "-o", "json"), "promotion", "id")
	mustFail(t, failure.ExitConflict, "payments is left out", "promotion", "execute", id) // its description was reverted
	outputOfLines(t, "flag kill payments -e staging")
	mustFail(t, failure.ExitConflict, "--yes", "promotion", "rollback", id)
	outputOfLines(t, "promotion rollback --yes "+id)
}
