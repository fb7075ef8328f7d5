package storage

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

const testSegmentSize = 8 << 10

// logFiles holds the contents of the files in a data directory, by name.
type logFiles map[string][]byte

func readLogFiles(t require.TestingT, dir string) logFiles {
	files := logFiles{}
	list, err := os.ReadDir(filepath.Join(dir, segmentsDir))
	require.NoError(t, err)
	for _, f := range list {
		files[f.Name()], err = os.ReadFile(filepath.Join(dir, segmentsDir, f.Name()))
		require.NoError(t, err)
	}
	return files
}

func (l logFiles) writeTo(t require.TestingT, dir string) {
	require.NoError(t, os.RemoveAll(filepath.Join(dir, segmentsDir)))
	require.NoError(t, os.MkdirAll(filepath.Join(dir, segmentsDir), 0o700))
	for name, content := range l {
		require.NoError(t, os.WriteFile(filepath.Join(dir, segmentsDir, name), content, 0o600))
	}
}

// withTornWrite simulates a power failure during a write: it returns l with random sectors of the segments taken from after. The segment
// table stays the old one, because it changes only after the append completes.
func (l logFiles) withTornWrite(after logFiles, random *rand.Rand) logFiles {
	const sector = 512
	out := maps.Clone(l)
	for _, name := range slices.Sorted(maps.Keys(l)) {
		if old, new := l[name], after[name]; strings.HasSuffix(name, ".wal") && len(new) == len(old) {
			mixed := bytes.Clone(old)
			for at := 0; at < len(old); at += sector {
				if random.IntN(2) == 0 {
					copy(mixed[at:min(at+sector, len(old))], new[at:])
				}
			}
			out[name] = mixed
		}
	}
	return out
}

// logModel pairs a WAL with small segments with a model of its expected content.
type logModel struct {
	t       *rapid.T
	dir     string
	log     *walStore
	random  *rand.Rand
	first   uint64
	entries [][]byte // expected entries, starting at index first
}

func (m *logModel) open() {
	var err error
	m.log, err = openWAL(m.dir, testSegmentSize, hclog.NewNullLogger())
	require.NoError(m.t, err)
}

func (m *logModel) reopen() {
	require.NoError(m.t, m.log.Close())
	m.open()
}

// randomBatch generates entries that often have equal lengths, so that the remains of a torn append align with later frames.
func (m *logModel) randomBatch() (logs []*raft.Log, datas [][]byte) {
	next := m.first + uint64(len(m.entries))
	for i := range uint64(1 + m.random.IntN(12)) {
		data := make([]byte, []int{8, 100, 100, 100, 700}[m.random.IntN(5)])
		for j := range data {
			data[j] = byte(m.random.IntN(5)) // small values often look like frame headers
		}
		datas = append(datas, data)
		logs = append(logs, &raft.Log{Index: next + i, Term: 3, Data: data, AppendedAt: time.Unix(7, 0)})
	}
	return logs, datas
}

func (m *logModel) appendBatch() {
	logs, datas := m.randomBatch()
	require.NoError(m.t, m.log.StoreLogs(logs))
	m.entries = append(m.entries, datas...)
}

// crashDuringAppend simulates a power failure during an unacknowledged append.
func (m *logModel) crashDuringAppend() {
	m.reopen() // wait until no file change is in progress
	before := readLogFiles(m.t, m.dir)
	logs, datas := m.randomBatch()
	require.NoError(m.t, m.log.StoreLogs(logs))
	after := readLogFiles(m.t, m.dir)
	require.NoError(m.t, m.log.Close())
	before.withTornWrite(after, m.random).writeTo(m.t, m.dir)
	m.open()
	last, err := m.log.LastIndex()
	require.NoError(m.t, err)
	if landed := m.first + uint64(len(m.entries)+len(datas)) - 1; last == landed { // the append is all or nothing
		m.entries = append(m.entries, datas...)
	}
}

func (m *logModel) truncateTail() {
	if n := len(m.entries); n > 2 {
		keep := 1 + m.random.IntN(n-1)
		require.NoError(m.t, m.log.DeleteRange(m.first+uint64(keep), m.first+uint64(n)-1))
		m.entries = m.entries[:keep]
	}
}

func (m *logModel) truncateHead() {
	if n := len(m.entries); n > 2 {
		drop := m.random.IntN(n - 1)
		if drop > 0 {
			require.NoError(m.t, m.log.DeleteRange(m.first, m.first+uint64(drop)-1))
		}
		m.first, m.entries = m.first+uint64(drop), m.entries[drop:]
	}
}

// installSnapshot empties the log, as Raft does when it installs a snapshot, and continues at a higher index.
func (m *logModel) installSnapshot() {
	if n := len(m.entries); n > 0 {
		require.NoError(m.t, m.log.DeleteRange(m.first, m.first+uint64(n)-1))
		m.first, m.entries = m.first+uint64(n+m.random.IntN(3)*100), nil
		m.appendBatch()
	}
}

func (m *logModel) requireLogMatches() {
	first, err := m.log.FirstIndex()
	require.NoError(m.t, err)
	last, err := m.log.LastIndex()
	require.NoError(m.t, err)
	if len(m.entries) == 0 {
		require.Zero(m.t, last)
		return
	}
	require.Equal(m.t, m.first, first)
	require.Equal(m.t, m.first+uint64(len(m.entries))-1, last)
	for i, want := range m.entries {
		var got raft.Log
		require.NoError(m.t, m.log.GetLog(m.first+uint64(i), &got))
		require.Equal(m.t, want, got.Data, "entry %d", m.first+uint64(i))
	}
}

// Acknowledged entries survive any number of torn appends, and the log stays writable.
func TestWAL_AcknowledgedEntriesSurviveTornAppends(t *testing.T) {
	t.Parallel()
	proptest.Check(t, func(t *rapid.T) {
		dir, err := os.MkdirTemp("", "hoist-log-")
		require.NoError(t, err)
		defer func() { require.NoError(t, os.RemoveAll(dir)) }()
		m := &logModel{t: t, dir: dir, first: 1, random: rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 1))}
		m.open()
		defer func() { require.NoError(t, m.log.Close()) }()
		actions := map[string]func(){
			"append": m.appendBatch, "crash": m.crashDuringAppend, "reopen": m.reopen, "cut tail": m.truncateTail,
			"cut head": m.truncateHead, "snapshot": m.installSnapshot,
		}
		names := []string{"append", "append", "append", "crash", "crash", "reopen", "cut tail", "cut head", "snapshot"}
		for range rapid.IntRange(1, 15).Draw(t, "steps") {
			actions[rapid.SampledFrom(names).Draw(t, "action")]()
			m.requireLogMatches()
		}
	})
}

func TestWAL_WritableAfterCrashAtSegmentRotation(t *testing.T) {
	dir := t.TempDir()
	open := func() *walStore {
		log, err := openWAL(dir, testSegmentSize, hclog.NewNullLogger())
		require.NoError(t, err)
		return log
	}
	log := open()
	table := readLogFiles(t, dir)["wal-meta.db"]
	entry := func(index uint64) *raft.Log {
		return &raft.Log{Index: index, Data: []byte(fmt.Sprint(index, strings.Repeat("x", 900)))}
	}
	last := uint64(0)
	for full := false; !full; { // the file is full when the next one appears
		last++
		require.NoError(t, log.StoreLog(entry(last)))
		files := readLogFiles(t, dir)
		full = len(files) > 2 || bytes.Contains(files["00000000000000000001-0000000000000000.wal"],
			[]byte{kindIndex, 0, 0, 0, byte(4 * last), 0, 0, 0, fileHeader, 0, 0, 0})
	}
	require.NoError(t, log.Close())
	crashed := readLogFiles(t, dir)
	maps.DeleteFunc(crashed, func(name string, _ []byte) bool {
		return name > "00000000000000000001-0000000000000000.wal" && name != "wal-meta.db"
	})
	crashed["wal-meta.db"] = table // the process crashed before the table listed the next segment
	crashed.writeTo(t, dir)

	for range 3 {
		log = open()
		last++
		require.NoError(t, log.StoreLog(entry(last)))
		for i := uint64(1); i <= last; i++ {
			var got raft.Log
			require.NoError(t, log.GetLog(i, &got))
			require.Equal(t, entry(i).Data, got.Data)
		}
		require.NoError(t, log.Close())
	}
}
