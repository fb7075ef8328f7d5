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
	t := &restricted{
		allowed: allowed,
		proxy:   proxy,
		lookup:  net.DefaultResolver.LookupNetIP,
		proxied: NewTransport(&http.Transport{Proxy: proxy}),
	}
	t.direct = NewTransport(&http.Transport{Proxy: http.ProxyURL(nil), DialContext: t.dial})
	return t
}

// RoundTrip implements http.RoundTripper.
func (rt *restricted) RoundTrip(r *http.Request) (*http.Response, error) {
	through, err := rt.proxy(r)
	if err == nil && through == nil {
		return rt.direct.RoundTrip(r)
	}
	if err == nil {
		err = rt.checkProxied(r.Context(), r.URL.Hostname())
	}
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close() // required of a RoundTripper
		}
		return nil, err
	}
	return rt.proxied.RoundTrip(r)
}

// dial checks each resolved address just before it connects, so a DNS record cannot change between the check and its use.
func (rt *restricted) dial(ctx context.Context, network, hostPort string) (net.Conn, error) {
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
		return rt.allowed.Check(host, at.Addr())
	}
	return dialer.DialContext(ctx, network, hostPort)
}

// checkProxied checks a destination that the proxy will dial. The proxy may choose any of the host's addresses, so all must pass. A name
// that this machine cannot resolve must be on the allowlist.
func (rt *restricted) checkProxied(ctx context.Context, host string) error {
	if address, err := netip.ParseAddr(host); err == nil {
		return rt.allowed.Check(host, address)
	}
	if !hostName.MatchString(normalizeHost(host)) {
		return &BlockedError{Reason: "neither a standard IP address nor an ASCII host name"}
	}
	addresses, err := rt.lookup(ctx, "ip", host)
	if (err != nil || len(addresses) == 0) && !rt.allowed.namesHost(host) {
		return &BlockedError{Reason: "a host name that the server cannot resolve, and so cannot check before it uses the proxy"}
	}
	for _, address := range addresses {
		if err := rt.allowed.Check(host, address); err != nil {
			return err
		}
	}
	return nil
}
