package cli

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
)

// Promotes from dev through staging to production in five commands, one of them run by an approver.
func TestPromotion_FromDevToProduction(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "checkout", "--owner", "payments")
	mustRun(t, "env", "policy", "-e", "staging", "--approvals", "0")
	bob := createToken(t, "bob", "approver")

	require.Contains(t, mustRun(t, "promotion", "create", "--from", "dev", "--to", "staging", "--execute"), "COMPLETED") // 1
	waits := mustFail(t, failure.ExitPaused, "production needs 1 approval",
		"promotion", "create", "--from", "staging", "--to", "production", "--execute")
	require.Contains(t, waits.Stderr, "an approver runs")
	require.Contains(t, waits.Stdout, "+ flag checkout")
	made := mustRun(t, "promotion", "create", "--from", "staging", "--to", "production", "--validate", "-o", "json") // 2
	id := jsonField(t, made, "promotion", "id")
	require.Equal(t, "VALIDATED", jsonField(t, made, "promotion", "status"))
	mustFail(t, failure.ExitDenied, "ask another approver", "promotion", "approve", id)
	mustFail(t, failure.ExitConflict, "it has 0 of 1 approvals", "promotion", "execute", id)
	shown := mustRun(t, "promotion", "approve", id, "--token", bob) // 3
	require.Contains(t, shown, "+ flag checkout: new, boolean")
	done := mustRun(t, "promotion", "execute", id, "-o", "json") // 4
	require.Equal(t, "COMPLETED", jsonField(t, done, "promotion", "status"))
	require.NotContains(t, done, "new, boolean", "items are returned only on request")
	require.Contains(t, mustRun(t, "promotion", "get", id, "-o", "json"), "new, boolean")
	require.Contains(t, mustRun(t, "flag", "list", "-e", "production"), "checkout")
	require.Contains(t, mustRun(t, "promotion", "rollback", id), "ROLLED_BACK") // 5
	require.NotContains(t, mustRun(t, "flag", "list", "-e", "production"), "checkout")

	require.Contains(t, mustRun(t, "promotion", "get", id), "rollback by")
	require.Contains(t, mustRun(t, "promotion", "list", "--to", "production"), "ROLLED_BACK")
	got := runHoist(t, "promotion", "diff", "--from", "staging", "--to", "production")
	require.Equal(t, failure.ExitDifferent, got.Code)
	require.Contains(t, got.Stdout, "+ flag checkout")
	require.Zero(t, runHoist(t, "promotion", "diff", "--from", "dev", "--to", "staging").Code)
	require.Contains(t, runHoist(t, "promotion", "diff", "--from", "staging", "--to", "production", "--pattern", "nobody*").Stderr,
		"nothing was compared")
	require.Empty(t, mustRun(t, "promotion", "drift", "-e", "staging"))
	mustRun(t, "flag", "enable", "checkout", "-e", "staging")
	require.Contains(t, mustRun(t, "promotion", "drift", "-e", "staging"), "~ flag checkout: enabled false → true")
}

// A write to a protected environment suggests a change request, which can be applied after approval.
func TestChange_InProtectedEnvironment(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	got := mustFail(t, failure.ExitConflict, "production is protected", "flag", "create", "checkout", "-e", "production")
	require.Contains(t, got.Stderr, "try: hoist flag create checkout -e production --change TITLE\n")
	bob := createToken(t, "bob", "approver")
	opened := mustRun(t, "flag", "create", "checkout", "-e", "production", "--change", "a new checkout", "-o", "json")
	id := jsonField(t, opened, "receipt", "changeId")
	require.NotEmpty(t, id)
	require.Empty(t, mustRun(t, "flag", "list", "-e", "production", "-o", "name"))
	require.Contains(t, mustRun(t, "change", "list", "--open"), "a new checkout")
	mustFail(t, failure.ExitFailed, `status: invalid value "open": expected one of`, "change", "list", "--status", "open")
	require.Contains(t, mustRun(t, "change", "get", id), "+ flag checkout")
	mustFail(t, failure.ExitDenied, "ask another approver", "change", "approve", id)
	mustRun(t, "change", "request-changes", id, "--comment", "name an owner", "--token", bob)
	mustRun(t, "flag", "create", "checkout", "--owner", "payments", "-e", "production", "--edit-change", id)
	approveAsRead(t, id, bob)
	require.Contains(t, mustRun(t, "change", "apply", id), "APPLIED")
	require.Contains(t, mustRun(t, "flag", "get", "checkout", "-e", "production", "-o", "json"), "payments")
	require.Contains(t, mustRun(t, "change", "apply", id), "was already applied")

	require.Contains(t, mustRun(t, "flag", "kill", "checkout", "-e", "production", "--reason", "errors"), "killed")
	require.Contains(t, mustRun(t, "env", "policy", "-e", "production"), "protected                      yes")
	mustRun(t, "env", "policy", "-e", "production", "--protected=false", "--max-step", "25")
	mustRun(t, "flag", "unkill", "checkout", "-e", "production")
	mustFail(t, failure.ExitFailed, "would rise by 100%", "flag", "enable", "checkout", "-e", "production")
}

// An unset shell variable must not select all flags.
func TestOptions_RejectsEmptySelection(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	for _, option := range []string{"--flag", "--config", "--pattern"} {
		mustFail(t, failure.ExitUsage, option+" is empty", "promotion", "create", "--from", "dev", "--to", "staging", option, "")
	}
	require.Empty(t, mustRun(t, "promotion", "list", "-o", "name"))
	mustFail(t, failure.ExitUsage, "--env is empty", "token", "create", "--kind", "adm", "--role", "editor", "-e", "")
}

// A local time that daylight saving skips means the end of the gap, for promotions too and in every API.
func TestPromotionSchedule_UsesTimeZone(t *testing.T) {
	url := startDevServer(t)
	mustRun(t, "env", "policy", "-e", "staging", "--approvals", "0")
	id := jsonField(t, mustRun(t, "promotion", "create", "--from", "dev", "--to", "staging", "--validate", "-o", "json"), "promotion", "id")
	got := mustRun(t, "promotion", "schedule", id, "--at", "2098-03-30T02:30", "--timezone", "Europe/Berlin", "-o", "json")
	require.Equal(t, "2098-03-30T01:00:00Z", jsonField(t, got, "promotion", "scheduledAt"))

	body := strings.NewReader(`{"scheduledAt":"2099-03-29T02:30","timezone":"Europe/Berlin"}`)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+"/api/v1/config/promotions/"+id+"/schedule", body)
	require.NoError(t, err)
	r.Header.Set("Authorization", "Bearer "+createToken(t, "ann", "editor"))
	r.Header.Set("X-Tenant-ID", "default")
	answer, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	defer func() { _ = answer.Body.Close() }()
	text, err := io.ReadAll(answer.Body)
	require.NoError(t, err)
	require.Equal(t, "2099-03-29T01:00:00Z", jsonField(t, string(text), "scheduledAt"))
}

// Approvers must be able to see the effect of every kind of write in a change request.
func TestChangeGet_DescribesEveryKindOfWrite(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "env", "policy", "-e", "production", "--protected=false")
	made := mustRun(t, "flag", "create", "pay", "--enabled", "-e", "production", "-o", "json")
	mustRun(t, "flag", "set", "pay", "--owner", "payments", "-e", "production")
	schedule := jsonField(t, mustRun(t, "flag", "schedule", "create", "pay", "--disable", "--at", "2190-01-01T00:00:00Z",
		"-e", "production", "-o", "json"), "schedule", "id")
	mustRun(t, "env", "policy", "-e", "production", "--protected")
	for _, c := range []struct{ shown, command string }{
		{"~ flag pay: archived false → true", "flag archive pay"},
		{"~ flag pay: owner payments → (none)", "flag restore pay --revision " + jsonField(t, made, "receipt", "revision")},
		{
			"+ schedule pay: disable from " + output.LocalTime(time.Date(2190, 12, 24, 17, 0, 0, 0, time.UTC)),
			"flag schedule create pay --disable --at 2190-12-24T17:00:00Z",
		},
		{"~ schedule pay: " + schedule + " pauses", "flag schedule pause " + schedule},
		{"- schedule pay", "flag schedule delete " + schedule},
	} {
		opened := mustRun(t, append(strings.Fields(c.command), "-e", "production", "--change", "later", "-o", "json")...)
		id := jsonField(t, opened, "receipt", "changeId")
		require.Contains(t, mustRun(t, "change", "get", id), c.shown, c.command)
	}
}

// create --execute prints the warnings that an approver would otherwise see.
func TestPromotionCreate_ExecuteWarnsFirst(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		meanwhile []string
		code      int
		says      string
	}{
		"an edit in the target": {
			[]string{"flag", "set", "checkout", "-e", "staging", "--split", "on=5%,off=95%"},
			failure.ExitDone,
			"info kept: flag checkout keeps its own values in staging: the default is on 5% / off 95% (by admin)",
		},
		"a freeze": {
			[]string{"env", "freeze", "-e", "staging", "--reason", "black friday"},
			failure.ExitConflict,
			"warning freeze: staging is frozen (black friday)",
		},
	} {
		t.Run(name, func(t *testing.T) {
			startDevServer(t)
			mustRun(t, "env", "policy", "-e", "staging", "--approvals", "0")
			mustRun(t, "flag", "create", "checkout", "--split", "on=50%,off=50%", "--enabled")
			promote := []string{"promotion", "create", "--from", "dev", "--to", "staging", "--flag", "checkout", "--execute"}
			first := runHoist(t, promote...)
			require.Zero(t, first.Code)
			require.NotContains(t, first.Stderr, "warning")
			mustRun(t, c.meanwhile...)
			mustRun(t, "flag", "set", "checkout", "--description", "the new one")
			got := runHoist(t, append(promote, "-o", "json")...)
			require.Equal(t, c.code, got.Code, got.Stderr)
			require.Contains(t, got.Stderr, c.says)
		})
	}
}

func TestChangeRequestReview_ShowsReviewers(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "checkout")
	id := jsonField(t, mustRun(t, "promotion", "create", "--from", "dev", "--to", "staging", "--validate", "-o", "json"), "promotion", "id")
	mustRun(t, "change", "request-review", id, "--reviewer", "bob", "--reviewer", "release, EU")
	for _, noun := range []string{"change", "promotion"} {
		require.Contains(t, mustRun(t, noun, "get", id), "review requested from bob, release, EU")
	}
}

func TestPromotionList_FiltersByTargetEnvironment(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "cart")
	mustRun(t, "promotion", "create", "dev", "staging", "--flag", "cart")
	require.Contains(t, mustRun(t, "promotion", "list", "-e", "staging"), "DRAFT")
	require.NotContains(t, mustRun(t, "promotion", "list", "-e", "dev"), "DRAFT")
	mustFail(t, failure.ExitUsage, "different environments", "promotion", "list", "-e", "dev", "--to", "staging")
}
