package outbound

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"sync"
)

// trusted holds the CAs of this process.
var trusted trustStore

// trustStore is the system's CAs plus those of a file. It reloads the file when its content changes.
type trustStore struct {
	mu      sync.Mutex
	path    string         // empty: only the system's CAs
	content []byte         // that pool was built from
	pool    *x509.CertPool // immutable; nil without a path
}

// SetCAFile adds the CAs of a PEM file to the system's for all outbound connections, including those of existing transports. An empty
// path removes them. After an error the previous CAs still apply.
func SetCAFile(path string) error {
	next := &trustStore{path: path}
	if _, err := next.current(); err != nil {
		return err
	}
	trusted.mu.Lock()
	defer trusted.mu.Unlock()
	trusted.path, trusted.content, trusted.pool = next.path, next.content, next.pool
	return nil
}

// CheckCAFile returns the error that SetCAFile would return, and changes nothing.
func CheckCAFile(path string) error {
	_, err := (&trustStore{path: path}).current()
	return err
}

// current returns the pool for the next request. If the file has become unusable, it returns the previous pool and the reason.
func (s *trustStore) current() (*x509.CertPool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.path == "" {
		return nil, nil
	}
	content, err := os.ReadFile(s.path)
	if err != nil || s.pool != nil && bytes.Equal(content, s.content) {
		return s.pool, err
	}
	pool, err := parseCAs(content)
	if err != nil {
		return s.pool, fmt.Errorf("%s: %w", s.path, err)
	}
	s.content, s.pool = content, pool
	return pool, nil
}

// parseCAs returns the system's pool plus the certificates in content. Unlike AppendCertsFromPEM it rejects a damaged certificate.
func parseCAs(content []byte) (*x509.CertPool, error) {
	pool, err := x509.SystemCertPool()
	if err != nil {
		return nil, fmt.Errorf("load the system's CAs: %w", err)
	}
	const header = "-----BEGIN CERTIFICATE-----"
	// Splitting first also handles a byte order mark, and files that were concatenated without a final newline.
	parts := bytes.Split(content, []byte(header))[1:]
	if len(parts) == 0 {
		return nil, fmt.Errorf("no PEM certificate found: expected %s", header)
	}
	for i, part := range parts {
		block, _ := pem.Decode(append([]byte(header), part...))
		if block == nil {
			return nil, fmt.Errorf("certificate %d is truncated or not valid PEM", i+1)
		}
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("certificate %d: %w", i+1, err)
		}
		pool.AddCert(certificate)
	}
	return pool, nil
}
