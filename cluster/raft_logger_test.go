package cluster

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

func TestRaftLogger_IgnoresTemporarySnapshot(t *testing.T) {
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

func TestRaftLogger_IgnoresLocallyClosedConnection(t *testing.T) {
	var log bytes.Buffer
	logger := newRaftLogger(slog.New(slog.NewTextHandler(&log, nil)))
	logger.Error("failed to decode incoming command", "error", &net.OpError{Op: "read", Err: net.ErrClosed})
	require.Empty(t, log.String())
	logger.Error("failed to decode incoming command", "error", io.ErrUnexpectedEOF)
	require.Contains(t, log.String(), "unexpected EOF")
}

func TestLibraryLogs_RetriesAppearOnlyAtDebugLevel(t *testing.T) {
	for level, lines := range map[slog.Level]int{slog.LevelInfo: 2, slog.LevelDebug: 4} {
		var log bytes.Buffer
		handler := slog.NewJSONHandler(&log, &slog.HandlerOptions{Level: level})
		raftLog, gossip := newRaftLogger(slog.New(handler)), slog.NewLogLogger(gossipLog{handler}, slog.LevelWarn)
		raftLog.Warn("failed to contact", "time", time.Second)
		raftLog.Error("failed to commit logs")
		gossip.Print("[ERR] memberlist: Push/Pull with a failed: i/o timeout")
		gossip.Print("[ERR] memberlist: Push/Pull with a failed: no installed keys could decrypt the message")
		require.Equal(t, lines, strings.Count(log.String(), `"time":`), log.String())
	}
}

func TestGossipLog_ReportsOnlyLabelOfAnotherCluster(t *testing.T) {
	var log bytes.Buffer
	gossip := slog.NewLogLogger(gossipLog{slog.NewTextHandler(&log, nil)}, slog.LevelWarn)
	gossip.Print(`[ERR] memberlist: discarding stream with unacceptable label "": from=127.0.0.1:1`)
	require.Empty(t, log.String(), "the peer closed the connection before it sent anything")
	gossip.Print(`[ERR] memberlist: discarding stream with unacceptable label "other": from=127.0.0.1:1`)
	require.Contains(t, log.String(), "other")
}
