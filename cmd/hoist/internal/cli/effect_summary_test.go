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
	const launch = "Everyone gets on instead of off."
	const reviewed, quoted = "Flag pilot: " + launch, "Everyone gets `on` instead of `off`."
	firstLine := func(text string) string {
		line, _, _ := strings.Cut(text, "\n")
		return line
	}
	files := hoisttest.WriteTempFile(t, "flags.yaml", "flags: [{key: pilot, type: boolean, enabled: true, default: {variant: \"on\"}}]")
	mustRun(t, "flag", "create", "pilot")

	require.Equal(t, launch, firstLine(runHoist(t, "flag", "enable", "pilot", "--dry-run").Stderr))
	require.Equal(t, reviewed, firstLine(runHoist(t, "diff", files).Stdout))
	require.Contains(t, runHoist(t, "diff", files, "-o", "markdown").Stdout, "\n\nFlag `pilot`: "+quoted+"\n\n```diff")
	require.Contains(t, runHoist(t, "diff", files, "-o", "json").Stdout, quoted)

	opened := runHoist(t, "flag", "enable", "pilot", "--change", "Pilot for Acme only")
	require.Equal(t, launch, firstLine(opened.Stderr))
	id := strings.Fields(opened.Stdout)[2]
	require.Equal(t, reviewed, firstLine(mustRun(t, "change", "get", id)))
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
	require.Equal(t, "Flag pilot: New flag: everyone gets on.", firstLine(mustRun(t, "promotion", "get", promotion)))

	require.Equal(t, "Everyone gets off instead of on.", firstLine(runHoist(t, "flag", "kill", "pilot").Stderr))
	mustRun(t, "flag", "unkill", "pilot")
	mustRun(t, "flag", "disable", "pilot")
	require.Equal(t, reviewed, firstLine(mustRun(t, "env", "revert", "dev", "--at", before, "--dry-run")))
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
	require.Regexp(t, `^Flag pilot: From \d+ \w+ 2099, \d\d:\d\d \S+: everyone gets on instead of off\.\n`, review)
	require.Contains(t, review, "Impact: 100% of recent contexts (1 of 1) would get another result later, and 0 at once")
	require.NotContains(t, review, "(later)")

	id = strings.Fields(mustRun(t, "flag", "enable", "pilot", "--change", "Later", "--start-at", "2098-03-01T06:00:00Z"))[2]
	require.Contains(t, mustRun(t, "change", "get", id), "(1 of 1) would get another result at the start time")
}

func TestEffectSummary_OfLargeKill(t *testing.T) {
	startDevServer(t)
	files := "flags:\n"
	for i := range 25 {
		files += fmt.Sprintf("- {key: f%02d, type: boolean, enabled: true, default: \"on\"}\n", i)
	}
	mustRun(t, "apply", hoisttest.WriteTempFile(t, "flags.yaml", files))
	summary := runHoist(t, "flag", "kill", "--all", "--reason", "incident").Stderr
	require.Regexp(t, `^FLAG +WHO +BEFORE +AFTER\nf00 +everyone +on +off\n`, summary)
	require.Contains(t, summary, "The effect has 13 more rows.\n")
	require.Contains(t, runHoist(t, "flag", "unkill", "f24", "--dry-run").Stderr, "Everyone gets on instead of off.")
}

func TestEffect_SeveralRowsAreTable(t *testing.T) {
	startDevServer(t)
	mustRun(t, "env", "create", "branch")
	files := hoisttest.WriteTempFile(t, "flags.yaml", `flags:
- {key: a, type: string, variants: {x: "1\n2"}, default: x}
- {key: b, kind: config, type: string, value: "1\n2"}
- {key: c, type: boolean, enabled: true, default: "on"}`)
	const want = `FLAG +WHO +BEFORE +AFTER\nb +everyone +no flag +"1\\n2"\nc +everyone +no flag +on\n`
	require.Regexp(t, want, runHoist(t, "diff", files, "-e", "branch").Stdout)
	require.Contains(t, runHoist(t, "diff", files, "-e", "branch", "-o", "markdown").Stdout,
		"\n| Flag | Who | Before | After |\n|---|---|---|---|\n| `b` | everyone | no flag | `\"1\\n2\"` |\n")
	require.Regexp(t, want, runHoist(t, "apply", files, "-e", "branch").Stderr)
	require.Contains(t, runHoist(t, "env", "delete", "branch", "--dry-run").Stderr,
		"Deletes 3 flags: a, b and c; their users get the caller's default.\n")
}

func TestEffect_WideOutputHasDetails(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "pilot")
	mustRun(t, "flag", "enable", "pilot")
	split := []string{"flag", "set", "pilot", "--split", "on=10%,off=90%", "--dry-run"}
	const sentence, detail = "10 % of all users get on (before: 100 %).\n", "Users without targetingKey get "
	require.Equal(t, sentence, runHoist(t, split...).Stderr)
	wide := runHoist(t, append(split, "-o", "wide")...)
	require.Contains(t, wide.Stderr, sentence+detail)
	require.Contains(t, wide.Stdout, "dry run")
	require.Contains(t, runHoist(t, append(split, "-o", "json")...).Stdout, "10 % `on`")
}
