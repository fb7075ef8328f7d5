package clustertest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster/peer"
)

// FaultTransport carries Raft RPCs over a Network. Faults apply to both the request and the response, and a lost RPC fails after a timeout.
// It supports everything that the production transport does, including pre-vote and leadership transfer, so that Raft runs the same
// protocol.
type FaultTransport struct {
	port      *port
	addresses raft.ServerAddressProvider
	consumer  chan raft.RPC
	heartbeat atomic.Pointer[func(raft.RPC)]
	streams   peer.RaftTransport // the production transport; carries the RPCs of links with a DialOnly fault, which need reverse connections
}

var _ peer.RaftTransport = (*FaultTransport)(nil)

// transport creates the port's Raft transport. addresses resolves each server's current address.
func (p *port) transport(addresses raft.ServerAddressProvider) peer.RaftTransport {
	t := &FaultTransport{port: p, addresses: addresses, consumer: make(chan raft.RPC)}
	t.streams = addresses.(*peer.Port).RaftTransport(hclog.NewNullLogger())
	go t.relayStreams()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.raft = t
	return t
}

// relayStreams passes on the RPCs that arrive over streams, until the process ends.
func (t *FaultTransport) relayStreams() {
	for {
		select {
		case rpc := <-t.streams.Consumer():
			select {
			case t.consumer <- rpc:
			case <-t.port.closed:
				return
			}
		case <-t.port.closed:
			return
		}
	}
}

// usesStreams reports whether the RPCs to a server take the production transport.
func (t *FaultTransport) usesStreams(id raft.ServerID, target raft.ServerAddress) bool {
	p := t.port.network.find(t.resolve(id, target))
	if p == nil {
		return false
	}
	f, _ := t.port.network.fault(t.port.name, p.name, Raft)
	return f.DialOnly && t.port.network.find(t.port.address) == t.port // a crashed process sends nothing
}

// resolve returns a server's current address.
func (t *FaultTransport) resolve(id raft.ServerID, target raft.ServerAddress) string {
	if a, err := t.addresses.ServerAddr(id); err == nil {
		return stripServerID(string(a))
	}
	return string(target)
}

func (p *port) raftTransport() *FaultTransport {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.raft
}

// Consumer returns the channel of incoming RPCs.
func (t *FaultTransport) Consumer() <-chan raft.RPC { return t.consumer }

// LocalAddr returns this node's address.
func (t *FaultTransport) LocalAddr() raft.ServerAddress { return raft.ServerAddress(t.port.address) }

// EncodePeer returns the address unchanged.
func (t *FaultTransport) EncodePeer(_ raft.ServerID, a raft.ServerAddress) []byte { return []byte(a) }

// DecodePeer is the inverse of EncodePeer.
func (t *FaultTransport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// SetHeartbeatHandler sets the heartbeat fast path, which runs concurrently with Raft's main loop as in production.
func (t *FaultTransport) SetHeartbeatHandler(f func(raft.RPC)) {
	t.heartbeat.Store(&f)
	t.streams.SetHeartbeatHandler(f)
}

// AppendEntriesPipeline is unsupported, so that faults apply to each AppendEntries individually.
func (t *FaultTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// AppendEntries implements raft.Transport.
func (t *FaultTransport) AppendEntries(
	id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if t.usesStreams(id, target) {
		return t.streams.AppendEntries(id, target, req, resp)
	}
	return call(t, id, target, req, nil, resp)
}

// RequestVote implements raft.Transport.
func (t *FaultTransport) RequestVote(
	id raft.ServerID, target raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	if t.usesStreams(id, target) {
		return t.streams.RequestVote(id, target, req, resp)
	}
	return call(t, id, target, req, nil, resp)
}

// RequestPreVote implements raft.WithPreVote.
func (t *FaultTransport) RequestPreVote(
	id raft.ServerID, target raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	if t.usesStreams(id, target) {
		return t.streams.RequestPreVote(id, target, req, resp)
	}
	return call(t, id, target, req, nil, resp)
}

// TimeoutNow implements raft.Transport: leadership transfer.
func (t *FaultTransport) TimeoutNow(
	id raft.ServerID, target raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse,
) error {
	if t.usesStreams(id, target) {
		return t.streams.TimeoutNow(id, target, req, resp)
	}
	return call(t, id, target, req, nil, resp)
}

// installTime is the transfer time of a snapshot. It must be positive: Raft may resend a snapshot to a diverged follower in a loop, and
// virtual time would never advance if that were instantaneous.
const installTime = 20 * time.Millisecond

// InstallSnapshot implements raft.Transport. A Fault may truncate the snapshot.
func (t *FaultTransport) InstallSnapshot(
	id raft.ServerID, target raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	if t.usesStreams(id, target) {
		time.Sleep(installTime)
		return t.streams.InstallSnapshot(id, target, req, resp, data)
	}
	content, err := io.ReadAll(data)
	if err != nil {
		return err
	}
	time.Sleep(installTime)
	return call(t, id, target, req, content, resp)
}

// Close closes the streams. The transport does not own the port.
func (t *FaultTransport) Close() error { return t.streams.Close() }

// errLost is returned for an RPC whose request or response was lost.
var errLost = errors.New("clustertest: the call timed out")

// call performs one Raft RPC. The faults of each direction are checked when a message leaves and when it arrives. The caller sees a lost
// message as a timeout.
func call[Q, A any](t *FaultTransport, id raft.ServerID, target raft.ServerAddress, req *Q, content []byte, resp *A) error {
	n := t.port.network
	select {
	case <-t.port.closed: // a crashed process sends nothing, in particular no leadership transfer
		return errUnreachable
	default:
	}
	at := t.resolve(id, target)
	p := n.find(at)
	if p == nil || p.raftTransport() == nil {
		return fmt.Errorf("%s: %w", at, errUnreachable)
	}
	start := time.Now()
	lost := func() error {
		select {
		case <-time.After(max(n.timeout-time.Since(start), time.Millisecond)):
		case <-t.port.closed:
		}
		return errLost
	}
	f, _ := n.fault(t.port.name, p.name, Raft)
	if !n.transmit(t.port.name, p.name, Raft) {
		return lost()
	}
	if content != nil && f.CutAfter > 0 && int64(len(content)) > f.CutAfter {
		content = content[:f.CutAfter]
	}
	// The target handles the RPC twice, and the caller gets the second response.
	if n.chance(f.Duplicate) {
		if _, err := p.raftTransport().deliver(t.port, clone(req), content, n.timeout); err != nil {
			return lost()
		}
	}
	response, err := p.raftTransport().deliver(t.port, clone(req), content, n.timeout)
	if err != nil {
		return err
	}
	if !n.transmitReply(p.name, t.port.name, Raft) {
		return lost()
	}
	if response.Error != nil {
		return response.Error
	}
	*resp = *response.Response.(*A)
	return nil
}

// clone makes a shallow copy, so that two nodes do not share a request. The data that it references is immutable.
func clone[Q any](req *Q) *Q {
	c := *req
	return &c
}

// deliver passes an RPC to this node's Raft and waits for the response.
func (t *FaultTransport) deliver(from *port, req any, content []byte, timeout time.Duration) (raft.RPCResponse, error) {
	response := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: req, RespChan: response}
	if content != nil {
		rpc.Reader = bytes.NewReader(content)
	}
	expired := time.NewTimer(timeout)
	defer expired.Stop()
	if beat := t.heartbeat.Load(); beat != nil && isHeartbeat(req) {
		select {
		case <-t.port.closed:
			return raft.RPCResponse{}, errUnreachable
		default:
			(*beat)(rpc)
		}
	} else {
		select {
		case t.consumer <- rpc:
		case <-t.port.closed:
			return raft.RPCResponse{}, errUnreachable
		case <-from.closed:
			return raft.RPCResponse{}, errUnreachable
		case <-expired.C:
			return raft.RPCResponse{}, errLost
		}
	}
	select {
	case a := <-response:
		return a, nil
	case <-t.port.closed:
	case <-from.closed:
	case <-expired.C:
	}
	return raft.RPCResponse{}, errLost
}

// isHeartbeat recognizes heartbeats as raft's own transport does.
func isHeartbeat(req any) bool {
	a, ok := req.(*raft.AppendEntriesRequest)
	return ok && a.Term != 0 && a.PrevLogEntry == 0 && a.PrevLogTerm == 0 && len(a.Entries) == 0 && a.LeaderCommitIndex == 0
}
