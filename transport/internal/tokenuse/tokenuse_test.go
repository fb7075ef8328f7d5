package tokenuse

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/internal/peers"
)

// testServer is one of several servers that query each other.
type testServer struct {
	peers.Local
	all  map[string]*testServer // nil for a server that is down
	used chan string
}

func (s *testServer) QueryServers(ctx context.Context, topic string, request []byte) (map[string][]byte, map[string]string) {
	responses, missing := map[string][]byte{}, map[string]string{}
	for name, other := range s.all {
		if other == nil {
			missing[name] = "does not respond"
			continue
		}
		own, _ := other.Local.QueryServers(ctx, topic, request)
		responses[name] = own["local"]
	}
	return responses, missing
}

func openTracker(all map[string]*testServer, name, path string) (*Tracker, error) {
	s := &testServer{all: all, used: make(chan string, 10)}
	all[name] = s
	return Open(Config{
		Peers: s, Path: path, Exists: func(string) bool { return true },
		Claims: func() map[string]map[string]string {
			return map[string]map[string]string{"of-" + name: {"ref": "main"}}
		},
		TakeUsed: func() (ids []string) {
			for len(s.used) > 0 {
				ids = append(ids, <-s.used)
			}
			return ids
		},
	})
}

func TestTracker_KeepsUseBeyondLostServerAndRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all, path := map[string]*testServer{}, filepath.Join(t.TempDir(), "token-use")
		a, err := openTracker(all, "a", path)
		require.NoError(t, err)
		b, err := openTracker(all, "b", "")
		require.NoError(t, err)
		require.Len(t, a.Gather(t.Context()).Claims, 2)

		ctx, crash := context.WithCancel(t.Context())
		go a.Run(ctx, func(err error) { t.Error(err) })
		go b.Run(ctx, func(err error) { t.Error(err) })
		all["b"].used <- "shop"
		want := time.Now().Add(saveInterval).UnixMilli()
		time.Sleep(mergeInterval + 2*saveInterval)
		crash()
		synctest.Wait()

		all["b"] = nil
		a, err = openTracker(all, "a", path)
		require.NoError(t, err)
		report := a.Gather(t.Context())
		require.Equal(t, want, report.LastUsed["shop"])
		require.Equal(t, []string{"b"}, report.Missing)
	})
}

func TestOpen_ReportsDamagedFile(t *testing.T) {
	all, path := map[string]*testServer{}, filepath.Join(t.TempDir(), "token-use")
	require.NoError(t, os.WriteFile(path, []byte("{"), 0o600))
	tracker, err := openTracker(all, "a", path)
	require.Error(t, err)
	all["a"].used <- "shop"
	require.Contains(t, tracker.Gather(t.Context()).LastUsed, "shop")
}
