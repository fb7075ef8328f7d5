package certificate

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"
)

// Files names a server's PEM files. Cert and Key are required. Cert holds the leaf certificate followed by any intermediates.
type Files struct {
	Cert, Key string
	ClientCA  string // CA bundle for mutual TLS; if empty, no client certificate is requested

	RequireTLS13 bool // reject TLS 1.2
}

// Reloader holds the TLS configuration and reloads it when the files change. It is safe for concurrent use.
type Reloader struct {
	logger   *slog.Logger
	failures handshakeFailures

	mu      sync.Mutex
	files   Files
	stamps  FileStamps  // the files' identity at the last load attempt
	current *tls.Config // used for new connections; replaced on reload, never modified
}

// Open loads the files and returns their Reloader.
func Open(files Files, logger *slog.Logger) (*Reloader, error) {
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	k := &Reloader{logger: logger}
	use, err := k.Prepare(files)
	use()
	return k, err
}

// Prepare loads files, whose paths may differ from the current ones. The new configuration takes effect when use is called, which reports
// whether it differs. The caller must not call use after an error.
func (r *Reloader) Prepare(files Files) (use func() (changed bool), err error) {
	seen := files.stat() // stat before reading, so that a file replaced in between is reloaded
	fresh, err := files.read()
	return func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		changed := r.current == nil || !equal(r.current, fresh)
		r.files, r.stamps, r.current = files, seen, fresh
		return changed
	}, err
}

// equal reports whether two configurations have the same certificate, client CAs and minimum version.
func equal(a, b *tls.Config) bool {
	return a.Certificates[0].Leaf.Equal(b.Certificates[0].Leaf) && a.ClientCAs.Equal(b.ClientCAs) && a.MinVersion == b.MinVersion
}

// config returns the configuration for a new connection, reloading changed files first. If they are invalid, it keeps the previous
// configuration and logs the error once.
func (r *Reloader) config(*tls.ClientHelloInfo) (*tls.Config, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	seen := r.files.stat()
	if seen.Same(r.stamps) {
		return r.current, nil
	}
	r.stamps = seen
	fresh, err := r.files.read()
	if err != nil {
		r.logger.Error("cannot reload the certificate; continuing with the current one", "error", err, "valid_until", expiry(r.current))
		return r.current, nil
	}
	r.current = fresh
	r.logger.Info("the certificate was reloaded", "tls_cert_file", r.files.Cert, "valid_until", expiry(fresh))
	return r.current, nil
}

// renewBefore is the remaining validity at which renewal is overdue. For short-lived certificates the threshold is a quarter of their
// lifetime, because renewal tools act when a third is left.
const renewBefore = 30 * 24 * time.Hour

// Expiry returns when the current certificate expires, and whether its renewal is overdue.
func (r *Reloader) Expiry(now time.Time) (end time.Time, due bool) {
	config, _ := r.config(nil) // it never fails
	leaf := config.Certificates[0].Leaf
	return leaf.NotAfter, leaf.NotAfter.Sub(now) < min(renewBefore, leaf.NotAfter.Sub(leaf.NotBefore)/4)
}

// tls12CipherSuites have forward secrecy and authenticated encryption, as TLS 1.3 has and HTTP/2 requires.
var tls12CipherSuites = []uint16{
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
	tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
}

func (f Files) stat() FileStamps { return StatFiles(f.Cert, f.Key, f.ClientCA) }

// read builds a TLS configuration from the files. It fails if the certificate does not match the key, as happens while both are being
// replaced.
func (f Files) read() (*tls.Config, error) {
	pair, err := tls.LoadX509KeyPair(f.Cert, f.Key)
	if err != nil {
		return nil, fmt.Errorf("certificate %s with key %s: %w", f.Cert, f.Key, err)
	}
	config := &tls.Config{
		MinVersion: tls.VersionTLS12, CipherSuites: tls12CipherSuites, Certificates: []tls.Certificate{pair},
		NextProtos: []string{"h2", "http/1.1"}, // gRPC clients require h2 in ALPN
	}
	if f.RequireTLS13 {
		config.MinVersion = tls.VersionTLS13
	}
	if f.ClientCA != "" {
		config.ClientAuth = tls.RequireAndVerifyClientCert
		config.ClientCAs, err = ReadCAs(f.ClientCA)
	}
	return config, err
}

func expiry(c *tls.Config) string { return c.Certificates[0].Leaf.NotAfter.UTC().Format(time.RFC3339) }

// ReadCAs reads a PEM bundle of CA certificates.
func ReadCAs(path string) (*x509.CertPool, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(data) {
		return nil, errors.New(path + " holds no certificate in PEM (-----BEGIN CERTIFICATE-----)")
	}
	return pool, nil
}
