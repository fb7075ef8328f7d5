package webhook_test

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/notify"
	"github.com/hoistflags/hoist/internal/notify/webhook"
	"github.com/hoistflags/hoist/internal/system/freeport"
)

const signingSecret = "0123456789abcdef0123456789abcdef"

func pausedNotification() *fsm.Notification {
	return &fsm.Notification{
		ID: "e.7", Seq: 7, To: "releases", Kind: "rollout.paused", At: 1_795_000_000_000, Tenant: "default", Environment: "dev",
		Subject: "rollout/p-3", Revision: 12, Actor: model.Actor{Kind: "system", ID: "pilot"}, Data: []byte(`{"phase":"paused"}`),
	}
}

// receivedRequest is one request as the receiver saw it.
type receivedRequest struct {
	header http.Header
	body   []byte
}

// startReleasesReceiverWithStatus starts a server that responds with a status and records its requests.
func startReleasesReceiverWithStatus(t *testing.T, status int) (registry *webhook.Registry, got *[]receivedRequest) {
	t.Helper()
	got = &[]receivedRequest{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err == nil {
			*got = append(*got, receivedRequest{r.Header, body})
		}
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(status)
	}))
	t.Cleanup(server.Close)
	return registryWithReleasesReceiver(t, server.URL+"/hook?token=in-the-address", signingSecret), got
}

func registryWithReleasesReceiver(t *testing.T, url, keys string) *webhook.Registry {
	t.Helper()
	path := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(path, []byte(keys), 0o600))
	registry, err := webhook.Parse(fmt.Appendf(nil, "releases: {url: %q, secret_file: %q}\n", url, path))
	require.NoError(t, err)
	return registry
}

func TestDeliver_SignatureVerifies(t *testing.T) {
	registry, got := startReleasesReceiverWithStatus(t, http.StatusNoContent)
	require.NoError(t, registry.Deliver(t.Context(), pausedNotification()))
	require.NoError(t, registry.Deliver(t.Context(), pausedNotification()))
	first, second := (*got)[0], (*got)[1]
	require.JSONEq(t, `{"type":"rollout.paused","timestamp":"2026-11-18T11:06:40Z","id":"e.7","tenant":"default","environment":"dev",
		"subject":"rollout/p-3","revision":12,"actor":{"kind":"system","id":"pilot"},"data":{"phase":"paused"}}`, string(first.body))
	require.Equal(t, first.body, second.body)
	require.Equal(t, "e.7", second.header.Get(webhook.HeaderID), "a repeat has the same id")

	secrets, err := webhook.ParseSecrets(signingSecret)
	require.NoError(t, err)
	now := time.Now()
	require.NoError(t, webhook.Verify(secrets, first.header, first.body, now))
	other, err := webhook.ParseSecrets("another secret of enough bytes")
	require.NoError(t, err)
	require.Error(t, webhook.Verify(other, first.header, first.body, now))
	require.Error(t, webhook.Verify(secrets, first.header, append(first.body, ' '), now))
	require.ErrorContains(t, webhook.Verify(secrets, first.header, first.body, now.Add(6*time.Minute)), "5m0s")
	first.header.Set(webhook.HeaderID, "e.8")
	require.Error(t, webhook.Verify(secrets, first.header, first.body, now), "the id is signed too")
}

// The example comes from the Standard Webhooks specification, whose libraries must accept the signatures.
func TestSignature_MatchesStandardWebhooks(t *testing.T) {
	secrets, err := webhook.ParseSecrets("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")
	require.NoError(t, err)
	h := http.Header{}
	h.Set(webhook.HeaderID, "msg_p5jXN8AQM9LWM0D4loKWxJek")
	h.Set(webhook.HeaderTimestamp, "1614265330")
	h.Set(webhook.HeaderSignature, "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=")
	require.NoError(t, webhook.Verify(secrets, h, []byte(`{"test": 2432232314}`), time.Unix(1614265330, 0)))
}

// The libraries decode every secret as base64, even without whsec_. The expected signature is what the Go, Python and JavaScript libraries
// compute for a secret from openssl.
func TestParseSecrets_AlsoDecodesUnprefixedSecret(t *testing.T) {
	const plain = "8d6f1c0e5b7a49328d6f1c0e5b7a49328d6f1c0e5b7a49328d6f1c0e5b7a4932"
	secrets, err := webhook.ParseSecrets(plain)
	require.NoError(t, err)
	require.Equal(t, []byte(plain), secrets[0], "receivers that were written by hand take the first signature")
	h := http.Header{}
	h.Set(webhook.HeaderID, "msg_1")
	h.Set(webhook.HeaderTimestamp, "1614265330")
	h.Set(webhook.HeaderSignature, "v1,KQp30oI5ChkNgKNTREmOoGR0UFvztupinZfUy9XZ0FM=")
	require.NoError(t, webhook.Verify(secrets, h, []byte(`{"test": 2432232314}`), time.Unix(1614265330, 0)))
	keyCounts := map[string]int{
		plain: 2, plain + "\n" + signingSecret: 4, "not base64, but long enough": 1, "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw": 1,
		"whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSwAA": 1, "MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSwAA": 2,
	}
	for text, keys := range keyCounts {
		secrets, err := webhook.ParseSecrets(text)
		require.NoError(t, err, text)
		require.Len(t, secrets, keys, text)
	}
}

// The test runs the manual's openssl command.
func TestSignature_VerifiesWithOpenssl(t *testing.T) {
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("there is no openssl here")
	}
	registry, got := startReleasesReceiverWithStatus(t, http.StatusOK)
	require.NoError(t, registry.Deliver(t.Context(), pausedNotification()))
	p := (*got)[0]
	c := exec.CommandContext(t.Context(), "openssl", "dgst", "-sha256",
		"-mac", "HMAC", "-macopt", "hexkey:"+hex.EncodeToString([]byte(signingSecret)), "-binary")
	c.Stdin = strings.NewReader(p.header.Get(webhook.HeaderID) + "." + p.header.Get(webhook.HeaderTimestamp) + "." + string(p.body))
	mac, err := c.Output()
	require.NoError(t, err)
	signatures := strings.Fields(p.header.Get(webhook.HeaderSignature))
	require.Len(t, signatures, 2)
	require.Equal(t, "v1,"+base64.StdEncoding.EncodeToString(mac), signatures[0])
}

// During a secret rotation, notifications carry both signatures.
func TestDeliver_SignsWithBothSecrets(t *testing.T) {
	var header http.Header
	var body []byte
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		header = r.Header
		body, _ = io.ReadAll(r.Body)
	}))
	t.Cleanup(server.Close)
	require.NoError(
		t,
		registryWithReleasesReceiver(t, server.URL,
			signingSecret+"\n"+strings.Repeat("n", 32)+"\n").Deliver(t.Context(), pausedNotification()),
	)
	for _, one := range []string{signingSecret, strings.Repeat("n", 32)} {
		secrets, err := webhook.ParseSecrets(one)
		require.NoError(t, err)
		require.NoError(t, webhook.Verify(secrets, header, body, time.Now()))
	}
}

func TestDeliver_SucceedsOnlyOn2xx(t *testing.T) {
	for status, final := range map[int]bool{200: false, 202: false, 302: false, 307: false, 400: true, 401: false, 404: false, 413: true,
		422: true, 429: false, 500: false, 503: false} {
		registry, got := startReleasesReceiverWithStatus(t, status)
		err := registry.Deliver(t.Context(), pausedNotification())
		require.Len(t, *got, 1, "a redirect is not followed")
		if status/100 == 2 {
			require.NoError(t, err)
			continue
		}
		require.ErrorContains(t, err, fmt.Sprint(status))
		require.Equal(t, final, isRejected(err), status)
	}
}

func TestDeliver_ReturnsRetryAfter(t *testing.T) {
	delays := map[string]time.Duration{
		"": 0, "120": 2 * time.Minute, "-1": 0, "soon": 0, "Tue, 22 Dec 2026 10:30:00 GMT": 30 * time.Minute,
		"Tue, 22 Dec 2026 09:00:00 GMT": 0, "99999999999999999999": 0,
	}
	for after, want := range delays {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Date", "Tue, 22 Dec 2026 10:00:00 GMT") // the date is relative to the receiver's clock
			w.Header().Set("Retry-After", after)
			w.WriteHeader(http.StatusTooManyRequests)
		}))
		err := registryWithReleasesReceiver(t, server.URL, signingSecret).Deliver(t.Context(), pausedNotification())
		server.Close()
		require.ErrorContains(t, err, "the receiver returned 429")
		got := time.Duration(0)
		if busy := (*notify.RetryAfterError)(nil); errors.As(err, &busy) {
			got = busy.For
		}
		require.Equal(t, want, got, after)
	}
	registry, _ := startReleasesReceiverWithStatus(t, http.StatusGone)
	require.ErrorIs(t, registry.Deliver(t.Context(), pausedNotification()), notify.ErrGone)
}

// Receivers reject signatures with a distant timestamp, and rarely report that as the cause.
func TestDeliver_ReportsClockSkew(t *testing.T) {
	for apart, named := range map[time.Duration]bool{0: false, 2 * time.Minute: false, -time.Hour: true, time.Hour: true} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Date", time.Now().Add(apart).UTC().Format(http.TimeFormat))
			w.WriteHeader(http.StatusUnauthorized)
		}))
		err := registryWithReleasesReceiver(t, server.URL, signingSecret).Deliver(t.Context(), pausedNotification())
		server.Close()
		require.ErrorContains(t, err, "the receiver returned 401")
		require.Equal(t, named, strings.Contains(err.Error(), "are 1h0m0s apart"), err)
	}
}

func isRejected(err error) bool { return strings.Contains(err.Error(), notify.ErrRejected.Error()) }

// A delivery error is stored in the log, so it must contain neither the URL nor the secret.
func TestDeliver_ErrorsOmitURLAndSecret(t *testing.T) {
	closed, err := freeport.Addresses(1) // reserved, and refuses connections
	require.NoError(t, err)
	registry := registryWithReleasesReceiver(t, "http://"+closed[0]+"/hook/in-the-path?token=in-the-query", signingSecret)
	err = registry.Deliver(t.Context(), pausedNotification())
	require.Error(t, err)
	for _, hidden := range []string{"in-the-path", "in-the-query", signingSecret} {
		require.NotContains(t, err.Error(), hidden)
	}
	unknown := pausedNotification()
	unknown.To = "alerts"
	require.ErrorContains(t, registry.Deliver(t.Context(), unknown), "does not name")
}

func TestParse_ReportsInvalidReceivers(t *testing.T) {
	t.Setenv("HOOK_SECRET", signingSecret)
	t.Setenv("HOOK_SHORT", "short")
	registry, err := webhook.Parse(
		[]byte("b: {url: \"https://x.example/\", secret_env: HOOK_SECRET}\na: {url: \"http://10.0.0.1/\", secret_env: HOOK_SECRET}\n"))
	require.NoError(t, err)
	require.Equal(t, []string{"a", "b"}, registry.Names())
	for document, words := range map[string]string{
		`a: {url: "https://x.example/"}`:                                           "secret_file and secret_env",
		`a: {url: "https://x.example/", secret_env: HOOK_SECRET, secret_file: /x}`: "exactly one of",
		`a: {url: "ftp://x.example/", secret_env: HOOK_SECRET}`:                    "http or https",
		`a: {url: "https://x.example/", secret_env: HOOK_SECRET, retries: 3}`:      "retries",
		`a: {url: "https://x.example/", secret_env: HOOK_NONE}`:                    "no secret",
		`a: {url: "https://x.example/", secret_env: HOOK_SHORT}`:                   "at least 16",
		`a: {url: "https://x.example/", secret_file: /does/not/exist}`:             "secret_file",
		`[a, b]`: "receivers",
		"a: {url: \"https://x.example/\", secret_env: HOOK_SECRET}\na: {url: \"https://y.example/\"}": "duplicate key",
	} {
		_, err := webhook.Parse([]byte(document))
		require.ErrorContains(t, err, words, document)
		require.NotContains(t, err.Error(), "short\"")
	}
	none, err := webhook.Parse(nil)
	require.NoError(t, err)
	require.Empty(t, none.Names())
}
