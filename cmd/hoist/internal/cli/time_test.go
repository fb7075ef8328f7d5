package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTimeOutput_MatchesScheduledInstant(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	printed := regexp.MustCompile(`2040-\S+ \S+`)
	requireInstant := func(want, text string) {
		t.Helper()
		at, err := time.Parse("2006-01-02 15:04:05Z07:00", printed.FindString(text))
		require.NoError(t, err, text)
		require.Equal(t, want, at.UTC().Format(time.RFC3339))
	}
	mustRun(t, "flag", "create", "a", "--default", "on", "--enabled")
	mustRun(t, "env", "policy", "-e", "staging", "--approvals", "0")
	mustRun(t, "promotion", "create", "--from", "dev", "--to", "staging", "--flag", "a", "--validate")
	id := strings.TrimSpace(mustRun(t, "promotion", "list", "-o", "name"))
	mustRun(t, "promotion", "schedule", id, "--at", "2040-12-01T06:00", "--timezone", "Europe/Berlin")
	require.Contains(t, mustRun(t, "promotion", "get", id), "scheduled for 2040-12-01 06:00:00+01:00 Europe/Berlin\n")

	mustRun(t, "flag", "create", "b", "--change", "add b")
	id = strings.TrimSpace(mustRun(t, "change", "list", "-o", "name"))
	mustRun(t, "change", "approve", id, "--token", createToken(t, "bob", "approver"))
	mustRun(t, "change", "schedule", id, "--at", "2040-07-01T06:00", "--timezone", "America/New_York")
	require.Contains(t, mustRun(t, "change", "get", id), "scheduled for 2040-07-01 06:00:00-04:00 America/New_York\n")

	mustRun(t, "flag", "schedule", "create", "a", "--disable", "--at", "2040-12-01T06:00", "--timezone", "Asia/Kolkata")
	list := mustRun(t, "flag", "schedule", "list")
	requireInstant("2040-12-01T00:30:00Z", list)
	require.Contains(t, mustRun(t, "audit", "list", "--until", printed.FindString(list)), "flag/a", "options accept printed times")
}

func TestTimes_AreNeverPrintedWithoutOffset(t *testing.T) {
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	withoutOffset := regexp.MustCompile(`\.Format\(time\.(DateTime|TimeOnly|Kitchen|Stamp)|\.Local\(\)\.Format\(`)
	for _, name := range files {
		source, err := os.ReadFile(name)
		require.NoError(t, err)
		assert.Empty(t, withoutOffset.FindString(string(source)), "%s: use output.Time or output.LocalTime", name)
	}
}
