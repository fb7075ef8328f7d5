package access_test

import (
	"fmt"
	"net/http"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/rollout/internal/outage"
)

func TestRoundTrip_NetworkFailureStaysRecognizable(t *testing.T) {
	address := startServer(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	token := writeSecretFile(t, "a-secret-token")
	registry := mustParseRegistry(t, fmt.Sprintf("prom: {url: %q, bearer_token_file: %q}", address, token))
	_, err := httpGet(t, registry, "source://prom/")
	require.True(t, outage.IsNetworkFailure(err), err)

	require.NoError(t, os.Remove(token))
	_, err = httpGet(t, registry, "source://prom/")
	require.Error(t, err)
	require.False(t, outage.IsNetworkFailure(err), err)
}
