// Package outbound is the shared client configuration for connections to other systems: OIDC issuers, S3, webhooks, metric providers,
// federated sources, trace collectors and import URLs.
//
// These connections trust the system's CAs and, in addition, those of one PEM file. Like the system trust store, that file applies to the
// whole process. Connections to hoist's own servers do not use this package: their --ca-file replaces the system's CAs.
package outbound

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"
)

// connectTimeout ends abandoned connection attempts, which net/http continues after their request was canceled.
const connectTimeout = time.Minute

// TLSConfig returns a new configuration with the CAs that are trusted now, for libraries that do not accept a transport. The caller may
// modify it and its pool. RootCAs is nil without a CA file.
func TLSConfig() *tls.Config {
	pool, _ := trusted.current() // after a failed reload the previous pool applies
	if pool != nil {
		pool = pool.Clone()
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: pool}
}

// Transport is an http.RoundTripper that follows changes of the CA file. It is safe for concurrent use.
type Transport struct {
	base  *http.Transport // never used for requests
	trust *trustStore

	mu     sync.Mutex
	pool   *x509.CertPool  // that active was built with
	active *http.Transport // nil before the first request
}

// NewTransport returns a transport with the pool sizes, dialer, proxy function and GetClientCertificate of base. Without a proxy function
// it uses HTTPS_PROXY, HTTP_PROXY and NO_PROXY.
//
// The transport has no response timeout, so that it cannot undercut a documented one. Every request needs a deadline from its context or
// its client.
func NewTransport(base *http.Transport) *Transport {
	t := base.Clone()
	if t.Proxy == nil {
		t.Proxy = http.ProxyFromEnvironment
	}
	if t.DialContext == nil {
		t.DialContext = Dialer().DialContext
	}
	if t.IdleConnTimeout == 0 {
		t.IdleConnTimeout = time.Minute
	}
	t.ResponseHeaderTimeout, t.TLSHandshakeTimeout = 0, connectTimeout
	// HTTP/2 sends all requests over one connection. Without pings, a half-open connection would fail them for minutes.
	t.ForceAttemptHTTP2, t.TLSNextProto = true, nil
	if t.HTTP2 == nil {
		t.HTTP2 = &http.HTTP2Config{SendPingTimeout: 15 * time.Second, PingTimeout: 15 * time.Second}
	}
	return &Transport{base: t, trust: &trusted}
}

// NewTransportWithCA returns a transport that trusts the system's CAs and those of caFile, in place of the process's CA file. It is for a
// CA that must not be trusted for other connections. An empty caFile selects the process's file.
func NewTransportWithCA(caFile string) (*Transport, error) {
	t := NewTransport(&http.Transport{})
	if caFile == "" {
		return t, nil
	}
	t.trust = &trustStore{path: caFile}
	_, err := t.trust.current()
	return t, err
}

// Dialer returns the default dialer, for callers that add a Control function.
func Dialer() *net.Dialer { return &net.Dialer{Timeout: connectTimeout} }

// RoundTrip implements http.RoundTripper. The error for an unknown CA names the remedy.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	pool, reloadErr := t.trust.current()
	response, err := t.trusting(pool).RoundTrip(r)
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); !unknown {
		return response, err
	}
	if reloadErr != nil {
		return nil, fmt.Errorf("%w; the outbound CA file changed and could not be reloaded: %w", err, reloadErr)
	}
	if t.trust != &trusted {
		return nil, fmt.Errorf("%w; add its CA to %s", err, t.trust.path)
	}
	return nil, fmt.Errorf("%w; add its CA to the file of --outbound-ca-file", err)
}

// trusting returns the transport for pool. It replaces the active transport, because a transport in use must not be modified.
func (t *Transport) trusting(pool *x509.CertPool) *http.Transport {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.active == nil || t.pool != pool {
		if t.active != nil {
			t.active.CloseIdleConnections()
		}
		t.pool, t.active = pool, t.base.Clone()
		t.active.TLSClientConfig, t.active.TLSNextProto = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: pool}, nil
		if base := t.base.TLSClientConfig; base != nil {
			t.active.TLSClientConfig.GetClientCertificate = base.GetClientCertificate
		}
	}
	return t.active
}

// CloseIdleConnections is called by http.Client.CloseIdleConnections.
func (t *Transport) CloseIdleConnections() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.active != nil {
		t.active.CloseIdleConnections()
	}
}
