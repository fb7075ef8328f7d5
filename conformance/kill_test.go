package conformance

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/open-feature/go-sdk/openfeature"
	"github.com/stretchr/testify/require"
)

const checkoutManifest = `flags:
  - key: checkout
    type: string
    enabled: true
    clientVisible: true
    variants: [{key: classic, value: classic}, {key: express, value: express}]
    off: classic
    default: {variant: express}
`

// A killed flag serves its off variant to every client without a restart. For a disabled flag, Go applications use the default in their
// code.
func TestKill_ReachesRunningClient(t *testing.T) {
	t.Parallel()
	manifest := filepath.Join(t.TempDir(), "flags.yaml")
	require.NoError(t, os.WriteFile(manifest, []byte(checkoutManifest), 0o600))
	running := startDevServer(t, manifest)
	client := newOFREPClient(t, running, t.Name())
	about := openfeature.NewEvaluationContext("user-1", nil)
	ask := func() openfeature.StringEvaluationDetails {
		got, err := client.StringValueDetails(context.Background(), "checkout", "in-code", about)
		require.NoError(t, err)
		return got
	}

	require.Equal(t, "express", ask().Value)

	running.runCLI(t, "flag", "kill", "checkout", "--reason", "payment errors")
	killed := ask()
	require.Equal(t, "classic", killed.Value)
	require.Equal(t, openfeature.StaticReason, killed.Reason)

	running.runCLI(t, "flag", "unkill", "checkout")
	require.Equal(t, "express", ask().Value)

	running.runCLI(t, "flag", "disable", "checkout")
	disabled := ask()
	require.Equal(t, "in-code", disabled.Value)
	require.Equal(t, openfeature.DisabledReason, disabled.Reason)
}

// An application with a revoked token gets its defaults and an error. An application with another token is unaffected.
func TestRevokedToken_RejectsRunningClient(t *testing.T) {
	t.Parallel()
	manifest := filepath.Join(t.TempDir(), "flags.yaml")
	require.NoError(t, os.WriteFile(manifest, []byte(checkoutManifest), 0o600))
	running := startDevServer(t, manifest)
	leaver := running
	leaver.serverToken = running.runCLI(t, "token", "create", "--kind", "srv", "--name", "leaver")
	ask := func(c *openfeature.Client) (openfeature.StringEvaluationDetails, error) {
		return c.StringValueDetails(context.Background(), "checkout", "in-code", openfeature.NewEvaluationContext("user-1", nil))
	}
	stays, leaves := newOFREPClient(t, running, t.Name()+"-stays"), newOFREPClient(t, leaver, t.Name()+"-leaves")
	got, err := ask(leaves)
	require.NoError(t, err)
	require.Equal(t, "express", got.Value)

	running.runCLI(t, "token", "revoke", leaver.serverToken, "--reason", "left")
	got, err = ask(leaves)
	require.ErrorContains(t, err, "auth")
	require.Equal(t, "in-code", got.Value)
	got, err = ask(stays)
	require.NoError(t, err)
	require.Equal(t, "express", got.Value)
}
