package openfeature

import (
	"context"
	"testing"
	"time"

	"github.com/open-feature/go-sdk/openfeature"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/client"
)

// The application registers the provider in each way that the SDK offers while no server responds. Initialization times out without
// blocking other evaluations, and READY follows once a server is available.
func TestProvider_StartsThroughSDKWithoutServer(t *testing.T) {
	for name, c := range map[string]struct {
		set   func(*testing.T, openfeature.FeatureProvider) error
		waits bool
	}{
		"SetProvider":        {func(_ *testing.T, p openfeature.FeatureProvider) error { return openfeature.SetProvider(p) }, false},
		"SetProviderAndWait": {func(_ *testing.T, p openfeature.FeatureProvider) error { return openfeature.SetProviderAndWait(p) }, true},
		"SetNamedProviderWithContextAndWait": {func(t *testing.T, p openfeature.FeatureProvider) error {
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			defer cancel()
			return openfeature.SetNamedProviderWithContextAndWait(ctx, "shop", p)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			openfeature.Shutdown() // forget what other tests have set
			defer openfeature.Shutdown()
			ready, failed := make(chan struct{}, 9), make(chan struct{}, 9)
			onReady, onError := func(openfeature.EventDetails) { ready <- struct{}{} }, func(openfeature.EventDetails) {
				failed <- struct{}{}
			}

			u := &fakeServer{t: t}
			u.down.Store(true)
			p := u.newProvider(client.Config{})
			p.wait = 100 * time.Millisecond
			openfeature.AddHandler(openfeature.ProviderError, &onError)
			require.Equal(t, c.waits, c.set(t, p) != nil)
			<-failed
			openfeature.AddHandler(openfeature.ProviderReady, &onReady)
			require.Empty(t, ready)
			require.True(t, openfeature.NewClient("shop").Boolean(t.Context(), "x", true, openfeature.EvaluationContext{}),
				"the default in code")
			u.down.Store(false)
			select {
			case <-ready:
			case <-time.After(time.Minute):
				t.Fatalf("no READY; the SDK says %s", openfeature.NewClient("shop").State())
			}
		})
	}
}
