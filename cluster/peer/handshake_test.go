package peer

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// startPort serves a port on loopback, and returns it with a function that reads its log.
func startPort(t *testing.T, cluster, id string) (*Port, func() string) {
	listener, dial, err := Listen("127.0.0.1:0", nil, nil)
	require.NoError(t, err)
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	names := map[string]string{"a": "node-1", "former": "node-3", "new": "node-3"}
	p := NewPort(t.Context(), Config{
		Cluster: cluster, ClusterID: func() string { return "" }, ServerID: id, Listener: listener, Dial: dial,
		Name: func(id string) string { return names[id] }, Heard: func(string) {}, Log: slog.New(slog.NewTextHandler(log, nil)),
		HandleRequest: func(context.Context, byte, []byte) []byte { return []byte{1} },
	})
	p.Serve()
	t.Cleanup(func() {
		require.NoError(t, p.Close())
		require.NoError(t, log.Close())
	})
	return p, func() string {
		text, err := os.ReadFile(log.Name())
		require.NoError(t, err)
		return string(text)
	}
}

func TestHandshake_LogsReplacedServerAsWarningWithNames(t *testing.T) {
	dialer, dialerLog := startPort(t, "shop", "a")
	replacement, replacementLog := startPort(t, "shop", "new")
	_, err := dialer.Request(t.Context(), "former", replacement.Address(), 1, nil)
	require.ErrorIs(t, err, ErrNotSent)
	for _, log := range []string{dialerLog(), replacementLog()} {
		require.Contains(t, log, "level=WARN")
		require.Contains(t, log, `member="node-3 (former)" found="node-3 (new)"`)
		require.NotContains(t, log, "level=ERROR")
	}
}

func TestHandshake_LogsOtherClusterAsError(t *testing.T) {
	dialer, dialerLog := startPort(t, "shop", "a")
	stranger, strangerLog := startPort(t, "blog", "new")
	_, err := dialer.Request(t.Context(), "former", stranger.Address(), 1, nil)
	require.ErrorIs(t, err, ErrNotSent)
	require.Contains(t, dialerLog(), "level=ERROR")
	require.Contains(t, strangerLog(), "level=ERROR")
}
