package server

import (
	"log/slog"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/internal/system/certificate"
)

// The values of tls_min_version.
const (
	tls12 = "1.2"
	tls13 = "1.3"
)

func (s *settings) certificateFiles() certificate.Files {
	return certificate.Files{Cert: s.TLSCertFile, Key: s.TLSKeyFile, ClientCA: s.TLSClientCAFile, RequireTLS13: s.TLSMinVersion == tls13}
}

// checkTLS rejects a certificate without a key, a key without a certificate, an unknown version, and a client CA without a
// certificate.
func checkTLS(f certificate.Files, minVersion string) error {
	switch {
	case minVersion != tls12 && minVersion != tls13:
		return failure.New("--tls-min-version 1.2", "invalid tls_min_version %q: expected 1.2 or 1.3", minVersion)
	case f.Cert != "" && f.Key == "":
		return failure.New("--tls-key-file with the key of "+f.Cert, "tls_cert_file requires tls_key_file")
	case f.Cert == "" && f.Key != "":
		return failure.New("--tls-cert-file with the certificate that belongs to "+f.Key, "tls_key_file requires tls_cert_file")
	case f.Cert == "" && f.ClientCA != "":
		return failure.New("--tls-cert-file and --tls-key-file too",
			"tls_client_ca_file requires tls_cert_file: client certificates need TLS")
	}
	return nil
}

// openCertificate loads the API certificate. It returns nil if TLS is not configured.
func openCertificate(f certificate.Files, logger *slog.Logger) (*certificate.Reloader, error) {
	if f.Cert == "" {
		return nil, nil
	}
	reloader, err := certificate.Open(f, logger)
	if err != nil {
		return nil, failure.New("a matching certificate and key in PEM files that this user can read", "tls_cert_file: %v", err)
	}
	return reloader, nil
}

const behindProxyHelp = "allow a non-loopback address without TLS, because a reverse proxy or a service mesh terminates TLS"

// checkEncrypted rejects an API to which other machines would send tokens unencrypted. The server cannot detect a proxy that terminates
// TLS, so it relies on behind_proxy.
func checkEncrypted(address string, f certificate.Files, behindProxy bool) error {
	if f.Cert != "" || behindProxy || remote.Loopback(address) {
		return nil
	}
	return failure.New("hoist certificate create HOST --dir . and then --tls-cert-file and --tls-key-file, or --behind-proxy if a "+
		"proxy terminates TLS", "http %s can be reached from other machines without TLS, which would expose tokens", address)
}
