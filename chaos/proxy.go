package chaos

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/internal/system/freeport"
)

// linkTable holds the fault state of every link in a process world. Proxies consult it for each chunk that they forward.
type linkTable struct {
	mu      sync.Mutex
	state   map[[2]string]Line
	changed chan struct{} // closed at every change
}

func newLinkTable() *linkTable {
	return &linkTable{state: map[[2]string]Line{}, changed: make(chan struct{})}
}

func (l *linkTable) set(from, to string, line Line) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state[[2]string{from, to}] = line
	close(l.changed)
	l.changed = make(chan struct{})
}

func (l *linkTable) heal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.state)
	close(l.changed)
	l.changed = make(chan struct{})
}

// of returns the fault that applies to a protocol on a link, and a channel that is closed when it may have changed.
func (l *linkTable) of(from, to string, p clustertest.Protocol) (Line, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	line := l.state[[2]string{from, to}]
	if line.Only != "" && line.Only != p {
		line = Line{}
	}
	return line, l.changed
}

// proxy forwards the connections that node from opens to node to. Each direction of a connection has its own fault state.
type proxy struct {
	lines    *linkTable
	from, to string
	protocol clustertest.Protocol
	target   string         // address of the destination node
	address  string         // where it listens
	packets  net.PacketConn // nil without UDP
	done     chan struct{}  // closed by Close
	wg       sync.WaitGroup

	targetDown atomic.Bool // the target refuses connections; set by mirrorOutage

	mu       sync.Mutex
	listener net.Listener          // nil while it refuses connections; guarded by mu
	conns    map[net.Conn]struct{} // open connections of both sides; guarded by mu
}

// openProxy listens on a free loopback port, for UDP too if packets is set.
func openProxy(l *linkTable, from, to string, protocol clustertest.Protocol, target string, packets bool) (*proxy, error) {
	p := &proxy{lines: l, from: from, to: to, protocol: protocol, target: target, done: make(chan struct{}), conns: map[net.Conn]struct{}{}}
	addresses, err := freeport.Addresses(1) // the proxy must get its port back after it has refused connections
	if err != nil {
		return nil, err
	}
	p.address = addresses[0]
	if err := p.mirrorTarget(); err != nil {
		return nil, err
	}
	if packets {
		p.packets, err = net.ListenPacket("udp", p.address)
		if err != nil {
			return nil, errors.Join(err, p.Close())
		}
		p.wg.Go(p.relay)
	}
	return p, nil
}

// line returns the fault of one direction of this proxy's connections, and a channel that is closed when it may have changed.
func (p *proxy) line(sender, receiver string) (Line, <-chan struct{}) {
	line, changed := p.lines.of(sender, receiver, p.protocol)
	if line.DialOnly && sender != p.from {
		line = Line{}
	}
	return line, changed
}

// mirrorTarget opens or closes the listener, so that the proxy refuses connections whenever the target would.
func (p *proxy) mirrorTarget() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	out, _ := p.lines.of(p.from, p.to, p.protocol)
	back, _ := p.line(p.to, p.from)
	refuse := out.Refuse || p.targetDown.Load() && !out.Cut && !back.Cut && !out.HideCrash
	select {
	case <-p.done:
		return nil
	default:
	}
	if refuse {
		return p.disconnectLocked()
	}
	if p.listener == nil {
		listener, err := net.Listen("tcp", p.address)
		if err != nil {
			return err
		}
		p.listener = listener
		p.wg.Go(func() { p.accept(listener) })
	}
	return nil
}

// mirrorOutage makes the proxy refuse connections until the target accepts them again.
func (p *proxy) mirrorOutage() {
	for p.wait(10 * time.Millisecond) {
		probe, err := net.DialTimeout("tcp", p.target, time.Second)
		if err == nil {
			_ = probe.Close() // nothing was sent
		}
		p.targetDown.Store(err != nil)
		if p.mirrorTarget() == nil && err == nil { // a port that cannot be reopened is tried again
			return
		}
	}
}

// disconnectLocked closes the listener and every connection. p.mu must be held.
func (p *proxy) disconnectLocked() (err error) {
	if p.listener != nil {
		err, p.listener = p.listener.Close(), nil
	}
	for c := range p.conns {
		_ = c.Close() // readers and writers get an error
	}
	return err
}

func (p *proxy) accept(listener net.Listener) {
	for {
		near, err := listener.Accept()
		if err != nil {
			return // closed
		}
		p.wg.Go(func() { p.forward(near) })
	}
}

// forward connects one accepted connection to the target. While the link is cut, a dial succeeds and then stalls, as behind a firewall that
// drops packets.
func (p *proxy) forward(near net.Conn) {
	if !p.trackConn(near) {
		return
	}
	defer p.drop(near)
	if !p.waitUntilConnected(p.from, p.to) {
		return
	}
	far, err := net.DialTimeout("tcp", p.target, 2*time.Second)
	if errors.Is(err, syscall.ECONNREFUSED) && p.targetDown.CompareAndSwap(false, true) {
		p.wg.Go(p.mirrorOutage)
	}
	if err != nil || !p.trackConn(far) {
		return
	}
	defer p.drop(far)
	both := make(chan struct{}, 2)
	go func() { p.pump(far, near, p.from, p.to); both <- struct{}{} }()
	go func() { p.pump(near, far, p.to, p.from); both <- struct{}{} }()
	<-both
	p.drop(near) // when one side closes, close the other
	p.drop(far)
	<-both
}

// waitUntilConnected blocks while the link is cut. It returns false if the proxy is closed first.
func (p *proxy) waitUntilConnected(from, to string) bool {
	for {
		line, changed := p.line(from, to)
		if !line.Cut {
			return true
		}
		select {
		case <-changed:
		case <-p.done:
			return false
		}
	}
}

// chunk is data in flight, with its arrival time.
type chunk struct {
	data []byte
	at   time.Time
}

// pump forwards one direction. The reader assigns arrival times and the writer waits for them, so a delay does not reduce bandwidth.
func (p *proxy) pump(to io.Writer, from io.Reader, sender, receiver string) {
	// A long delay keeps many chunks in flight.
	inFlight := make(chan chunk, 1024)
	go func() {
		defer close(inFlight)
		buffer := make([]byte, 32<<10)
		var carried int64
		for {
			n, err := from.Read(buffer)
			if n > 0 {
				line, _ := p.line(sender, receiver)
				if carried += int64(n); line.CutAfter > 0 && carried > line.CutAfter {
					return
				}
				inFlight <- chunk{append([]byte(nil), buffer[:n]...), time.Now().Add(latency(line))}
			}
			if err != nil {
				return
			}
		}
	}()
	defer func() { // unblock the reader
		for range inFlight {
		}
	}()
	for next := range inFlight {
		if !p.wait(time.Until(next.at)) || !p.waitUntilConnected(sender, receiver) {
			return
		}
		if _, err := to.Write(next.data); err != nil {
			return
		}
	}
}

// retransmission is the delay that a lost packet adds to a TCP stream.
const retransmission = 200 * time.Millisecond

// latency returns a random transit time for one chunk.
func latency(l Line) time.Duration {
	d := l.Delay
	if l.Jitter > 0 {
		d += rand.N(l.Jitter)
	}
	if l.Drop > 0 && rand.Float64() < l.Drop {
		d += retransmission
	}
	return d
}

// wait returns false when the proxy is closed first.
func (p *proxy) wait(d time.Duration) bool {
	if d <= 0 {
		return true
	}
	select {
	case <-time.After(d):
		return true
	case <-p.done:
		return false
	}
}

// relay forwards UDP packets in one direction. The other direction has its own proxy.
func (p *proxy) relay() {
	out, err := net.Dial("udp", p.target)
	if err != nil {
		return
	}
	defer func() { _ = out.Close() }() // closing a packet socket loses nothing
	buffer := make([]byte, 64<<10)
	for {
		n, _, err := p.packets.ReadFrom(buffer)
		if err != nil {
			return // closed
		}
		line, _ := p.lines.of(p.from, p.to, p.protocol)
		if line.Cut || line.Refuse || line.Drop > 0 && rand.Float64() < line.Drop {
			continue
		}
		times := 1
		if line.Duplicate > 0 && rand.Float64() < line.Duplicate {
			times = 2
		}
		data := append([]byte(nil), buffer[:n]...)
		for range times {
			p.wg.Go(func() {
				if p.wait(latency(Line{Delay: line.Delay, Jitter: line.Jitter})) {
					_, _ = out.Write(data) // counts as packet loss
				}
			})
		}
	}
}

// trackConn registers a connection so that Close can close it. It returns false if the proxy is closed.
func (p *proxy) trackConn(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-p.done:
		_ = c.Close() // not yet in use
		return false
	default:
		p.conns[c] = struct{}{}
		return true
	}
}

func (p *proxy) drop(c net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, c)
	_ = c.Close() // closing twice is harmless
}

// Close closes the listeners and every connection.
func (p *proxy) Close() error {
	p.mu.Lock()
	close(p.done)
	err := p.disconnectLocked()
	if p.packets != nil {
		err = errors.Join(err, p.packets.Close())
	}
	p.mu.Unlock()
	p.wg.Wait()
	return err
}
