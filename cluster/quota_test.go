package cluster_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/admission/quota"
)

// putList returns a command that adds about 100 bytes per key to the size of the state.
func putList(key string, keys int) fsm.PutSegment {
	s := &evaluator.Segment{Key: key}
	for i := range keys {
		s.Include = append(s.Include, fmt.Sprintf("customer-%03d", i))
	}
	return fsm.PutSegment{Scope: dev, Segment: s}
}

func quotaOf(bytes int64) quota.Quota { return quota.Quota{Bytes: bytes, Source: quota.FromContainer} }

func TestQuota_SmallestServerLimitsConcurrentWrites(t *testing.T) {
	t.Parallel()
	const smallest = 1 << 20
	nodes, stores := startThreeNodesWithStores(t, func(c *cluster.Config) {
		c.StateQuota = map[string]quota.Quota{"n2": quotaOf(smallest), "n3": quotaOf(2 * smallest)}[c.NodeName]
	})
	require.Eventually(t, func() bool {
		return nodes[0].StateQuota().Server == "n2" && nodes[2].StateQuota().Server == "n2"
	}, 30*time.Second, 10*time.Millisecond)

	var writers sync.WaitGroup
	errs := make([]error, 60)
	for i := range errs {
		p := newProposal(t, putList(fmt.Sprint("list-", i), 1000))
		writers.Go(func() { _, errs[i] = nodes[i%3].Propose(t.Context(), p) })
	}
	writers.Wait()
	require.ErrorContains(t, errors.Join(errs...), "the quota of server n2 is 1.00 MiB; give every server 192 MiB of memory")
	proposeWithRetry(t, nodes[0], newProposal(t, fsm.Kill{Scope: dev, Key: "first"}))
	require.LessOrEqual(t, stores[0].State().Size(), int64(smallest+4096))

	for i := range errs { // no rejected write has kept its reservation
		_, errs[i] = nodes[0].Propose(t.Context(), newProposal(t, putList(fmt.Sprint("list-", i), 1000)))
	}
	require.Greater(t, stores[0].State().Size(), int64(smallest/10*8))
}

func TestQuota_OversizedServerWarnsBeforeItLoadsAndStarts(t *testing.T) {
	t.Parallel()
	for _, hasSnapshot := range []bool{true, false} {
		s := startSingleServer(t, nil)
		s.write(putList("large", 5000))
		if hasSnapshot {
			s.snapshot()
		}
		size := s.state().Size()
		s.stop()

		var log lockedBuffer
		s.config.StateQuota, s.config.Logger = quotaOf(size/2), slog.New(slog.NewTextHandler(&log, nil))
		s.open(t)
		require.Equal(t, size, s.state().Size())
		require.Equal(t, 1, strings.Count(log.String(), "the state exceeds this server's quota"))
		require.Regexp(t, `(?s)exceeds this server's quota.*give every server.*serving the data`, log.String())

		_, err := s.node.Propose(t.Context(), putFlagProposal(t, "second"))
		require.True(t, quota.IsRejection(err), "%v", err)
		s.write(fsm.Kill{Scope: dev, Key: "first"}, putList("large", 100))
		require.Equal(t, "off", s.serves("first"))
	}
}

func TestQuota_FromTheMachineYieldsToTheLoadedState(t *testing.T) {
	t.Parallel()
	for _, hasSnapshot := range []bool{true, false} {
		s := startSingleServer(t, nil)
		s.write(putList("large", 5000))
		if hasSnapshot {
			s.snapshot()
		}
		size := s.state().Size()
		s.stop()

		s.config.StateQuota = quota.Quota{Bytes: 2 * size, Source: quota.FromMachine}
		s.open(t)
		require.Equal(t, 2*size, s.node.StateQuota().Bytes)
		s.stop()

		s.config.StateQuota.Bytes = size / 2
		s.open(t)
		s.write(putList("small", 100))
		_, err := s.node.Propose(t.Context(), newProposal(t, putList("second", 5000)))
		require.True(t, quota.IsRejection(err), "%v", err)

		raised := s.node.StateQuota().Bytes
		s.stop()
		s.open(t)
		require.Equal(t, raised, s.node.StateQuota().Bytes, "a restart does not raise it again")
	}
}

type lockedBuffer struct {
	mu     sync.Mutex
	buffer bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buffer.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buffer.String()
}

func TestQuota_RejectsRestoreOnlyAboveQuotaAndRunningState(t *testing.T) {
	t.Parallel()
	s := startSingleServer(t, nil)
	backUp := func() []byte {
		_, file, err := s.node.Backup()
		require.NoError(t, err)
		return file
	}
	small := backUp()
	s.write(putList("medium", 3000))
	medium := backUp()
	s.write(putList("large", 3000))
	s.stop()
	s.config.StateQuota = quotaOf(100 << 10)
	s.open(t)
	s.write(fsm.Kill{Scope: dev, Key: "first"})
	large := backUp()
	restore := func(file []byte) error {
		_, err := s.node.RestoreFrom(t.Context(), func(to io.Writer) (cluster.RestoreOptions, error) {
			_, err := to.Write(file)
			return cluster.RestoreOptions{}, err
		})
		return err
	}

	require.NoError(t, restore(medium), "above the quota, but smaller than the running state")
	s.write(fsm.Unkill{Scope: dev, Key: "first"})
	require.ErrorContains(t, restore(large), "state_quota")
	require.Equal(t, "on", s.serves("first"), "nothing was restored")
	require.NoError(t, restore(small))

	files, err := os.ReadDir(s.config.DataDir)
	require.NoError(t, err)
	require.NotContains(t, fmt.Sprint(files), "spool")
}

func TestVerifyBackup_SucceedsWithoutFreeMemory(t *testing.T) {
	t.Parallel()
	for _, shortage := range []error{nil, errors.New("too little memory")} {
		s := startSingleServer(t, func(c *cluster.Config) {
			c.ClaimMemory = func() (func(int64) error, func()) { return func(int64) error { return shortage }, func() {} }
		})
		m, file, err := s.node.Backup()
		require.NoError(t, err)
		verify := func(file []byte) error {
			return s.node.VerifyBackup(io.NewSectionReader(bytes.NewReader(file), 0, int64(len(file))))
		}
		require.NoError(t, verify(file))
		require.ErrorContains(t, verify(file[:len(file)-1]), "truncated or modified")
		require.ErrorContains(t, verify(bytes.Replace(file, []byte(m.DomainHash), []byte("other"), 1)), "the state has domain hash")
	}
}
