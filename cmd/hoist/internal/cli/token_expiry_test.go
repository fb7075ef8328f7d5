package cli

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestDoctor_ReportsExpiredTriggerUntilItHasASuccessor(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "pay")
	create := []string{"token", "create", "--kind", "trigger", "--action", "kill", "--flag", "pay", "-e", "dev", "--name", "pay-errors"}
	mustRun(t, append(create, "--expires", "1s")...)
	scrape := func() string {
		response, err := http.Get("http://" + strings.TrimPrefix(hoisttest.Getenv(t, "HOIST_ADDR"), "http://") + "/metrics")
		require.NoError(t, err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return string(text)
	}
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		assert.Contains(c, runHoist(t, "doctor").Stdout, "the trigger token pay-errors expired at")
	}, time.Minute, 200*time.Millisecond)
	expired := scrape()
	require.Regexp(t, `hoist_token_expiry_timestamp_seconds\{.*kind="trigger",name="pay-errors"`, expired)

	mustRun(t, append(create, "--expires", "24h")...)
	require.NotContains(t, mustRun(t, "doctor"), "pay-errors")
	require.Equal(t, 1, strings.Count(scrape(), "hoist_token_renewal_timestamp_seconds{"))
}
