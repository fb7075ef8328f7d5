package cluster

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

func TestASnapshotThatIsBeingWrittenIsNoWarning(t *testing.T) {
	var log bytes.Buffer
	store, err := raft.NewFileSnapshotStoreWithLogger(t.TempDir(), 1, newRaftLogger(slog.New(slog.NewTextHandler(&log, nil))))
	require.NoError(t, err)
	sink, err := store.Create(raft.SnapshotVersionMax, 7, 1, raft.Configuration{}, 1, nil)
	require.NoError(t, err)
	_, err = store.List()
	require.NoError(t, err)
	require.NoError(t, sink.Cancel())
	require.Empty(t, log.String())
}
