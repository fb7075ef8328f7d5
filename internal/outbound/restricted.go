package outbound

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"syscall"
)

// restricted is a transport that reaches only public and allowed addresses. It checks every request, including those of redirects.
//
// Direct and proxied requests use separate transports. The proxy is the operator's choice and may be private, but a request must not
// reach the proxy's address as its destination.
type restricted struct {
	allowed         Allowlist
	proxy           func(*http.Request) (*url.URL, error)
	lookup          func(ctx context.Context, network, host string) ([]netip.Addr, error)
	direct, proxied http.RoundTripper
}

// NewRestrictedTransport is NewTransport for URLs that tenants supply. A request to a non-public address that is not on the allowlist
// fails with a *BlockedError, before a connection is opened.
func NewRestrictedTransport(allowed Allowlist) http.RoundTripper {
	return newRestricted(allowed, http.ProxyFromEnvironment)
}

func newRestricted(allowed Allowlist, proxy func(*http.Request) (*url.URL, error)) *restricted {
	t := &restricted{allowed: allowed, proxy: proxy, lookup: net.DefaultResolver.LookupNetIP, proxied: NewTransport(&http.Transport{Proxy: proxy})}
	t.direct = NewTransport(&http.Transport{Proxy: http.ProxyURL(nil), DialContext: t.dial})
	return t
}

// RoundTrip implements http.RoundTripper.
func (t *restricted) RoundTrip(r *http.Request) (*http.Response, error) {
	through, err := t.proxy(r)
	if err == nil && through == nil {
		return t.direct.RoundTrip(r)
	}
	if err == nil {
		err = t.checkProxied(r.Context(), r.URL.Hostname())
	}
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close() // required of a RoundTripper
		}
		return nil, err
	}
	return t.proxied.RoundTrip(r)
}

// dial checks each resolved address just before it connects, so a DNS record cannot change between the check and its use.
func (t *restricted) dial(ctx context.Context, network, hostPort string) (net.Conn, error) {
	host, _, err := net.SplitHostPort(hostPort)
	if err != nil {
		return nil, err
	}
	dialer := Dialer()
	dialer.Control = func(_, resolved string, _ syscall.RawConn) error {
		at, err := netip.ParseAddrPort(resolved)
		if err != nil {
			return err
		}
		return t.allowed.Check(host, at.Addr())
	}
	return dialer.DialContext(ctx, network, hostPort)
}

// checkProxied checks a destination that the proxy will dial. The proxy may choose any of the host's addresses, so all must pass. A name
// that this machine cannot resolve must be on the allowlist.
func (t *restricted) checkProxied(ctx context.Context, host string) error {
	if address, err := netip.ParseAddr(host); err == nil {
		return t.allowed.Check(host, address)
	}
	if !hostName.MatchString(normalizeHost(host)) {
		return &BlockedError{Reason: "neither a standard IP address nor an ASCII host name"}
	}
	addresses, err := t.lookup(ctx, "ip", host)
	if (err != nil || len(addresses) == 0) && !t.allowed.namesHost(host) {
		return &BlockedError{Reason: "a host name that the server cannot resolve, and so cannot check before it uses the proxy"}
	}
	for _, address := range addresses {
		if err := t.allowed.Check(host, address); err != nil {
			return err
		}
	}
	return nil
}
