package peer

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// maxPool is the number of idle connections that Raft keeps to each server.
const maxPool = 3

// ServerAddr returns a server's current address for Raft as id@host:port. The handshake needs the ID to verify the peer.
func (p *Port) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	address := p.cfg.Address(string(id))
	if address == "" {
		return "", fmt.Errorf("no address of server %s is known", id)
	}
	return raft.ServerAddress(string(id) + "@" + address), nil
}

// RaftTransport returns Raft's network transport over this port. Pipelining is disabled by allowing one RPC in flight, because a pipeline
// would bypass Transport.AppendEntries, which tracks each follower's progress.
func (p *Port) RaftTransport(logger hclog.Logger) RaftTransport {
	return pooledTransport{raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		ServerAddressProvider: p, Stream: raftStream{p}, Logger: logger,
		MaxPool: maxPool, MaxRPCsInFlight: 1, Timeout: 10 * time.Second, MsgpackUseNewTimeFormat: true,
	})}
}

// raftStream implements raft.StreamLayer on the peer port.
type raftStream struct{ port *Port }

func (s raftStream) Accept() (net.Conn, error) {
	select {
	case c := <-s.port.raftConns:
		return c, nil
	case <-s.port.done:
		return nil, net.ErrClosed
	}
}

// Close does nothing, because the listener is shared with peer requests.
func (s raftStream) Close() error   { return nil }
func (s raftStream) Addr() net.Addr { return peerAddr(s.port.address) }

// Dial connects to a server for Raft. ServerAddr prefixes the address with the expected server ID; without that prefix, any server is
// accepted.
func (s raftStream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	id, at, ok := strings.Cut(string(address), "@")
	if !ok {
		id, at = "", string(address)
	}
	conn, err := s.port.dialRaft(id, at, min(timeout, dialTimeout))
	if err != nil {
		return nil, err
	}
	return &trackedConn{Conn: conn, drop: s.port.drop}, nil
}

// peerAddr is an advertised address as net.Addr.
type peerAddr string

func (peerAddr) Network() string  { return "tcp" }
func (a peerAddr) String() string { return string(a) }

// pooledTransport deals with the idle connections of Raft's transport, which neither checks them nor closes them.
type pooledTransport struct{ *raft.NetworkTransport }

func (p pooledTransport) Close() error {
	err := p.NetworkTransport.Close()
	p.CloseStreams()
	return err
}

func (p pooledTransport) RequestVote(
	id raft.ServerID, target raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	return retryVote(func() error { return p.NetworkTransport.RequestVote(id, target, req, resp) })
}

func (p pooledTransport) RequestPreVote(
	id raft.ServerID, target raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	return retryVote(func() error { return p.NetworkTransport.RequestPreVote(id, target, req, resp) })
}

// retryVote repeats a request until it has had a new connection. Followers do not talk to each other, so their idle connections can lead
// to a process that has since restarted. Raft sends a vote request only once, and the election would wait for its timeout. A repeated
// request is harmless, because a server votes once in a term.
func retryVote(request func() error) (err error) {
	for range maxPool + 1 {
		err = request()
		if timeout, ok := errors.AsType[net.Error](err); err == nil || ok && timeout.Timeout() {
			break
		}
	}
	return err
}
