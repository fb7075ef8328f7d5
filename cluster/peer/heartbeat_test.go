package peer

import (
	"io"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// heartbeatTransport is a transport through which the test delivers heartbeats on a separate goroutine, as a network transport does.
type heartbeatTransport struct {
	*raft.InmemTransport
	handler func(raft.RPC)
}

func (h *heartbeatTransport) SetHeartbeatHandler(f func(raft.RPC)) { h.handler = f }

type noopFSM struct{}

func (noopFSM) Apply(*raft.Log) any                 { return nil }
func (noopFSM) Snapshot() (raft.FSMSnapshot, error) { return nil, io.EOF }
func (noopFSM) Restore(io.ReadCloser) error         { return nil }

// A leader that was frozen during an election has a write queued when it learns of the new leader. That entry must not get the new term, or
// two different entries would share an index and a term.
func TestHeartbeat_FrozenLeaderNeverAppendsInNewTerm(t *testing.T) {
	_, inner := raft.NewInmemTransport("here")
	b := &heartbeatTransport{InmemTransport: inner}
	trans := NewTransport(b, func(*raft.AppendEntriesRequest) {})
	c := raft.DefaultConfig()
	c.LocalID, c.Logger = "here", hclog.NewNullLogger()
	store := raft.NewInmemStore()
	r, err := raft.NewRaft(c, noopFSM{}, store, store, raft.NewInmemSnapshotStore(), trans)
	require.NoError(t, err)
	trans.Raft.Store(r)
	defer func() {
		require.NoError(t, r.Shutdown().Error())
		require.NoError(t, trans.Close())
	}()
	require.NoError(t, r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "here", Address: "here"}}}).Error())
	select {
	case <-r.LeaderCh():
	case <-time.After(30 * time.Second):
		t.Fatal("there is no leader")
	}
	require.NoError(t, r.Barrier(0).Error())

	next, response := r.CurrentTerm()+1, make(chan raft.RPCResponse, 1)
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("there"), Addr: []byte("there")}
	b.handler(raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: header, Term: next}, RespChan: response})
	written := r.Apply([]byte("late"), time.Second).Error()
	require.Equal(t, next, (<-response).Response.(*raft.AppendEntriesResponse).Term)
	last, err := store.LastIndex()
	require.NoError(t, err)
	var entry raft.Log
	require.NoError(t, store.GetLog(last, &entry))
	require.Less(t, entry.Term, next, "%q was written as if by the leader of the next term (%v)", entry.Data, written)
}
