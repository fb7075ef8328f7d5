package cli

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFlagSet_ReturnsToTheUsersOfTheLastSplit(t *testing.T) {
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
	require.Contains(t, mustRunLine(t, "flag set f --by company --dry-run"), "users are assigned anew")
	for _, options := range []string{"--split on=50%", "--default off", "--split on=20%"} {
		require.NotContains(t, mustRunLine(t, "flag set f "+options), "assigned anew", options)
	}
	require.Equal(t, before, evaluateUsers())
}
