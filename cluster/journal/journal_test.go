package journal_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/journal"
)

// journalCluster is a set of journals that are connected in memory.
type journalCluster struct {
	t    *testing.T
	dirs map[string]string

	mu       sync.Mutex
	journals map[string]*journal.Journal
	received map[string][]string // records that each journal received from its peers
}

func newJournalCluster(t *testing.T, names ...string) *journalCluster {
	s := &journalCluster{t: t, dirs: map[string]string{}, journals: map[string]*journal.Journal{}, received: map[string][]string{}}
	for _, name := range names {
		s.dirs[name] = filepath.Join(t.TempDir(), "events")
	}
	t.Cleanup(func() {
		for _, name := range slices.Collect(maps.Keys(s.journals)) {
			s.stop(name)
		}
	})
	return s
}

func (c *journalCluster) start(name string) *journal.Journal {
	j, err := journal.Open(journal.Config{
		Dir: c.dirs[name], Server: name, Log: slog.New(slog.DiscardHandler), Every: time.Millisecond,
		Peers: func() []string {
			return slices.DeleteFunc(slices.Sorted(maps.Keys(c.dirs)), func(other string) bool { return other == name })
		},
		SendRequest: func(_ context.Context, server string, question []byte) ([]byte, error) {
			c.mu.Lock()
			other := c.journals[server]
			c.mu.Unlock()
			if other == nil {
				return nil, errors.New("it is down")
			}
			return other.Respond(question, 400<<10), nil
		},
		Received: func(records []byte) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.received[name] = append(c.received[name], string(records))
		},
	})
	require.NoError(c.t, err)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.journals[name] = j
	return j
}

func (c *journalCluster) stop(name string) {
	c.mu.Lock()
	j := c.journals[name]
	delete(c.journals, name)
	c.mu.Unlock()
	require.NoError(c.t, j.Close())
}

func concatSortedRecords(t *testing.T, j *journal.Journal) (text string) {
	var pieces []string
	require.NoError(t, j.Read(func(b []byte) { pieces = append(pieces, string(b)) }))
	slices.Sort(pieces)
	for _, p := range pieces {
		text += p
	}
	return text
}

func waitForRecords(t *testing.T, j *journal.Journal, want string) {
	t.Helper()
	require.Eventually(t, func() bool { return concatSortedRecords(t, j) == want }, time.Minute, time.Millisecond, "%q", want)
}

func TestJournal_ReplicatesToAllServers(t *testing.T) {
	s := newJournalCluster(t, "a", "b", "c")
	a, b := s.start("a"), s.start("b")
	require.NoError(t, a.Append([]byte("1")))
	require.NoError(t, b.Append([]byte("2")))
	waitForRecords(t, a, "12")
	waitForRecords(t, b, "12")

	s.stop("a") // c never contacts a, and gets a's records from b
	c := s.start("c")
	waitForRecords(t, c, "12")
	<-c.Copied()
	a = s.start("a")
	require.NoError(t, a.Append([]byte("3")))
	waitForRecords(t, c, "123")
	s.mu.Lock()
	defer s.mu.Unlock()
	require.ElementsMatch(t, []string{"1", "2", "3"}, s.received["c"], "each once")
}

func TestJournal_RecoversLostTailFromPeers(t *testing.T) {
	s := newJournalCluster(t, "a", "b")
	a, b := s.start("a"), s.start("b")
	require.NoError(t, a.Append([]byte("first ")))
	waitForRecords(t, b, "first ")
	require.NoError(t, a.Append([]byte("second")))
	waitForRecords(t, b, "first second")
	s.stop("a")
	files, err := filepath.Glob(filepath.Join(s.dirs["a"], "*.events"))
	require.NoError(t, err)
	require.Len(t, files, 1)
	info, err := os.Stat(files[0])
	require.NoError(t, err)
	require.NoError(t, os.Truncate(files[0], info.Size()-3)) // as after a power failure
	s.stop("b")
	require.Equal(t, "first ", concatSortedRecords(t, s.start("a")))
	s.start("b")
	waitForRecords(t, s.journals["a"], "first second")
}

func TestJournal_CopiesLargeFilesInChunks(t *testing.T) {
	s := newJournalCluster(t, "a", "b")
	a := s.start("a")
	want := ""
	for i := range 40 {
		record := fmt.Sprintf("%0100000d", i)
		want += record
		require.NoError(t, a.Append([]byte(record)))
	}
	b := s.start("b")
	require.Eventually(t, func() bool { return len(concatSortedRecords(t, b)) == len(want) }, time.Minute, 10*time.Millisecond)
	require.Equal(t, want, concatSortedRecords(t, b))
}

func TestForget_DeletesOldFilesWithoutRecopying(t *testing.T) {
	s := newJournalCluster(t, "a", "b")
	a, b := s.start("a"), s.start("b")
	require.NoError(t, a.Append([]byte("old")))
	waitForRecords(t, b, "old")
	s.stop("a")
	a = s.start("a") // the file now belongs to an earlier process
	a.Forget(time.Now().Add(48 * time.Hour))
	require.Empty(t, concatSortedRecords(t, a))
	require.NoError(t, a.Append([]byte("new")))
	waitForRecords(t, b, "newold")
	require.Equal(t, "new", concatSortedRecords(t, a), "it is not copied back")
}

func TestJournal_WarnsOnceWhenNearlyFull(t *testing.T) {
	var log bytes.Buffer
	j, err := journal.Open(journal.Config{
		Dir: t.TempDir(), Server: "a", MaxBytes: 1000, Every: time.Hour, Log: slog.New(slog.NewTextHandler(&log, nil)),
		Peers: func() []string { return nil },
	})
	require.NoError(t, err)
	defer func() { require.NoError(t, j.Close()) }()
	for _, step := range []struct{ bytes, warnings int }{{700, 0}, {150, 1}, {50, 1}} {
		require.NoError(t, j.Append(make([]byte, step.bytes)))
		concatSortedRecords(t, j) // flushes the buffer
		require.Equal(t, step.warnings, strings.Count(log.String(), "near their size limit"), j.Size())
	}
}

func TestAppend_FailsWhenFull(t *testing.T) {
	j, err := journal.Open(journal.Config{
		Dir: t.TempDir(), Server: "a", MaxBytes: 10, Log: slog.New(slog.DiscardHandler), Peers: func() []string { return nil },
	})
	require.NoError(t, err)
	require.ErrorContains(t, j.Append(make([]byte, journal.MaxRecords+1)), "exceeds the journal's limit")
	require.NoError(t, j.Append([]byte("12345678")))
	require.ErrorIs(t, j.Append([]byte("123")), journal.ErrFull)
	require.NoError(t, j.Close())
}
