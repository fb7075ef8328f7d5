package clustertest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Fault describes the faults injected into one direction between two nodes.
type Fault struct {
	Cut       bool          // nothing passes: calls time out, streams stall
	Drop      float64       // fraction of Raft RPCs and gossip packets that are lost
	Delay     time.Duration // added to each message
	Jitter    time.Duration // maximum additional random delay, which reorders messages
	Duplicate float64       // fraction of Raft RPCs that are delivered twice
	CutAfter  int64         // snapshots are truncated after this many bytes
	Refuse    bool          // the link refuses connections and resets open ones, like a firewall that rejects packets
	HideCrash bool          // a connection to a node that is down times out; otherwise its port refuses the connection
	DialOnly  bool          // affects only the connections that the sender opens, like a stateful firewall or a proxy
	Only      Protocol      // restricts the fault to one protocol; empty affects all
}

// Protocol identifies a class of traffic between nodes.
type Protocol string

// The protocols between nodes. Raft includes the peer protocol.
const (
	Raft   Protocol = "raft"
	Gossip Protocol = "gossip"
)

// forProtocol returns f if it applies to p, and no fault otherwise.
func (f Fault) forProtocol(p Protocol) Fault {
	if f.Only != "" && f.Only != p {
		return Fault{}
	}
	return f
}

// edge is one direction between two nodes, by name.
type edge struct{ from, to string }

// Network connects the nodes of one bubble. Each direction between two nodes has its own Fault.
type Network struct {
	mu      sync.Mutex
	random  *rand.Rand
	faults  map[edge]Fault
	paused  map[string]chan struct{} // closed when the pause is over
	changed chan struct{}            // closed at every change of faults
	ports   map[string]*port         // by peer address
	owners  map[string]string        // name of the node that last listened on a peer address
	gossips map[string]*Lossy        // by gossip address
	timeout time.Duration            // timeout of a Raft RPC whose request or response is lost
}

// NewNetwork returns a network without faults. seed determines which messages are lost.
func NewNetwork(seed uint64) *Network {
	return &Network{
		random:  rand.New(rand.NewPCG(seed, 1)),
		faults:  map[edge]Fault{},
		paused:  map[string]chan struct{}{},
		changed: make(chan struct{}),
		ports:   map[string]*port{},
		owners:  map[string]string{},
		gossips: map[string]*Lossy{},
		timeout: time.Second,
	}
}

// Set puts a fault on one direction.
func (n *Network) Set(from, to string, f Fault) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults[edge{from, to}] = f
	n.wake()
}

// Partition cuts all links between nodes of different groups, in both directions. A node that is in no group is isolated.
func (n *Network) Partition(all []string, groups ...[]string) {
	group := map[string]int{}
	for i, g := range groups {
		for _, name := range g {
			group[name] = i + 1
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, a := range all {
		for _, b := range all {
			if a != b && (group[a] != group[b] || group[a] == 0) {
				n.faults[edge{a, b}] = Fault{Cut: true}
			}
		}
	}
	n.wake()
}

// Strand makes every existing stream discard writes, while new streams work. It models TCP connections after a long partition, whose
// retransmission backoff has grown large.
func (n *Network) Strand() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.ports {
		p.mu.Lock()
		for s := range p.conns {
			s.stranded.Store(true)
		}
		p.mu.Unlock()
	}
}

// Heal removes every fault and ends every pause.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.faults)
	for _, gate := range n.paused {
		close(gate)
	}
	clear(n.paused)
	n.wake()
}

// wake makes streams that are blocked by a cut recheck their fault. n.mu must be held.
func (n *Network) wake() {
	close(n.changed)
	n.changed = make(chan struct{})
}

func (n *Network) fault(from, to string, p Protocol) (Fault, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.faults[edge{from, to}].forProtocol(p), n.changed
}

// replyFault is fault for data on a connection that the receiver has opened.
func (n *Network) replyFault(from, to string, p Protocol) (Fault, <-chan struct{}) {
	f, changed := n.fault(from, to, p)
	if f.DialOnly {
		return Fault{}, changed
	}
	return f, changed
}

// chance returns true with the given probability.
func (n *Network) chance(share float64) bool {
	if share <= 0 {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.random.Float64() < share
}

// delay sleeps for the fault's delay and jitter.
func (n *Network) delay(f Fault) {
	d := f.Delay
	if f.Jitter > 0 {
		n.mu.Lock()
		d += time.Duration(n.random.Int64N(int64(f.Jitter)))
		n.mu.Unlock()
	}
	if d > 0 {
		time.Sleep(d)
	}
}

// transmit simulates the transit of one message and reports whether it arrives.
func (n *Network) transmit(from, to string, p Protocol) bool { return n.carry(from, to, p, n.fault) }

// transmitReply is transmit for a response.
func (n *Network) transmitReply(from, to string, p Protocol) bool {
	return n.carry(from, to, p, n.replyFault)
}

func (n *Network) carry(from, to string, p Protocol, fault func(from, to string, p Protocol) (Fault, <-chan struct{})) bool {
	n.waitUnpaused(from, to)
	f, _ := fault(from, to, p)
	if f.Cut || f.Refuse || n.chance(f.Drop) {
		return false
	}
	n.delay(f)
	n.waitUnpaused(from, to)
	f, _ = fault(from, to, p) // the link may have been cut in transit
	return !f.Cut
}

// Pause freezes a node: messages to and from it are held and delivered late.
func (n *Network) Pause(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.paused[name] == nil {
		n.paused[name] = make(chan struct{})
	}
}

// Resume ends a pause.
func (n *Network) Resume(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.paused[name] != nil {
		close(n.paused[name])
		delete(n.paused, name)
	}
}

// Gate returns a channel that is closed when a node's pause ends, or nil if the node is not paused.
func (n *Network) Gate(name string) <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.paused[name]
}

// eitherPaused reports whether node a or b is paused.
func (n *Network) eitherPaused(a, b string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.paused[a] != nil || n.paused[b] != nil
}

// waitUnpaused waits until none of the nodes is paused.
func (n *Network) waitUnpaused(names ...string) {
	for _, name := range names {
		if gate := n.Gate(name); gate != nil {
			<-gate
		}
	}
}

var errUnreachable = errors.New("clustertest: unreachable")

// port is a node's network endpoint for the lifetime of one process.
type port struct {
	network       *Network
	name, address string
	accepted      chan net.Conn   // streams from other nodes, for Accept
	raft          *FaultTransport // nil until raft has its transport; guarded by mu
	closed        chan struct{}   // closed when the process ends
	once          sync.Once

	mu    sync.Mutex
	conns map[*stream]struct{} // open streams; a crash breaks them
}

// open attaches a node under an address.
func (n *Network) open(name, address string) *port {
	p := &port{
		network:  n,
		name:     name,
		address:  address,
		accepted: make(chan net.Conn),
		closed:   make(chan struct{}),
		conns:    map[*stream]struct{}{},
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ports[address], n.owners[address] = p, name
	return p
}

func (n *Network) find(address string) *port {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.ports[address]
}

// Close detaches the node: connections break, calls fail.
func (p *port) Close() error {
	p.once.Do(func() {
		close(p.closed)
		p.network.mu.Lock()
		if p.network.ports[p.address] == p {
			delete(p.network.ports, p.address)
		}
		p.network.mu.Unlock()
		p.mu.Lock()
		defer p.mu.Unlock()
		for c := range p.conns {
			_ = c.Conn.Close() // a pipe's Close cannot fail
		}
	})
	return nil
}

// Accept and Addr make the port a net.Listener.
func (p *port) Accept() (net.Conn, error) {
	select {
	case c := <-p.accepted:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *port) Addr() net.Addr { return address(p.address) }

type address string

func (address) Network() string  { return "bubble" }
func (a address) String() string { return string(a) }

// dial connects two nodes by a stream that stalls while its direction is cut, as TCP does.
func (p *port) dial(to string, timeout time.Duration) (net.Conn, error) {
	target := p.network.find(to)
	p.network.mu.Lock()
	owner := p.network.owners[to]
	p.network.mu.Unlock()
	out, _ := p.network.fault(p.name, owner, Raft)
	back, _ := p.network.replyFault(owner, p.name, Raft)
	switch {
	case out.Refuse, target == nil && !out.Cut && !back.Cut && !out.HideCrash:
		return nil, fmt.Errorf("dial %s: %w", to, syscall.ECONNREFUSED)
	case target == nil:
		select {
		case <-time.After(timeout):
		case <-p.closed:
		}
		return nil, fmt.Errorf("dial %s: %w", to, errUnreachable)
	}
	return p.connect(target, target.accepted, Raft, timeout)
}

// connect creates a stream to target and sends its far end on accept.
func (p *port) connect(target *port, accept chan<- net.Conn, protocol Protocol, timeout time.Duration) (net.Conn, error) {
	fail := fmt.Errorf("dial %s: %w", target.address, errUnreachable)
	if !p.network.transmit(p.name, target.name, protocol) || !p.network.transmitReply(target.name, p.name, protocol) {
		select {
		case <-time.After(timeout):
		case <-p.closed:
		}
		return nil, fail
	}
	near, far := net.Pipe()
	ours, theirs := p.track(near, target.name, protocol), target.track(far, p.name, protocol)
	if ours == nil || theirs == nil {
		return nil, errors.Join(fail, near.Close(), far.Close())
	}
	theirs.accepted = true
	select {
	case accept <- theirs:
		return ours, nil
	case <-target.closed:
	case <-p.closed:
	case <-time.After(timeout):
	}
	return nil, errors.Join(fail, ours.Close(), theirs.Close())
}

// track registers a stream, so that a crash breaks it.
func (p *port) track(c net.Conn, peer string, protocol Protocol) *stream {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-p.closed:
		return nil
	default:
	}
	s := &stream{Conn: c, port: p, peer: peer, protocol: protocol, closed: make(chan struct{})}
	p.conns[s] = struct{}{}
	return s
}

// stream is one end of a connection.
type stream struct {
	net.Conn
	port     *port
	peer     string
	protocol Protocol
	accepted bool // the peer opened the connection

	stranded atomic.Bool // what is written is lost, see Strand
	closed   chan struct{}
	once     sync.Once
}

// stallTime is how long a stream waits for a cut to heal before it breaks.
const stallTime = 10 * time.Second

// Write waits while its direction is cut, as TCP does. After stallTime the stream breaks.
func (s *stream) Write(b []byte) (int, error) {
	s.port.network.waitUnpaused(s.port.name, s.peer)
	if s.stranded.Load() { // the kernel buffers the bytes but never delivers them
		return len(b), nil
	}
	fault := s.port.network.fault
	if s.accepted {
		fault = s.port.network.replyFault
	}
	for {
		f, changed := fault(s.port.name, s.peer, s.protocol)
		if f.Refuse {
			return 0, errors.Join(syscall.ECONNRESET, s.Close())
		}
		if !f.Cut {
			s.port.network.delay(Fault{Delay: f.Delay}) // no jitter: a stream keeps its order
			return s.Conn.Write(b)
		}
		select {
		case <-changed:
		case <-s.port.closed:
			return 0, net.ErrClosed
		case <-s.closed:
			return 0, net.ErrClosed
		case <-time.After(stallTime):
			return 0, errors.Join(errUnreachable, s.Close())
		}
	}
}

func (s *stream) Close() error {
	s.once.Do(func() { close(s.closed) })
	s.port.mu.Lock()
	delete(s.port.conns, s)
	s.port.mu.Unlock()
	return s.Conn.Close()
}

// stripServerID removes the "id@" prefix from an address.
func stripServerID(address string) string {
	if _, after, ok := strings.Cut(address, "@"); ok {
		return after
	}
	return address
}
