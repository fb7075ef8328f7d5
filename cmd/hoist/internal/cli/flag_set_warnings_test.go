package cli

import (
	"fmt"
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
