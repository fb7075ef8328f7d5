package client

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"sync"

	"github.com/hoistflags/hoist/internal/system/certificate"
	"github.com/hoistflags/hoist/transport/internal/upstream"
)

// TLSFiles names the PEM files for https:// addresses. The zero value uses the system's root CAs.
type TLSFiles struct {
	CA        string // CA bundle for verifying the server; replaces the system's root CAs
	Cert, Key string // client certificate and key for mutual TLS; reloaded for each connection
}

// Config loads the files and returns the TLS configuration, or nil if no file is set.
func (f TLSFiles) Config() (*tls.Config, error) {
	if f == (TLSFiles{}) {
		return nil, nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12} // a proxy in front of the server may not support TLS 1.3
	if f.CA != "" {
		pool, err := certificate.ReadCAs(f.CA)
		if err != nil {
			return nil, fmt.Errorf("cannot read the CA file: %w", err)
		}
		config.RootCAs = pool
	}
	if f.Cert == "" && f.Key == "" {
		return config, nil
	}
	load := func() (*tls.Certificate, error) {
		pair, err := tls.LoadX509KeyPair(f.Cert, f.Key)
		if err != nil {
			return nil, fmt.Errorf("load client certificate %q with key %q: %w", f.Cert, f.Key, err)
		}
		return &pair, nil
	}
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return load() }
	// Load once now, so that a wrong path fails at startup rather than at the first connection.
	_, err := load()
	return config, err
}

// NewHTTPClientWith is like NewHTTPClient but uses the given TLS files. It adds a remedy to errors about untrusted certificates, and
// reloads the CA file for the next request when it changes. Subscriptions and their reports use HTTP/1.1, which costs the server less,
// unless a proxy requires HTTP/2.
func NewHTTPClientWith(files TLSFiles) (*http.Client, error) {
	c := NewHTTPClient()
	t := &reloadingTransport{files: files, stamps: certificate.StatFiles(files.CA)}
	var err error
	t.transport, err = files.transport()
	c.Transport = t
	return c, err
}

// transport returns a transport configured from the current content of the files.
func (f TLSFiles) transport() (*upstream.Transport, error) {
	config, err := f.Config()
	http1, _ := NewHTTPClient().Transport.(*http.Transport)
	http1.TLSClientConfig, http1.Protocols = config.Clone(), upstream.HTTP1Only()
	negotiated, _ := NewHTTPClient().Transport.(*http.Transport)
	negotiated.TLSClientConfig, negotiated.ForceAttemptHTTP2 = config, true // a custom TLS configuration would otherwise disable HTTP/2
	return &upstream.Transport{HTTP1: http1, Negotiated: negotiated}, err
}

// reloadingTransport is an http.RoundTripper that reloads the CA file when it changes.
type reloadingTransport struct {
	files TLSFiles

	mu        sync.Mutex
	stamps    certificate.FileStamps // the CA file's identity at the last load attempt
	transport *upstream.Transport    // replaced on reload, because a transport in use must not be modified
	reloadErr error                  // error of the last reload
}

// current returns the transport for the next request, and the last reload error. Open streams keep their original transport.
func (t *reloadingTransport) current() (*upstream.Transport, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if seen := certificate.StatFiles(t.files.CA); !seen.Same(t.stamps) {
		t.stamps = seen
		fresh, err := t.files.transport()
		t.reloadErr = err
		if err == nil {
			t.transport.CloseIdleConnections()
			t.transport = fresh
		}
	}
	return t.transport, t.reloadErr
}

// CloseIdleConnections is called by http.Client.CloseIdleConnections.
func (t *reloadingTransport) CloseIdleConnections() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.transport.CloseIdleConnections()
}

// RoundTrip implements http.RoundTripper.
func (t *reloadingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	now, broken := t.current()
	response, err := now.RoundTrip(r)
	if Untrusted(err) && broken != nil {
		err = fmt.Errorf("%w: the changed CA file could not be loaded, so the previous one is still in use: %w", err, broken)
	} else if Untrusted(err) {
		err = fmt.Errorf("%w: specify its CA file with TLS.CA in Go or --ca-file", err)
	}
	return response, err
}

// Untrusted reports whether a call failed because the server's certificate is signed by an unknown CA.
func Untrusted(err error) bool {
	var unknown x509.UnknownAuthorityError
	return errors.As(err, &unknown)
}
