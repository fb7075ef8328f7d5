package peer

import (
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/freeport"
)

func listenForRaft(t *testing.T, address string) *raft.NetworkTransport {
	transport, err := raft.NewTCPTransport(address, nil, maxPool, time.Minute, io.Discard)
	require.NoError(t, err)
	t.Cleanup(func() { transport.Close() })
	return transport
}

// startVoter grants every vote. The result ends the voter like a process, with all its connections.
func startVoter(t *testing.T, address string) (stop func()) {
	listener, err := net.Listen("tcp", address)
	require.NoError(t, err)
	layer := &closingLayer{Listener: listener}
	voter, stopped := raft.NewNetworkTransport(layer, maxPool, time.Minute, io.Discard), make(chan struct{})
	go func() {
		for {
			select {
			case rpc := <-voter.Consumer():
				rpc.Respond(&raft.RequestVoteResponse{Granted: true}, nil)
			case <-stopped:
				return
			}
		}
	}()
	return func() { close(stopped); voter.Close() }
}

// closingLayer is a raft.StreamLayer whose Close also closes the accepted connections.
type closingLayer struct {
	net.Listener
	accepted sync.Map
}

func (l *closingLayer) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.accepted.Store(conn, nil)
	}
	return conn, err
}

func (l *closingLayer) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	return nil, net.ErrClosed
}

func (l *closingLayer) Close() error {
	for conn := range l.accepted.Range {
		conn.(net.Conn).Close()
	}
	return l.Listener.Close()
}

func TestPooledTransport_GetsVoteOfRestartedServer(t *testing.T) {
	addresses, err := freeport.Addresses(2)
	require.NoError(t, err)
	candidate, voter := pooledTransport{listenForRaft(t, addresses[0])}, raft.ServerAddress(addresses[1])
	for range 2 {
		stop := startVoter(t, addresses[1])
		var vote raft.RequestVoteResponse
		require.NoError(t, candidate.RequestVote("voter", voter, &raft.RequestVoteRequest{}, &vote))
		require.True(t, vote.Granted)
		stop()

		stop = startVoter(t, addresses[1])
		var preVote raft.RequestPreVoteResponse
		require.NoError(t, candidate.RequestPreVote("voter", voter, &raft.RequestPreVoteRequest{}, &preVote))
		require.True(t, preVote.Granted)
		stop()
	}
}
