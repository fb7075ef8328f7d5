package cluster_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/archive"
	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/fault"
)

// singleServer is a server on disk, in a process in which the defects of package fault are planted.
type singleServer struct {
	restartableNode
	t       *testing.T
	machine raft.FSM
}

func startSingleServer(t *testing.T, configure func(*cluster.Config)) *singleServer {
	fault.Plant()
	s := &singleServer{t: t}
	s.config = cluster.Config{DataDir: t.TempDir(), Logger: testLogger(), DiskBallast: -1}
	s.config.Hooks.Machine = func(m raft.FSM) raft.FSM {
		s.machine = m
		return m
	}
	if configure != nil {
		configure(&s.config)
	}
	s.open(t)
	t.Cleanup(s.stop)
	s.createFlags("first")
	return s
}

func (s *singleServer) stop() { require.NoError(s.t, s.node.Close()) }

func (s *singleServer) state() *fsm.State { return s.config.Store.State() }

func (s *singleServer) write(commands ...fsm.Command) (revision uint64) {
	for _, c := range commands {
		proposeWithRetry(s.t, s.node, newProposal(s.t, c))
	}
	return s.state().Index()
}

// createFlags creates enabled flags, and returns the revision of the last write.
func (s *singleServer) createFlags(keys ...string) (revision uint64) {
	for _, key := range keys {
		revision = s.write(putEnabledFlag(s.t, key))
	}
	return revision
}

func putEnabledFlag(t *testing.T, key string) fsm.Command {
	c, err := fsm.DecodeCommand(putFlagProposal(t, key).Command)
	require.NoError(t, err)
	c.(fsm.PutFlag).Flag.Enabled = true
	return c
}

func (s *singleServer) snapshot() uint64 {
	index, err := s.node.Snapshot(s.t.Context())
	require.NoError(s.t, err)
	return index
}

// serves returns the variant that the server serves for a flag, or "" if the flag does not exist.
func (s *singleServer) serves(key string) string {
	live, _ := s.config.Store.Live(dev.Tenant, dev.Environment)
	return live.Snapshot().Evaluate(key, &evaluator.Context{}).Variant
}

// failsToOpen returns the error with which the stopped server exits at startup.
func (s *singleServer) failsToOpen() string {
	config := s.config
	config.Store = fsm.NewStore()
	_, err := cluster.Open(s.t.Context(), config)
	exit, ok := errors.AsType[*storage.ExitError](err)
	require.True(s.t, ok, "%v", err)
	require.Equal(s.t, storage.ExitDefect, exit.Code, exit.Detail)
	return exit.Detail
}

// findings returns what Inspect reports with a severity.
func (s *singleServer) findings(severity string) (text string) {
	inspection, err := cluster.Inspect(s.config.DataDir)
	require.NoError(s.t, err)
	for _, f := range inspection.Findings {
		if f.Severity == severity {
			text += f.What + "\n"
		}
	}
	return text
}

func (s *singleServer) withStores(use func(*storage.Stores)) {
	stores, _, err := storage.Open(s.config.DataDir, "", hclog.NewNullLogger())
	require.NoError(s.t, err)
	use(stores)
	require.NoError(s.t, stores.Close())
}

// appendToLog adds entries to the log of the stopped server, like those that a leader has committed before it failed. It returns the index
// of the first.
func (s *singleServer) appendToLog(commands ...fsm.Command) (first uint64) {
	s.withStores(func(stores *storage.Stores) {
		var entry raft.Log
		last, err := stores.Log.LastIndex()
		require.NoError(s.t, errors.Join(err, stores.Log.GetLog(last, &entry)))
		for i, c := range commands {
			p := newProposal(s.t, c)
			p.RequestID, p.At = fmt.Sprint("appended-", i), time.Now().UnixMilli()
			require.NoError(s.t, stores.Log.StoreLog(&raft.Log{Index: last + 1 + uint64(i), Term: entry.Term, Data: p.Encode()}))
		}
		stores.Mark.Note(last + uint64(len(commands)))
		first = last + 1
	})
	return first
}

// storeSnapshotWithWrongHash stores a snapshot of the server's state whose checksums are valid, at the index of its newest snapshot.
func (s *singleServer) storeSnapshotWithWrongHash(snapshots raft.SnapshotStore, state *fsm.State) (content []byte) {
	var saved bytes.Buffer
	require.NoError(s.t, state.Save(&saved))
	body := bytes.Replace(saved.Bytes()[:saved.Len()-4], []byte(state.FullHash()), bytes.Repeat([]byte("0"), 64), 1)
	encoder, err := zstd.NewWriter(nil)
	require.NoError(s.t, err)
	content = encoder.EncodeAll(binary.LittleEndian.AppendUint32(body, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli))), nil)
	list, err := snapshots.List()
	require.NoError(s.t, err)
	_, transport := raft.NewInmemTransport("")
	sink, err := snapshots.Create(raft.SnapshotVersionMax, state.Index(), list[0].Term, list[0].Configuration, 1, transport)
	require.NoError(s.t, err)
	_, err = sink.Write(content)
	require.NoError(s.t, errors.Join(err, sink.Close()))
	return content
}

func TestSnapshot_ThatDoesNotLoadReplacesNothing(t *testing.T) {
	t.Parallel()
	s := startSingleServer(t, func(c *cluster.Config) { c.TrailingLogs = 1 })
	good := s.snapshot()
	s.createFlags("a", "b")
	cause := s.createFlags(fault.SnapshotMarker)
	for i := range 4 { // more than the snapshots that are kept
		s.createFlags(fmt.Sprint("later-", i))
		_, err := s.node.Snapshot(t.Context())
		require.ErrorContains(t, err, "does not load")
	}
	require.Contains(t, s.node.Status().SnapshotError, "does not load")
	s.write(fsm.Kill{Scope: dev, Key: "first"})
	s.stop()
	require.Contains(t, s.findings(cluster.SeverityProblem), fmt.Sprint("--stop-before ", cause))

	s.open(t)
	require.Equal(t, []string{"off", "on"}, []string{s.serves("first"), s.serves("later-3")})
	s.stop()
	_, err := cluster.Recover(s.config.DataDir, cluster.RecoverOptions{})
	require.ErrorContains(t, err, fmt.Sprint("--stop-before ", cause))
	_, err = cluster.Recover(s.config.DataDir, cluster.RecoverOptions{StopBefore: cause + 1})
	require.ErrorContains(t, err, fmt.Sprint("--stop-before ", cause))
	_, err = cluster.Recover(s.config.DataDir, cluster.RecoverOptions{StopBefore: good})
	require.ErrorContains(t, err, "no longer stored")
	_, err = cluster.Recover(s.config.DataDir, cluster.RecoverOptions{StopBefore: 1000})
	require.ErrorContains(t, err, "not in the log")
	_, err = cluster.Recover(s.config.DataDir, cluster.RecoverOptions{StopBefore: cause})
	require.NoError(t, err)

	s.open(t)
	require.Equal(t, []string{"off", "on", ""}, []string{s.serves("first"), s.serves("b"), s.serves("later-3")})
	s.createFlags("after")
	s.snapshot()
	require.Empty(t, s.node.Status().SnapshotError)
}

func TestSnapshot_SucceedsWithoutFreeMemory(t *testing.T) {
	t.Parallel()
	var claims atomic.Int32
	s := startSingleServer(t, func(c *cluster.Config) {
		c.ClaimMemory = func() (func(int64) error, func()) {
			claims.Add(1)
			return func(int64) error { return errors.New("too little memory") }, func() { claims.Add(-1) }
		}
	})
	require.Equal(t, s.state().Index(), s.snapshot())
	require.Empty(t, s.node.Status().SnapshotError)
	require.Zero(t, claims.Load())
	s.stop()
	s.open(t)
	require.Empty(t, s.node.Status().UnloadableSnapshot)
	require.Equal(t, "on", s.serves("first"))

	s.createFlags(fault.SnapshotMarker)
	_, err := s.node.Snapshot(t.Context())
	require.ErrorContains(t, err, "does not load")
}

func TestOpen_SetsAsideSnapshotThatDoesNotLoad(t *testing.T) {
	t.Parallel()
	s := startSingleServer(t, nil)
	s.snapshot()
	s.write(fsm.Kill{Scope: dev, Key: "first"})
	s.stop()
	s.withStores(func(stores *storage.Stores) { s.storeSnapshotWithWrongHash(stores.Snapshots, s.state()) })
	require.Contains(t, s.findings(cluster.SeverityWarning), "does not load")
	require.Empty(t, s.findings(cluster.SeverityProblem))
	for range 2 { // the report survives a restart
		s.open(t)
		require.Equal(t, "off", s.serves("first"))
		require.FileExists(t, filepath.Join(s.node.Status().UnloadableSnapshot, "state.bin"))
		s.createFlags("after")
		s.stop()
	}
}

// All servers have the same snapshot, so a quarantine would leave none with data.
func TestOpen_KeepsDataIfNoSnapshotLoads(t *testing.T) {
	t.Parallel()
	s := startSingleServer(t, nil)
	s.snapshot()
	s.write(fsm.Kill{Scope: dev, Key: "first"})
	s.stop()
	s.withStores(func(stores *storage.Stores) {
		s.storeSnapshotWithWrongHash(stores.Snapshots, s.state())
		require.NoError(t, stores.Log.DeleteRange(1, s.state().Index()))
	})
	s.config.PeerAddr, s.config.GossipAddr, s.config.Join = "127.0.0.1:0", "127.0.0.1:0", []string{startClosingListener(t)}
	for range 2 {
		require.Contains(t, s.failsToOpen(), "the log does not continue an older snapshot")
	}
	aside, err := filepath.Glob(filepath.Join(s.config.DataDir, "quarantine-*"))
	require.NoError(t, err)
	require.Empty(t, aside)
	require.Contains(t, s.findings(cluster.SeverityProblem), "--recompute-hash")

	_, err = cluster.Recover(s.config.DataDir, cluster.RecoverOptions{RecomputeHash: true})
	require.NoError(t, err)
	s.config.PeerAddr, s.config.GossipAddr, s.config.Join = "", "", nil
	s.open(t)
	require.Equal(t, "off", s.serves("first"))
	s.createFlags("after")
	s.snapshot()
}

// Raft stores the leader's snapshot before it restores it, and the leader repeats a snapshot that fails.
func TestRestore_SetsAsideReceivedSnapshotThatDoesNotLoad(t *testing.T) {
	t.Parallel()
	s := startSingleServer(t, nil)
	good := s.snapshot()
	s.createFlags("second")
	snapshots, err := raft.NewFileSnapshotStore(s.config.DataDir, 3, io.Discard)
	require.NoError(t, err)
	for range 4 {
		content := s.storeSnapshotWithWrongHash(snapshots, s.state())
		require.Error(t, s.machine.Restore(io.NopCloser(bytes.NewReader(content))))
	}
	list, err := snapshots.List()
	require.NoError(t, err)
	require.Len(t, list, 1)
	require.Equal(t, good, list[0].Index)
	require.Contains(t, s.node.Status().SnapshotError, "the leader sent")
	require.DirExists(t, s.node.Status().UnloadableSnapshot)
}

func TestApply_PanicEndsServerWithRevision(t *testing.T) {
	t.Parallel()
	s := startSingleServer(t, nil)
	remedy := fmt.Sprint("--stop-before ", s.state().Index()+1)
	_, err := s.node.Propose(t.Context(), putFlagProposal(t, fault.PanicMarker))
	require.ErrorContains(t, err, remedy)
	require.ErrorContains(t, <-s.node.Fatal(), remedy)
	s.stop()
	require.Contains(t, s.failsToOpen(), remedy)
	require.Contains(t, s.findings(cluster.SeverityProblem), remedy)
}

func TestRecover_StopBeforeKeepsOrNamesMitigations(t *testing.T) {
	t.Parallel()
	const tokenID = "0123456789ab"
	s := startSingleServer(t, nil)
	s.createFlags("killed", "disabled", "in-batch", "deleted", "unkilled", "panics")
	s.write(fsm.CreateToken{ID: tokenID, Digest: strings.Repeat("0f", 32),
		Grant: model.Grant{Tenant: dev.Tenant, Kind: model.TokenServer, Owner: "ann", Environments: []string{"dev"}}})
	s.snapshot()
	s.stop()
	cause := 1 + s.appendToLog(
		putEnabledFlag(t, "before"), // in the same batch as the panic
		putEnabledFlag(t, fault.PanicMarker),
		fsm.Kill{Scope: dev, Key: fault.PanicMarker[:5]}, // fails, as it would if the skipped entry had created its flag
		fsm.Kill{Scope: dev, Key: "killed"},
		fsm.SetEnabled{Scope: dev, Key: "disabled"},
		fsm.Batch{Scope: dev, Commands: []fsm.Command{fsm.SetEnabled{Key: "in-batch"}, putEnabledFlag(t, "new")}},
		fsm.SetEnabled{Scope: dev, Key: "new"},
		fsm.SetEnabled{Scope: dev, Key: "deleted"},
		fsm.DeleteFlag{Scope: dev, Key: "deleted"},
		fsm.Kill{Scope: dev, Key: "unkilled"},
		fsm.Unkill{Scope: dev, Key: "unkilled"},
		fsm.RevokeToken{Tenant: dev.Tenant, ID: tokenID},
		fsm.Kill{Scope: dev, Key: "panics", Reason: fault.PanicMarker},
	)
	require.Contains(t, s.failsToOpen(), fmt.Sprint("--stop-before ", cause))

	r, err := cluster.Recover(s.config.DataDir, cluster.RecoverOptions{StopBefore: cause})
	require.NoError(t, err)
	require.Contains(t, r.Rewind.Discarded[0],
		fmt.Sprintf("revision %d: flag.put of flag %s in default/dev, by ada", cause, fault.PanicMarker))
	require.Len(t, r.Rewind.Discarded, 12)
	require.Regexp(t, `^.*flag.kill of flag plant .*\n.*flag.disable of flag new .*$`, strings.Join(r.Rewind.NotKept, "\n"))
	require.Regexp(t, `^.*flag.kill of flag panics .*\n.*flag.disable of flag deleted .*$`, strings.Join(r.Rewind.Repeated, "\n"))

	s.open(t)
	for key, variant := range map[string]string{"before": "on", "unkilled": "on", "new": "", fault.PanicMarker: "",
		"killed": "off", "disabled": "off", "in-batch": "off", "deleted": "off", "panics": "off"} {
		require.Equal(t, variant, s.serves(key), key)
	}
	token, _ := s.state().Token(tokenID)
	require.NotZero(t, token.RevokedAt)
	env, _ := s.state().Environment(dev.Tenant, dev.Environment)
	require.NotNil(t, env.Frozen())
	require.Greater(t, s.createFlags("after"), cause+11, "no revision is used twice")
}

// The revision precedes the newest snapshot, and the audit archive already has the discarded events.
func TestRecover_StopBeforeUsesOlderSnapshot(t *testing.T) {
	t.Parallel()
	s := startSingleServer(t, nil)
	s.snapshot()
	cause := s.createFlags("kept", "discarded")
	s.write(fsm.Kill{Scope: dev, Key: "first"})
	s.snapshot()
	s.stop()
	_, err := cluster.Recover(s.config.DataDir, cluster.RecoverOptions{StopBefore: cause})
	require.NoError(t, err)
	s.open(t)
	require.Equal(t, []string{"off", "on", ""}, []string{s.serves("first"), s.serves("kept"), s.serves("discarded")})
	s.createFlags("after")
	s.snapshot()
	s.stop()
	report, err := archive.Verify(filepath.Join(s.config.DataDir, "audit"))
	require.NoError(t, err)
	seq, hash := s.state().AuditHead()
	require.Equal(t, model.AuditReport{Events: seq, First: 1, Last: seq, Hash: hash}, report)
}
