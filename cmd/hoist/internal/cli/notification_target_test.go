package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// secretMarker is part of every URL and secret in these tests. No output or file may contain it.
const secretMarker = "xq7hiddenvalue9z"

// startWorkingAndBrokenWebhooks returns a URL that accepts notifications, and one that responds with 503. The accepted bodies are appended
// to got.
func startWorkingAndBrokenWebhooks(t *testing.T) (working, broken string, got *hoisttest.SyncBuffer) {
	got = &hoisttest.SyncBuffer{}
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil || r.URL.Path != "/"+secretMarker {
			http.Error(w, r.URL.Path, http.StatusServiceUnavailable)
			return
		}
		_, _ = got.Write(body)
	}))
	t.Cleanup(receiver.Close)
	return receiver.URL + "/" + secretMarker, receiver.URL + "/broken/" + secretMarker, got
}

// waitForOutput repeats a command until its output matches the pattern.
func waitForOutput(t *testing.T, pattern string, args ...string) {
	t.Helper()
	hoisttest.WaitFor(t, pattern, func() bool {
		got := runHoist(t, args...)
		require.NotContains(t, got.Stdout+got.Stderr, secretMarker)
		return regexp.MustCompile(pattern).MatchString(got.Stdout + got.Stderr)
	})
}

func TestNotification_Lifecycle(t *testing.T) {
	t.Parallel()
	working, broken, got := startWorkingAndBrokenWebhooks(t)
	startDevServer(t)
	mustFail(t, failure.ExitUsage, "--format", "notification", "create", "pay", "--url", working)
	mustFail(t, failure.ExitFailed, "needs a signing secret", "notification", "create", "pay", "--format", "json", "--url", working)
	require.NotContains(t, mustFail(t, failure.ExitFailed,
		"--url-file", "notification", "create", "pay", "--format", "slack", "--url-file", working).Stderr, secretMarker)
	mustRun(t, "notification", "create", "pay", "--format", "json", "--url-file", writeTempFile(t, "url", broken+"\r\n"),
		"--secret-file", writeTempFile(t, "secret", secretMarker+"\n"),
		"--owners", "payments", "--environments", "dev")
	mustRun(t, "flag", "create", "theirs", "--owner", "search")
	mustRun(t, "flag", "create", "ours", "--owner", "payments")
	mustFail(t, failure.ExitFailed, "not delivered: the receiver returned 503", "notification", "test", "pay")
	waitForOutput(t, `flag.created +flag/ours +dev +retrying +503`, "notification", "get", "pay")
	waitForOutput(t, `pay +json +failing +1 +0 +0 +environments=dev owners=payments`, "notification", "list")
	waitForOutput(t, `fail, including default/pay`, "doctor")

	mustRun(t, "notification", "update", "pay", "--url", working, "--clear", "environments")
	waitForOutput(t, `pay +json +ok +0 +1 +0 +owners=payments`, "notification", "list")
	require.Contains(t, got.String(), `"subject":"flag/ours"`)
	require.NotContains(t, got.String(), "theirs")
	require.Contains(t, mustRun(t, "notification", "test", "pay"), "HTTP 200")
	waitForOutput(t, `"urlRevision"`, "notification", "get", "pay", "-o", "json")
	waitForOutput(t, `notification.update`, "audit", "list", "-o", "json")
	warnings := runHoist(t, "notification", "update", "pay", "--owners", "payments,Search", "--dry-run").Stderr
	require.Contains(t, warnings, `no flag or segment has the owner "Search"`)
	require.NotContains(t, warnings, "payments")
	mustFail(t, failure.ExitUsage, "--owners sets what --clear removes",
		"notification", "update", "pay", "--owners", "a", "--clear", "owners")

	t.Run("only unscoped admins of the tenant", func(t *testing.T) {
		token := func(args ...string) string {
			return strings.TrimSpace(mustRun(t, append([]string{"token", "create", "--kind", "adm", "--owner", "ann"}, args...)...))
		}
		limitedTokens := []string{
			token("--role", "operator"), token("--role", "admin", "-e", "dev"), token("--role", "admin", "--scope", "owner:payments"),
		}
		for _, limited := range limitedTokens {
			commands := [][]string{
				{"list"}, {"test", "pay"}, {"delete", "pay"}, {"update", "pay", "--url", working},
				{"create", "new", "--format", "slack", "--url", working},
			}
			for _, args := range commands {
				require.Equal(t, failure.ExitDenied,
					runHoist(t, append([]string{"notification", "--token", limited}, args...)...).Code, args)
			}
		}
		mustRun(t, "tenant", "create", "acme")
		other := token("--role", "admin", "--tenant", "acme")
		require.Empty(t, mustRun(t, "notification", "list", "-o", "name", "--token", other))
		require.Contains(t, runHoist(t, "notification", "delete", "pay", "--token", other).Stderr, "not found")
		require.Equal(t, failure.ExitDenied, runHoist(t, "notification", "reencrypt", "--token", other).Code)
	})

	mustRun(t, "notification", "delete", "pay")
	require.Empty(t, mustRun(t, "notification", "list", "-o", "name"))
}

func TestNotification_DevKeepsItsKeyWithItsData(t *testing.T) {
	working, _, _ := startWorkingAndBrokenWebhooks(t)
	data := filepath.Join(t.TempDir(), "data")
	t.Run("first start", func(t *testing.T) {
		startDevServer(t, "--data-dir", data)
		mustRun(t, "notification", "create", "chat", "--format", "teams", "--url", working)
	})
	startDevServer(t, "--data-dir", data)
	mustRun(t, "notification", "test", "chat")
}

func TestNotification_ServerNeedsKeyAndAllowlist(t *testing.T) {
	working, _, got := startWorkingAndBrokenWebhooks(t)
	isolateConfig(t)
	create := func(address, url string) []string {
		return []string{"notification", "create", "chat", "--format", "slack", "--url", url, "--addr", address}
	}
	damaged := t.TempDir()
	require.NoError(t, hoisttest.WriteFileInDir(damaged, "secrets.key", "short"))
	keyless, _ := hoisttest.StartServer(t, "--insecure-no-auth", "--data-dir", damaged)
	mustFail(t, failure.ExitFailed, "--secrets-key-file", create(keyless, working)...)
	strict, _ := hoisttest.StartServer(t, "--insecure-no-auth", "--secrets-key-file", writeTempFile(t, "key", strings.Repeat("ab", 32)))
	mustFail(t, failure.ExitFailed, "notification_allowlist", create(strict, working)...)
	require.Empty(t, got.String())
	for address, missing := range map[string]bool{keyless: true, strict: false} {
		client := hoistv1connect.NewNotificationServiceClient(http.DefaultClient, "http://"+strings.TrimPrefix(address, "http://"))
		list, err := client.List(t.Context(), &hoistv1.ListNotificationTargetsRequest{})
		require.NoError(t, err)
		require.Equal(t, missing, list.GetSecretsKeyMissing())
	}

	mustFail(t, failure.ExitFailed, "expected 64 hex digits", "config", "check", "--secrets-key-file", writeTempFile(t, "key", "short"))
	mustFail(t, failure.ExitFailed, "notification_allowlist: invalid entry",
		"config", "check", "--notification-allowlist", "10.0.0.0/8,host:80")
}

func TestNotification_SendsEachOwnerTheStaleFlags(t *testing.T) {
	t.Parallel()
	working, _, got := startWorkingAndBrokenWebhooks(t)
	startDevServer(t)
	for key, owner := range map[string]string{"old-invoice": "payments", "old-ranking": "search"} {
		definition := `{"key":"` + key + `","owner":"` + owner + `","expires":"2020-01-01","type":"boolean","default":{"variant":"off"},
			"variants":[{"key":"on","value":true},{"key":"off","value":false}]}`
		mustRun(t, "flag", "create", key, "-f", writeTempFile(t, "flag.json", definition))
	}
	mustRun(t, "flag", "create", "fresh", "--owner", "payments")
	mustRun(t, "notification", "create", "pay", "--format", "slack", "--url", working, "--events", "flag.stale", "--owners", "payments")
	waitForOutput(t, `flag.stale +owner/payments +dev +delivered`, "notification", "get", "pay")
	require.Contains(t, got.String(), "1 stale flag of payments in dev")
	require.Contains(t, got.String(), "• old-invoice (review): ")
	require.NotRegexp(t, "old-ranking|fresh", got.String())
}
