package bench

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/internal/system/certificate"
	"github.com/hoistflags/hoist/transport/client"
)

// loopback is the name in a benchmark's certificate.
const loopback = "127.0.0.1"

// testCertificate is a certificate for loopback and its CA, in a directory. The zero value means no TLS.
type testCertificate struct{ dir string }

// withCertificate calls run with a temporary certificate, or with the zero value unless secure is set.
func withCertificate(secure bool, run func(testCertificate) error) (err error) {
	if !secure {
		return run(testCertificate{})
	}
	dir, err := os.MkdirTemp("", "hoist-bench-")
	if err != nil {
		return fmt.Errorf("creating the certificate's directory: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if _, err := certificate.Make(dir, certificate.Subject{Names: []string{loopback}}); err != nil {
		return err
	}
	return run(testCertificate{dir})
}

func (c testCertificate) files() certificate.Files {
	return certificate.Files{Cert: filepath.Join(c.dir, loopback+".pem"), Key: filepath.Join(c.dir, loopback+".key")}
}

func (c testCertificate) trust() client.TLSFiles {
	if c.dir == "" {
		return client.TLSFiles{}
	}
	return client.TLSFiles{CA: filepath.Join(c.dir, certificate.CACertFile)}
}

func (c testCertificate) url(addr string) string {
	if c.dir == "" {
		return "http://" + addr
	}
	return "https://" + addr
}

// reloader returns the server's side, or nil without TLS.
func (c testCertificate) reloader() (*certificate.Reloader, error) {
	if c.dir == "" {
		return nil, nil // no TLS
	}
	return certificate.Open(c.files(), slog.New(slog.DiscardHandler))
}

// clientConfig returns the client's side, or nil without TLS.
func (c testCertificate) clientConfig() (*tls.Config, error) {
	config, err := c.trust().Config()
	if config != nil {
		config.ServerName = loopback
	}
	return config, err
}

// configure is an option of processes.Start that enables TLS on a server's API.
func (c testCertificate) configure(s *processes.Server) error {
	if c.dir == "" {
		return nil
	}
	return s.UseTLS(c.files(), c.trust())
}
