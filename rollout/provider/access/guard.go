package access

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"syscall"

	"github.com/hoistflags/hoist/internal/system/outbound"
)

// maxIdleConnections is the size of the connection pool per host.
const maxIdleConnections = 16

// guardedTransport returns a transport that rejects cloud metadata endpoints when they are dialed, and before a proxy dials them.
// certificate may be nil.
func guardedTransport(certificate func(*tls.CertificateRequestInfo) (*tls.Certificate, error)) http.RoundTripper {
	dialer := outbound.Dialer()
	dialer.Control = dialControl
	return outbound.NewTransport(&http.Transport{MaxIdleConnsPerHost: maxIdleConnections, DialContext: dialer.DialContext,
		Proxy:           guardProxy(http.ProxyFromEnvironment, net.DefaultResolver.LookupNetIP),
		TLSClientConfig: &tls.Config{GetClientCertificate: certificate}})
}

// dialControl is the check of guarded transports. Tests replace it, so that a mock on loopback can take the place of a metadata endpoint.
var dialControl = rejectMetadataDial

// checkAddress rejects cloud metadata endpoints, which hand out the machine's credentials.
func checkAddress(to netip.Addr) error {
	if to = to.Unmap().WithZone(""); outbound.MayServeMetadata(to) {
		return fmt.Errorf("%s is a link-local or cloud metadata address; see docs/guides/metric-sources.md", to)
	}
	return nil
}

// checkHost rejects a host that is written as a metadata address. Host names are checked when they are dialed.
func checkHost(host string) error {
	if at, err := netip.ParseAddr(host); err == nil {
		return checkAddress(at)
	}
	return nil
}

// rejectMetadataDial is a net.Dialer.Control function. It checks the address after DNS resolution.
func rejectMetadataDial(_, address string, _ syscall.RawConn) error {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	return checkAddress(at.Addr())
}

// proxyFunc returns the HTTP proxy for a request, or nil for a direct connection.
type proxyFunc = func(*http.Request) (*url.URL, error)

// guardProxy checks the destination of proxied requests, which the dialer never sees. A host name that only the proxy can resolve is
// allowed.
func guardProxy(proxy proxyFunc, lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)) proxyFunc {
	return func(r *http.Request) (*url.URL, error) {
		through, err := proxy(r)
		if err != nil || through == nil {
			return nil, err
		}
		host := strings.ToLower(strings.TrimSuffix(r.URL.Hostname(), "."))
		if at, err := netip.ParseAddr(host); err == nil {
			return through, checkAddress(at)
		}
		if last := host[strings.LastIndex(host, ".")+1:]; host == "metadata.google.internal" ||
			last != "" && last[0] >= '0' && last[0] <= '9' {
			return nil, fmt.Errorf("%s may be a cloud metadata address; see docs/guides/metric-sources.md", host)
		}
		addresses, err := lookup(r.Context(), "ip", host)
		if err != nil {
			return through, nil //nolint:nilerr // as above
		}
		for _, at := range addresses {
			if err := checkAddress(at); err != nil {
				return nil, err
			}
		}
		return through, nil
	}
}
