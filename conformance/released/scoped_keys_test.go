package released

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The name makes "make sdk-releases" run it. An edge without authentication stands in for a released SDK: it follows with the same code,
// keeps the same cache file, and shows what it holds.
func TestSDKs_ScopedKeysWithReleasedEdgeAndClient(t *testing.T) {
	if os.Getenv("HOIST_PYTHON") == "" {
		t.Skip("builds a release; run it with: make sdk-releases")
	}
	t.Parallel()
	current, err := hoistBinary()
	require.NoError(t, err)
	old, d := releasedBinary(t, "5d88b90"), deployment{serverBinary: current}
	_, err = fmt.Fscan(startBinary(t, current, "dev", "--http", "127.0.0.1:0"), &d.serverURL, &d.adminToken, &d.serverToken)
	require.NoError(t, err)
	apply := func(ownerOfB string) {
		file := filepath.Join(t.TempDir(), "flags.yaml")
		flags := "flags: [{key: a, kind: config, type: number, value: 1, owner: red}, " +
			"{key: b, kind: config, type: number, value: 2, owner: " + ownerOfB + "}]"
		require.NoError(t, os.WriteFile(file, []byte(flags), 0o600))
		d.runCLI(t, "apply", "-f", file, "-e", "dev")
	}
	apply("blue")
	red := d.runCLI(t, "token", "create", "--kind", "srv", "-e", "dev", "--scope", "owner:red")
	edgeToken := d.runCLI(t, "token", "create", "--kind", "edg", "-e", "dev")
	start := func(t *testing.T, binary, upstream, token, dir string, more ...string) (url string) {
		_, err := fmt.Fscan(startBinary(t, binary, append([]string{
			"edge", "--upstream", upstream, "--token", token, "--env", "dev", "--http", "127.0.0.1:0", "--data-dir", dir,
		}, more...)...), &url)
		require.NoError(t, err)
		return url
	}
	requireRejected := func(t *testing.T, url string) {
		waitForFlagKeys(t, url, d.serverToken, "a", "b")
		status, _ := bulkEvaluatedKeys(t, url, red)
		require.Equal(t, http.StatusUnauthorized, status)
	}

	t.Run("released edge and a current edge behind it", func(t *testing.T) {
		url := start(t, old, d.serverURL, edgeToken, t.TempDir())
		requireRejected(t, url)
		requireRejected(t, start(t, current, url, edgeToken, t.TempDir()))
	})
	edgeDir := t.TempDir()
	t.Run("released edge before an upgrade", func(t *testing.T) { requireRejected(t, start(t, old, d.serverURL, edgeToken, edgeDir)) })
	t.Run("upgraded edge", func(t *testing.T) { waitForFlagKeys(t, start(t, current, d.serverURL, edgeToken, edgeDir), red, "a") })
	t.Run("downgraded edge without its upstream", func(t *testing.T) {
		requireRejected(t, start(t, old, "http://"+freeAddress(t), edgeToken, edgeDir))
	})

	clientDir := t.TempDir()
	t.Run("released client follows the scope", func(t *testing.T) {
		url := start(t, old, d.serverURL, red, clientDir, "--insecure-no-auth")
		waitForFlagKeys(t, url, "", "a")
		apply("red")
		waitForFlagKeys(t, url, "", "a", "b")
		apply("blue")
		waitForFlagKeys(t, url, "", "a")
	})
	t.Run("its cache file with an unscoped key", func(t *testing.T) {
		waitForFlagKeys(t, start(t, old, d.serverURL, d.serverToken, clientDir, "--insecure-no-auth"), "", "a", "b")
	})
	t.Run("and with the scoped key again", func(t *testing.T) {
		waitForFlagKeys(t, start(t, old, d.serverURL, red, clientDir, "--insecure-no-auth"), "", "a")
	})
}

// bulkEvaluatedKeys returns which of the flags a and b an OFREP bulk evaluation lists.
func bulkEvaluatedKeys(t *testing.T, url, token string) (status int, keys []string) {
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+"/ofrep/v1/evaluate/flags", strings.NewReader(`{"context":{}}`))
	require.NoError(t, err)
	r.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
	response, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	var bulk struct{ Flags []struct{ Key string } }
	require.NoError(t, json.Unmarshal(text, &bulk), "%s", text)
	for _, flag := range bulk.Flags {
		if flag.Key == "a" || flag.Key == "b" {
			keys = append(keys, flag.Key)
		}
	}
	return response.StatusCode, keys
}

func waitForFlagKeys(t *testing.T, url, token string, want ...string) {
	t.Helper()
	require.Eventually(t, func() bool {
		_, keys := bulkEvaluatedKeys(t, url, token)
		return slices.Equal(keys, want)
	}, time.Minute, 20*time.Millisecond, "flags %v", want)
}
