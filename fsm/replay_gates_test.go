package fsm_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
)

// A gate log starts from the empty state and runs the rule that a state version gate has replaced. Each line holds the full hash after an
// entry, and then the entry in the format of parseLog. See "State versions" in DESIGN.md.
const (
	gateLogDir    = "testdata/gates"
	gateLogSuffix = ".log.gz"
)

// A failure means that stored logs no longer replay to the same state: restore the old rule, and never record the log again. Logs share
// rules, so the cause can be another gate than the one in the name of the subtest.
func TestGateLogs_KeepTheirHashes(t *testing.T) {
	paths, err := filepath.Glob(filepath.Join(gateLogDir, "*"+gateLogSuffix))
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), gateLogSuffix), func(t *testing.T) { requireGateLogReplays(t, path) })
	}
}

func TestRecordGateLog_NeverOverwrites(t *testing.T) {
	dir := t.TempDir()
	n := nodeOfVersion(t, fsm.OldestStateVersion)
	require.NoError(t, recordGateLog(dir, "Feature", n.log))
	require.ErrorIs(t, recordGateLog(dir, "Feature", n.log[:1]), fs.ErrExist)
	replayed := requireGateLogReplays(t, filepath.Join(dir, "Feature"+gateLogSuffix))
	require.Equal(t, n.store.State().FullHash(), replayed.FullHash())
}

// requireGateLogReplays compares the hash after each entry of a gate log, and returns the last state.
func requireGateLogReplays(t *testing.T, path string) *fsm.State {
	compressed, err := os.ReadFile(path)
	require.NoError(t, err)
	reader, err := gzip.NewReader(bytes.NewReader(compressed))
	require.NoError(t, err)
	text, err := io.ReadAll(reader)
	require.NoError(t, err)
	require.NotEmpty(t, text)
	store := fsm.NewStore()
	for line := range bytes.Lines(text) {
		hash, entry, _ := bytes.Cut(line, []byte(" "))
		log, version := parseLog(t, entry), store.State().ClusterVersion()
		out := store.Apply(log)[0]
		require.Equal(t, string(hash), store.State().FullHash(),
			"entry %d in state version %d has another result; its error is now %v\n%.500q", log[0].Index, version, out.Err, log[0].Data)
	}
	return store.State()
}

// recordGateLog writes a log with the hashes that this build computes. It fails if the file exists. To record the log of a new gate, call
// recordGateLog(gateLogDir, "Feature", n.log) at the end of a test of the old rule, run that test once, and remove the call.
func recordGateLog(dir, name string, log []fsm.Entry) error {
	var text bytes.Buffer
	store := fsm.NewStore()
	for _, e := range log {
		store.Apply([]fsm.Entry{e})
		fmt.Fprintf(&text, "%s %d %d %x\n", store.State().FullHash(), e.Index, e.Term, e.Data)
	}
	file, err := os.OpenFile(filepath.Join(dir, name+gateLogSuffix), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	writer := gzip.NewWriter(file)
	_, err = text.WriteTo(writer)
	return errors.Join(err, writer.Close(), file.Close())
}
