package cli

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestEffectSummary_IsFirstLineOfEveryWriteOutput(t *testing.T) {
	startDevServer(t)
	const launch = "Before: `off` for everyone. After: `on` for everyone."
	firstLine := func(text string) string {
		line, _, _ := strings.Cut(text, "\n")
		return line
	}
	files := hoisttest.WriteTempFile(t, "flags.yaml", "flags: [{key: pilot, type: boolean, enabled: true, default: {variant: \"on\"}}]")
	mustRun(t, "flag", "create", "pilot")

	require.Equal(t, launch, firstLine(runHoist(t, "flag", "enable", "pilot", "--dry-run").Stderr))
	require.Equal(t, launch, firstLine(runHoist(t, "diff", files).Stdout))
	require.Contains(t, runHoist(t, "diff", files, "-o", "markdown").Stdout, "\n\n"+launch+"\n\n```diff")
	require.Contains(t, runHoist(t, "diff", files, "-o", "json").Stdout, launch)

	opened := runHoist(t, "flag", "enable", "pilot", "--change", "Pilot for Acme only")
	require.Equal(t, launch, firstLine(opened.Stderr))
	id := strings.Fields(opened.Stdout)[2]
	require.Equal(t, launch, firstLine(mustRun(t, "change", "get", id)))
	require.Contains(t, runHoist(t, "flag", "enable", "pilot", "--change", "Again", "--dry-run").Stderr,
		"duplicate: the open change request "+id)
	require.Equal(t, launch, firstLine(runHoist(t, "flag", "set", "pilot", "--description", "text", "--edit-change", id).Stderr))
	mustRun(t, "change", "cancel", id)
	require.Contains(t, mustRun(t, "flag", "stale", "--days", "0"), "pilot")

	written := runHoist(t, "flag", "enable", "pilot")
	require.Equal(t, launch, firstLine(written.Stderr))
	require.Contains(t, mustRun(t, "flag", "history", "pilot", "-o", "wide"), launch)
	before := strings.TrimSpace(written.Stdout[strings.LastIndex(written.Stdout, " "):])

	promotion := strings.Fields(mustRun(t, "promotion", "create", "--from", "dev", "--to", "staging"))[1]
	require.Equal(t, "New flag: everyone gets `on`.", firstLine(mustRun(t, "promotion", "get", promotion)))

	require.Equal(t, "Before: `on` for everyone. After: `off` for everyone.", firstLine(runHoist(t, "flag", "kill", "pilot").Stderr))
	mustRun(t, "flag", "unkill", "pilot")
	mustRun(t, "flag", "disable", "pilot")
	require.Equal(t, launch, firstLine(mustRun(t, "env", "revert", "dev", "--at", before, "--dry-run")))
}

func TestEffect_ImpactCountsLaterResults(t *testing.T) {
	addr := startDevServer(t)
	mustRun(t, "flag", "create", "pilot")
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, addr+"/ofrep/v1/evaluate/flags/pilot",
		strings.NewReader(`{"context":{"targetingKey":"user-1"}}`))
	require.NoError(t, err)
	r.Header = http.Header{
		"Authorization": {"Bearer " + strings.TrimSpace(mustRun(t, "token", "create", "--kind", "server", "-e", "dev"))},
		"Content-Type":  {"application/json"},
	}
	response, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())

	id := strings.Fields(mustRun(t, "flag", "schedule", "create", "pilot", "--enable", "--at", "2099-03-01T06:00:00",
		"--timezone", "Europe/Berlin", "--change", "Launch"))[2]
	review := mustRun(t, "change", "get", id)
	require.True(t, strings.HasPrefix(review, "Nothing changes now. From 1 March 2099, 06:00 +01:00: `on` for everyone.\n"), review)
	require.Contains(t, review, "Impact: 100% of recent contexts (1 of 1) would get another result later, and 0 at once")
	require.Regexp(t, `pilot +\(later\) +- +1 +100%`, review)
}

func TestEffectSummary_OfLargeKill(t *testing.T) {
	startDevServer(t)
	files := "flags:\n"
	for i := range 25 {
		files += fmt.Sprintf("- {key: f%02d, type: boolean, enabled: true, default: \"on\"}\n", i)
	}
	mustRun(t, "apply", hoisttest.WriteTempFile(t, "flags.yaml", files))
	summary := runHoist(t, "flag", "kill", "--all", "--reason", "incident").Stderr
	require.Contains(t, summary, "Flag `f00`: Before: `on` for everyone. After: `off` for everyone.")
	require.Contains(t, summary, "Results change for 22 more flags.\n")
}

func TestEffectSummary_HasLinePerFlag(t *testing.T) {
	startDevServer(t)
	mustRun(t, "env", "create", "branch")
	files := hoisttest.WriteTempFile(t, "flags.yaml", `flags:
- {key: a, type: string, variants: {x: "1\n2"}, default: x}
- {key: b, kind: config, type: string, value: "1\n2"}
- {key: c, type: boolean, enabled: true, default: "on"}`)
	const want = "Flag `b`: New flag: everyone gets `\"1\\n2\"`.\nFlag `c`: New flag: everyone gets `on`.\n"
	require.Contains(t, runHoist(t, "diff", files, "-e", "branch").Stdout, want)
	require.Contains(t, runHoist(t, "apply", files, "-e", "branch").Stderr, want)
	require.Contains(t, runHoist(t, "env", "delete", "branch", "--dry-run").Stderr,
		"Deletes 3 flags: `a`, `b` and `c`; their users get the caller's default.\n")
}
