package webhook_test

import (
	"context"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/notify/webhook"
	"github.com/hoistflags/hoist/internal/system/outbound"
	"github.com/hoistflags/hoist/internal/system/secrets"
)

const targetSecret = "a-secret-of-the-target"

func newTargets(t *testing.T, allowed ...string) (*webhook.Targets, *secrets.Keyring) {
	keys, err := secrets.Parse(strings.Repeat("ab", 32))
	require.NoError(t, err)
	allowlist, err := outbound.ParseAllowlist(allowed)
	require.NoError(t, err)
	return webhook.NewTargets(keys, allowlist), keys
}

func encryptedTarget(keys *secrets.Keyring, format, address string) *fsm.NotificationTarget {
	to := &fsm.NotificationTarget{Tenant: "acme", Key: "chat", Settings: fsm.NotificationSettings{Format: format}, SecretRevision: 1}
	to.URL.KeyID, to.URL.Data = keys.Encrypt(address, secrets.URLBinding(to.Tenant, to.Key))
	to.Secret.KeyID, to.Secret.Data = keys.Encrypt(targetSecret, secrets.SecretBinding(to.Tenant, to.Key))
	return to
}

var testNotification = &fsm.Notification{ID: "e.1", Kind: "notification.test", Tenant: "acme", Subject: "notification/chat"}

func TestTargets_DeliversEachFormatSigned(t *testing.T) {
	targets, keys := newTargets(t, "127.0.0.1")
	signing, err := webhook.ParseSecrets(targetSecret)
	require.NoError(t, err)
	bodies := make(chan string, 1)
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		assert.NoError(t, webhook.Verify(signing, r.Header, body, time.Now()))
		bodies <- string(body)
		w.WriteHeader(http.StatusAccepted)
	}))
	defer receiver.Close()
	expectedByFormat := map[string]string{
		"json": `"type":"notification.test"`, "slack": `"text":"Test of notification target chat in tenant acme"`,
		"teams": "AdaptiveCard",
	}
	for format, want := range expectedByFormat {
		status, err := targets.DeliverTo(t.Context(), encryptedTarget(keys, format, receiver.URL), testNotification)
		require.NoError(t, err)
		require.Equal(t, http.StatusAccepted, status)
		require.Contains(t, <-bodies, want)
	}
}

func TestTargets_ErrorsRevealNoPartOfTheURL(t *testing.T) {
	var followed atomic.Bool
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Query().Get("do") {
		case "redirect":
			http.Redirect(w, r, "/hidden?do=follow", http.StatusTemporaryRedirect)
		case "follow":
			followed.Store(true)
		case "echo":
			conn, _, _ := http.NewResponseController(w).Hijack()
			_, _ = io.WriteString(conn, r.URL.Path+"\r\n\r\n")
			_ = conn.Close()
		default:
			http.Error(w, r.URL.String(), http.StatusForbidden)
		}
	})
	plain, untrusted := httptest.NewServer(handler), httptest.NewUnstartedServer(handler)
	defer plain.Close()
	untrusted.Config.ErrorLog = log.New(io.Discard, "", 0)
	untrusted.StartTLS()
	defer untrusted.Close()
	targets, keys := newTargets(t, "127.0.0.1")
	deliver := func(ctx context.Context, targets *webhook.Targets, to *fsm.NotificationTarget, want string) {
		t.Helper()
		_, err := targets.DeliverTo(ctx, to, testNotification)
		require.ErrorContains(t, err, want)
		require.NotRegexp(t, `hidden|127\.0`, err.Error())
	}
	for address, want := range map[string]string{
		plain.URL + "/hidden":             "the receiver returned 403",
		plain.URL + "/hidden?do=redirect": "a redirect, which is not followed",
		plain.URL + "/hidden?do=echo":     "before a valid HTTP response",
		untrusted.URL + "/hidden":         "TLS certificate",
		"https" + plain.URL[4:]:           "does not use TLS",
	} {
		deliver(t.Context(), targets, encryptedTarget(keys, "json", address), want)
	}
	require.False(t, followed.Load())

	to := encryptedTarget(keys, "json", plain.URL+"/hidden")
	expired, cancel := context.WithDeadline(t.Context(), time.Time{}.Add(1))
	defer cancel()
	deliver(expired, targets, to, "did not respond in time")
	strict, _ := newTargets(t)
	deliver(t.Context(), strict, to,
		"the destination is a loopback address; an operator can allow it with the server setting notification_allowlist")
	deliver(t.Context(), webhook.NewTargets(nil, outbound.Allowlist{}), to, "is not in secrets_key_file")
	to.Tenant = "globex"
	deliver(t.Context(), targets, to, "the encrypted value was altered")
}

func TestTargets_CheckNamesTheField(t *testing.T) {
	targets, _ := newTargets(t)
	addresses := []string{
		"", "hooks.test/hidden", "ftp://hooks.test/hidden", "https://:443/hidden",
		"https://hooks.test/hidden\n", "https://hooks.test/hid den",
		"https://hooks.test:65536/hidden", "https://hooks.test/%hidden", "http://10.0.0.1/hidden",
		"http://[::ffff:127.0.0.1]/hidden", "http://localhost/hidden",
		"https://hooks.test/" + strings.Repeat("hidden", 400),
	}
	for _, address := range addresses {
		problems := targets.Check(nil, &address, nil)
		require.Len(t, problems, 1, address)
		require.Equal(t, "/url", problems[0].Field)
		require.NotContains(t, problems[0].Message, "hidden")
	}
	var fields []string
	invalidSettings := &fsm.NotificationSettings{Severity: "high", Events: []string{"flag.*", "flag.kill"}}
	for _, p := range targets.Check(invalidSettings, nil, new("short")) {
		fields = append(fields, p.Field)
	}
	require.Equal(t, []string{"/settings/format", "/settings/severity", "/settings/events/1", "/secret"}, fields)
	require.Empty(t, targets.Check(&fsm.NotificationSettings{Format: "teams"}, new("https://user:password@hooks.test:8443/a?b=c"), new("")))
}
