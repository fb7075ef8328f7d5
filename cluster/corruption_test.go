package cluster_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// bitFlipCount returns how many bit flips to try in a file. Log files get more, because they have more structure. Use -count for more
// coverage.
func bitFlipCount(path string) int {
	if path == "raft.db" || strings.HasPrefix(path, "wal/") {
		return 6
	}
	return 1
}

// After one flipped bit anywhere in a data directory, the server either has its previous state, quarantines its data to recover from its
// peers, or, without peers, exits with a remedy.
func TestOpen_NeverServesDataWithFlippedBit_Long(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(proptest.Seeds(t, 1)[0], 0))
	for _, log := range []storage.LogKind{storage.Bolt, storage.WAL} {
		dir, before := dataDirWithTwoSnapshotsAndLog(t, log)
		for _, path := range listFilesRecursively(t, dir) {
			places, heads := writtenOffsets(t, filepath.Join(dir, path))
			for i := range min(bitFlipCount(path), len(places)) {
				at, bit, alone := places[random.IntN(len(places))], random.IntN(8), random.IntN(2) == 0
				if i%2 == 0 {
					at = heads[random.IntN(len(heads))]
				}
				t.Run(fmt.Sprintf("%s, %s, bit %d of byte %d, alone: %t", log, filepath.Base(path), bit, at, alone), func(t *testing.T) {
					damaged := filepath.Join(t.TempDir(), "data")
					require.NoError(t, os.CopyFS(damaged, os.DirFS(dir)))
					flipBit(t, filepath.Join(damaged, path), at, bit)
					t.Log(testStartOnCorruptDataDir(t, damaged, alone, before))
				})
			}
		}
	}
}

// testStartOnCorruptDataDir starts a server on a corrupt directory, checks the outcome and returns a description of it.
func testStartOnCorruptDataDir(t *testing.T, dir string, alone bool, before string) string {
	config := cluster.Config{Store: fsm.NewStore(), DataDir: dir, Logger: testLogger(), DiskBallast: -1, BootstrapExpect: 1}
	if !alone {
		config.PeerAddr, config.GossipAddr, config.BootstrapExpect, config.Join =
			"127.0.0.1:0", "127.0.0.1:0", 0, []string{startClosingListener(t)}
	}
	node, err := cluster.Open(t.Context(), config)
	if err != nil {
		var exit *storage.ExitError
		require.ErrorAs(t, err, &exit, "it ends in order")
		require.True(t, alone && exit.Code == storage.ExitDisk, "the server starts if it has peers: %v", err)
		require.ErrorContains(t, err, "restore a backup")
		return err.Error()
	}
	defer func() { require.NoError(t, node.Close()) }()
	_, rejoins := os.Stat(filepath.Join(dir, "rejoin.json"))
	if rejoins == nil {
		require.False(t, alone)
		return "quarantined"
	}
	if alone { // it leads as soon as its log is applied
		require.Eventually(t, func() bool { return node.Status().Leader != "" }, time.Minute, time.Millisecond)
	}
	require.Equal(t, before, auditFingerprint(config.Store))
	return "the same state"
}

// With an empty segment table, raft-wal would start a new log on top of the old segment files.
func TestOpen_EmptySegmentTableIsCorrupt(t *testing.T) {
	dir, before := dataDirWithTwoSnapshotsAndLog(t, storage.WAL)
	for _, alone := range []bool{true, false} {
		damaged := filepath.Join(t.TempDir(), "data")
		require.NoError(t, os.CopyFS(damaged, os.DirFS(dir)))
		require.NoError(t, os.Remove(filepath.Join(damaged, "wal", "wal-meta.db")))
		outcome := testStartOnCorruptDataDir(t, damaged, alone, before)
		require.Equal(t, !alone, outcome == "quarantined", outcome)
	}
}

// startClosingListener returns the address of a listener that closes every connection.
func startClosingListener(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, l.Close()) })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_ = conn.Close()
		}
	}()
	return l.Addr().String()
}

// A newer release may store more keys next to terms and votes. A downgrade must not treat them as corruption.
func TestOpen_AcceptsStableKeysOfNewerRelease(t *testing.T) {
	dir, before := dataDirWithTwoSnapshotsAndLog(t, storage.Bolt)
	keep := func(value string) {
		bolt, err := raftboltdb.New(raftboltdb.Options{Path: filepath.Join(dir, "raft.db"), MsgpackUseNewTimeFormat: true})
		require.NoError(t, err)
		require.NoError(t, errors.Join(bolt.Set([]byte("Newer"), []byte(value)), bolt.Close()))
	}
	sum := crc32.Checksum([]byte("Newer"+"value"), crc32.MakeTable(crc32.Castagnoli))
	keep("value\x00\x00" + string(binary.BigEndian.AppendUint32(nil, sum)))
	require.Equal(t, "the same state", testStartOnCorruptDataDir(t, dir, true, before))
	keep("value")
	require.Contains(t, testStartOnCorruptDataDir(t, dir, true, before), "unexpected key")
}

// auditFingerprint identifies the whole write history, because audit events are hash-chained.
func auditFingerprint(s *fsm.Store) string {
	seq, hash := s.State().AuditHead()
	return fmt.Sprint(seq, " ", hash)
}

// dataDirWithTwoSnapshotsAndLog creates a data directory with two snapshots and log entries after them.
func dataDirWithTwoSnapshotsAndLog(t *testing.T, log storage.LogKind) (dir, state string) {
	dir = t.TempDir()
	config := cluster.Config{Store: fsm.NewStore(), DataDir: dir, LogStore: log, Logger: testLogger(), DiskBallast: -1, BootstrapExpect: 1}
	node, err := cluster.Open(t.Context(), config)
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		_, err := node.Propose(t.Context(), putFlagProposal(t, "first"))
		return err == nil
	}, time.Minute, time.Millisecond)
	for range 2 {
		writeTwentyFlags(t, node)
		_, err := node.Snapshot(t.Context())
		require.NoError(t, err)
	}
	for i := range 20 {
		_, err := node.Propose(t.Context(), toggleFlagProposal(t, "first", i))
		require.NoError(t, err)
	}
	require.NoError(t, node.Close())
	return dir, auditFingerprint(config.Store)
}

func listFilesRecursively(t *testing.T, dir string) (paths []string) {
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			paths = append(paths, path)
		}
		return err
	}))
	require.NotEmpty(t, paths)
	return paths
}

// writtenOffsets returns the offsets of a file outside runs of zeros, which were never written. heads are the offsets at the start of a
// page, where bbolt keeps its structure.
func writtenOffsets(t *testing.T, path string) (places, heads []int) {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	text := string(data)
	for at := range data {
		if strings.Trim(text[max(0, at-8):min(len(text), at+8)], "\x00") != "" {
			places = append(places, at)
			if at%os.Getpagesize() < 64 {
				heads = append(heads, at)
			}
		}
	}
	return places, heads
}

func flipBit(t *testing.T, path string, at, bit int) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	require.NoError(t, err)
	b := make([]byte, 1)
	_, err = f.ReadAt(b, int64(at))
	require.NoError(t, err)
	b[0] ^= 1 << bit
	_, err = f.WriteAt(b, int64(at))
	require.NoError(t, errors.Join(err, f.Close()))
}
