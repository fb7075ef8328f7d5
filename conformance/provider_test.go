package conformance

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/open-feature/go-sdk/openfeature"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/client"
	hoist "github.com/hoistflags/hoist/transport/openfeature"
)

// newInProcessClient installs hoist's in-process provider.
func newInProcessClient(t *testing.T, s server, domain string) *openfeature.Client {
	t.Helper()
	return newProviderClient(t, client.Config{Addr: s.url, Token: s.serverToken}, domain)
}

func newProviderClient(t *testing.T, cfg client.Config, domain string) *openfeature.Client {
	t.Helper()
	provider := hoist.NewProvider(cfg)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	require.NoError(t, openfeature.SetNamedProviderWithContextAndWait(ctx, domain, provider))
	t.Cleanup(func() { require.NoError(t, provider.ShutdownWithContext(context.Background())) })
	return openfeature.NewClient(domain)
}

// collectEvents collects the events of one kind.
func collectEvents(t *testing.T, c *openfeature.Client, kind openfeature.EventType) <-chan openfeature.EventDetails {
	t.Helper()
	out := make(chan openfeature.EventDetails, 16)
	callback := func(d openfeature.EventDetails) { out <- d }
	c.AddHandler(kind, &callback)
	return out
}

func waitForProviderEvent(t *testing.T, events <-chan openfeature.EventDetails, what string) openfeature.EventDetails {
	t.Helper()
	select {
	case e := <-events:
		return e
	case <-time.After(30 * time.Second):
		require.Fail(t, "no event", what)
		return openfeature.EventDetails{}
	}
}

// hoist's provider emits events for a change (with its key), a lost server and stale data, and keeps evaluating. With a cache file it
// starts without a server.
func TestProvider_EmitsLifecycleEvents(t *testing.T) {
	t.Parallel()
	manifest := filepath.Join(t.TempDir(), "flags.yaml")
	require.NoError(t, os.WriteFile(manifest, []byte(checkoutManifest), 0o600))
	running, stop := startStoppableDevServer(t, manifest)
	cfg := client.Config{
		Addr: running.url, Token: running.serverToken, CacheFile: filepath.Join(t.TempDir(), "flags"), StaleAfter: 6 * time.Second,
	}
	c := newProviderClient(t, cfg, t.Name())
	ask := func(c *openfeature.Client) string {
		got, err := c.StringValue(context.Background(), "checkout", "in-code", openfeature.NewEvaluationContext("user-1", nil))
		require.NoError(t, err)
		return got
	}
	require.Equal(t, "express", ask(c))
	changed := collectEvents(t, c, openfeature.ProviderConfigChange)
	lost := collectEvents(t, c, openfeature.ProviderError)
	stale := collectEvents(t, c, openfeature.ProviderStale)

	running.runCLI(t, "flag", "kill", "checkout", "--reason", "payment errors")
	require.Equal(t, []string{"checkout"}, waitForProviderEvent(t, changed, "configuration changed").FlagChanges)
	require.Equal(t, "classic", ask(c))

	stop()
	waitForProviderEvent(t, lost, "error")
	waitForProviderEvent(t, stale, "stale")
	require.Equal(t, "classic", ask(c), "what was known is still served")

	require.NoError(t, openfeature.SetNamedProviderWithContextAndWait(t.Context(), t.Name(), openfeature.NoopProvider{}))
	require.Eventually(t, func() bool { _, err := os.Stat(cfg.CacheFile); return err == nil }, time.Minute, 50*time.Millisecond)
	require.Equal(t, "classic", ask(newProviderClient(t, cfg, t.Name()+"-again")), "a restart without a server")
}
