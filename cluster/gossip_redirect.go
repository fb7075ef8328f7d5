package cluster

import (
	"net"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/hoistflags/hoist/cluster/peer"
)

// redirectTransport is a memberlist transport that rewrites destination addresses according to Config.DialVia.
type redirectTransport struct {
	*memberlist.NetTransport
	via peer.Redirects
}

// newRedirectTransport opens the gossip port, as memberlist does when no transport is configured.
func newRedirectTransport(c *memberlist.Config, v peer.Redirects) (*redirectTransport, error) {
	inner, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{
		BindAddrs: []string{c.BindAddr}, BindPort: c.BindPort, Logger: c.Logger})
	if err != nil {
		return nil, err
	}
	if c.BindPort == 0 {
		c.BindPort = inner.GetAutoBindPort()
		c.AdvertisePort = c.BindPort
	}
	return &redirectTransport{inner, v}, nil
}

// WriteTo implements memberlist.Transport.
func (t *redirectTransport) WriteTo(b []byte, addr string) (time.Time, error) {
	return t.NetTransport.WriteTo(b, t.via.Of(addr))
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (t *redirectTransport) WriteToAddress(b []byte, addr memberlist.Address) (time.Time, error) {
	addr.Addr = t.via.Of(addr.Addr)
	return t.NetTransport.WriteToAddress(b, addr)
}

// DialTimeout implements memberlist.Transport.
func (t *redirectTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return t.NetTransport.DialTimeout(t.via.Of(addr), timeout)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t *redirectTransport) DialAddressTimeout(addr memberlist.Address, timeout time.Duration) (net.Conn, error) {
	addr.Addr = t.via.Of(addr.Addr)
	return t.NetTransport.DialAddressTimeout(addr, timeout)
}
