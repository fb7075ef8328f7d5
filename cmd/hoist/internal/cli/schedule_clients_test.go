package cli

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSchedule_WarnsIfALaterStepIsUnreadable(t *testing.T) {
	t.Parallel()
	url := startDevServer(t, "--insecure-no-auth")
	mustRun(t, "flag", "create", "ramped", "--enabled", "--default", "on")
	mustRun(t, "flag", "create", "dark", "--split", "on=90%,off=10%")
	mustRun(t, "flag", "create", "plain", "--default", "on")
	response, err := http.Get(url + "/api/client/features")
	require.NoError(t, err)
	response.Body.Close()
	at := time.Now().AddDate(0, 0, 7).UTC().Format(time.RFC3339)
	schedule := func(args ...string) string {
		return mustRun(t, append([]string{"flag", "schedule", "create", "-o", "json", "--at", at}, args...)...)
	}
	const warning = "from the scheduled step at .*cannot be translated for unleash"
	require.Regexp(t, warning, schedule("ramped", "--percentage", "10", "--value", "false", "--dry-run"))
	require.Regexp(t, warning, schedule("ramped", "--percentage", "10", "--value", "false"))
	require.Regexp(t, warning, schedule("dark", "--enable"))
	require.NotContains(t, schedule("plain", "--enable"), "unreadable")
	require.Regexp(t, warning, mustRun(t, "flag", "set", "plain", "--split", "on=90%,off=10%", "-o", "json"))
}
