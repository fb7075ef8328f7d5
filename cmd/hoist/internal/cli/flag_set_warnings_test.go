package cli

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFlagSet_NamesRestoreOfExchangedUsers(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	evaluateUsers := func() (results []string) {
		for i := range 20 {
			results = append(results, mustRun(t, "eval", "f", "--user", fmt.Sprint("user-", i)))
		}
		return results
	}
	mustRunLine(t, "flag create f --enabled --split off=80%,on=20%")
	before := evaluateUsers()
	for _, options := range []string{"--split on=50% --dry-run", "--split on=0%", "--default off", "--split off=80%,on=20%"} {
		require.NotContains(t, mustRunLine(t, "flag set f "+options), "other users", options)
	}
	require.Contains(t, mustRunLine(t, "flag set f --by company --dry-run"), "other users")
	mustRunLine(t, "flag set f --default off")
	_, advice, found := strings.Cut(mustRunLine(t, "flag set f --split on=20%"), "its users: hoist ")
	require.True(t, found)
	require.NotEqual(t, before, evaluateUsers())
	restore, _, _ := strings.Cut(advice, "\n")
	require.NotContains(t, mustRunLine(t, restore), "other users")
	require.Equal(t, before, evaluateUsers())
}

func TestFlagSet_NamesReplacedTags(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRunLine(t, "flag create f --tags a,b")
	require.NotContains(t, mustRunLine(t, "flag set f --add-tag c"), "warning")
	require.NotContains(t, mustRunLine(t, "flag set f --remove-tag c"), "warning")
	require.Contains(t, mustRunLine(t, "flag set f --tag extra"), "replace a, b")
}

func TestFlagRestore_IsAdvisedAsARequestAndNotQuestioned(t *testing.T) {
	t.Parallel()
	p := startProduction(t)
	p.complete("flag set beta --enabled --split off=80%,on=20% --change Ramp -e production")
	p.complete("flag set beta --default off --change Incident -e production")
	id := strings.Fields(mustRun(t, "flag", "set", "beta", "--split", "on=20%", "--change", "Back", "-e", "production"))[2]
	require.Contains(t, mustRun(t, "change", "get", id), "--edit-change "+id+" -e production")
	mustRun(t, "change", "approve", id, "--token", p.approver)
	advice := regexp.MustCompile(`hoist (flag restore .*)`).FindStringSubmatch(runHoist(t, "change", "apply", id).Stderr)
	require.NotNil(t, advice)
	mustRun(t, strings.Fields(advice[1])...)
	id = strings.TrimSpace(mustRun(t, "change", "list", "--open", "-o", "name"))
	require.NotContains(t, mustRun(t, "change", "get", id), "selects other users")
}
