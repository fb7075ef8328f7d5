package peer

import (
	"errors"
	"fmt"
	"net"
	"time"
)

// connect connects to another server and does the handshake.
func (p *Port) connect(protocol byte, id, address string, timeout time.Duration) (net.Conn, error) {
	conn, err := p.cfg.Dial(address, timeout)
	if err != nil {
		return nil, err
	}
	fail := func(err error) (net.Conn, error) {
		_ = conn.Close() // the handshake error is the one to report
		return nil, err
	}
	if err := conn.SetDeadline(time.Now().Add(min(timeout, handshakeTimeout))); err != nil {
		return fail(err)
	}
	own := hello{Cluster: p.cfg.Cluster, ClusterID: p.cfg.ClusterID(), From: p.cfg.ServerID, To: id}
	if err := writeHello(conn, []byte{protocol}, own); err != nil {
		return fail(err)
	}
	theirs, err := readHello(conn)
	if err != nil {
		return fail(err)
	}
	if theirs.Rejection != "" {
		if p.checkCluster(theirs) == "" && id != "" && theirs.From != id {
			p.logReplaced(id, theirs.From, address)
		} else {
			p.LogRejection(address, theirs.Rejection)
		}
		return fail(fmt.Errorf("%s rejected the connection: %s", address, theirs.Rejection))
	}
	if reason := p.checkCluster(theirs); reason != "" {
		p.LogRejection(p.describe(theirs.From), reason)
		return fail(errors.New(reason))
	}
	return conn, conn.SetDeadline(time.Time{})
}

// acceptHandshake runs the server side of the handshake, and returns the selected protocol and the ID of the dialer.
func (p *Port) acceptHandshake(conn net.Conn) (protocol byte, from string, err error) {
	if err := conn.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return 0, "", err
	}
	var first [1]byte
	if _, err := conn.Read(first[:]); err != nil {
		return 0, "", err
	}
	if protocol = first[0]; protocol != protocolRaft && protocol != protocolPeer && protocol != protocolReverse {
		return 0, "", fmt.Errorf("unknown protocol %q", protocol)
	}
	theirs, err := readHello(conn)
	if err != nil {
		return 0, "", err
	}
	reason := p.checkCluster(theirs)
	switch {
	case reason != "":
		p.LogRejection(p.describe(theirs.From), reason)
	case theirs.To != "" && theirs.To != p.cfg.ServerID:
		reason = fmt.Sprintf("the address of server %s belongs to server %s now", p.describe(theirs.To), p.describe(p.cfg.ServerID))
		p.logReplaced(theirs.To, p.cfg.ServerID, p.address)
	}
	// A rejected server also gets a response, so that it can log the reason.
	reply := hello{Cluster: p.cfg.Cluster, ClusterID: p.cfg.ClusterID(), From: p.cfg.ServerID, Rejection: reason}
	if err := writeHello(conn, nil, reply); err != nil {
		return 0, "", err
	}
	if reason != "" {
		return 0, "", errors.New(reason)
	}
	p.cfg.Heard(theirs.From)
	return protocol, theirs.From, conn.SetDeadline(time.Time{})
}

// checkCluster returns the reason to reject a peer of another cluster, or "" if it belongs to this one.
func (p *Port) checkCluster(peer hello) string {
	own := p.cfg.ClusterID()
	switch {
	case peer.Cluster != p.cfg.Cluster:
		return fmt.Sprintf("server %s is in a cluster named %q, this one is in %q; check --join and the cluster names",
			peer.From, peer.Cluster, p.cfg.Cluster)
	case own != "" && peer.ClusterID != "" && peer.ClusterID != own:
		return fmt.Sprintf(
			"server %s belongs to cluster %s, this server to cluster %s: clusters cannot be merged; check --join and the addresses",
			peer.From, peer.ClusterID, own)
	}
	return ""
}

// describe returns a server's name and ID, or only the ID if the name is unknown.
func (p *Port) describe(id string) string {
	if p.cfg.Name != nil {
		if name := p.cfg.Name(id); name != "" {
			return name + " (" + id + ")"
		}
	}
	return id
}

// LogRejection logs why a server was rejected, at most once a minute per peer.
func (p *Port) LogRejection(peer, why string) {
	if p.rejectionDue(peer) {
		p.cfg.Log.Error("the connection to another server was rejected", "peer", peer, "reason", why)
	}
}

// logReplaced logs that a connection for one server has reached another, at most once a minute per expected server. That is a normal part
// of replacing a server.
func (p *Port) logReplaced(expected, found, address string) {
	if p.rejectionDue(expected) {
		p.cfg.Log.Warn("a member's address belongs to another server now, as is expected while the member is being replaced",
			"address", address, "member", p.describe(expected), "found", p.describe(found),
			"fix", "if this continues, check the peer_advertise of both servers, or run: hoist cluster remove "+expected)
	}
}

// rejectionDue reports whether no rejection was logged under key in the last minute, and then records one.
func (p *Port) rejectionDue(key string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	due := time.Since(p.rejectedAt[key]) >= time.Minute
	if due {
		p.rejectedAt[key] = time.Now()
	}
	return due
}
