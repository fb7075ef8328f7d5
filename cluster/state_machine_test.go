package cluster

import (
	"bytes"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

// fakeSnapshotSink is a snapshot sink whose Close returns a given error.
type fakeSnapshotSink struct {
	bytes.Buffer
	closeErr error
}

func (s *fakeSnapshotSink) Close() error { return s.closeErr }
func (*fakeSnapshotSink) Cancel() error  { return nil }
func (*fakeSnapshotSink) ID() string     { return "a test's" }

// Entries may be truncated from the log only after the snapshot is durable, which a successful Close signals.
func TestSnapshot_DoneOnlyAfterClose(t *testing.T) {
	for _, failure := range []error{errors.New("the sync failed"), nil} {
		m := offlineMachine()
		m.tailCost.Store(100)
		snapshot, err := m.Snapshot()
		require.NoError(t, err)
		require.ErrorIs(t, snapshot.Persist(&fakeSnapshotSink{closeErr: failure}), failure)
		require.Equal(t, failure != nil, m.tailCost.Load() == 100)
		require.Equal(t, failure != nil, m.snapshotAge() == 0)
	}
}
