package cluster

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

type noopFSM struct{}

func (noopFSM) Apply(*raft.Log) any                 { return nil }
func (noopFSM) Snapshot() (raft.FSMSnapshot, error) { return nil, io.EOF }
func (noopFSM) Restore(io.ReadCloser) error         { return nil }

// blockingLogStore is a log store whose writes block until the test releases them.
type blockingLogStore struct {
	*raft.InmemStore
	gate chan chan struct{} // each write sends the channel that releases it
}

func (s *blockingLogStore) StoreLogs(logs []*raft.Log) error {
	if logs[0].Type == raft.LogCommand {
		wait := make(chan struct{})
		s.gate <- wait
		<-wait
		return errors.New("the disk is gone")
	}
	return s.InmemStore.StoreLogs(logs)
}

// Writes are queued behind a slow disk when Raft shuts down. Every future must complete, whether or not Raft had dequeued it.
func TestRaftInstance_ShutdownFailsPendingWrites(t *testing.T) {
	for range 20 { // Raft picks randomly between the next write and the shutdown
		synctest.Test(t, func(t *testing.T) {
			c := raft.DefaultConfig()
			c.LocalID, c.Logger, c.BatchApplyCh, c.MaxAppendEntries = "here", hclog.NewNullLogger(), true, 2
			store := &blockingLogStore{raft.NewInmemStore(), make(chan chan struct{})}
			address, trans := raft.NewInmemTransport("")
			r, err := raft.NewRaft(c, noopFSM{}, store, store.InmemStore, raft.NewInmemSnapshotStore(), trans)
			require.NoError(t, err)
			require.NoError(t, r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "here", Address: address}}}).Error())
			<-r.LeaderCh()
			require.NoError(t, r.Barrier(0).Error())

			e := newRaftInstance(r)
			ends := make(chan error, 3)
			write := func() {
				f := e.Apply([]byte("x"), 0)
				e.failOnShutdown(releasingFuture{f, func() {}})
				go func() { ends <- f.Error() }()
			}
			write()
			wait := <-store.gate
			write()
			write()
			stopped := make(chan error)
			go func() { stopped <- e.stop() }()
			synctest.Wait()
			close(wait)
			for range 3 {
				select {
				case err := <-ends:
					require.Error(t, err)
				case next := <-store.gate:
					close(next)
					require.Error(t, <-ends)
				}
			}
			require.NoError(t, <-stopped)
		})
	}
}
