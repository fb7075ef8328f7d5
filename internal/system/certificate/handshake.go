package certificate

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"
)

// The reasons for which a handshake fails.
const (
	reasonVersion           = "version"
	reasonPlaintext         = "plaintext"
	reasonClientCertificate = "client_certificate"
	reasonServerCertificate = "server_certificate"
	reasonOther             = "other"
)

// remedies has a hint for the log for every reason.
var remedies = map[string]string{
	reasonVersion:           "upgrade the client, or set tls_min_version to 1.2 if it is 1.3",
	reasonPlaintext:         "give the client an https:// address",
	reasonClientCertificate: "give the client a certificate from a CA in tls_client_ca_file",
	reasonServerCertificate: "give the client the CA, or use a certificate from a public CA that lists the server's name",
	reasonOther:             "check that the client trusts the certificate, and supports ECDHE with AES-GCM or ChaCha20",
}

// warnEvery limits the warnings for one reason, because anyone who can connect can fail a handshake.
const warnEvery = time.Minute

// handshakeFailures counts and logs failed handshakes. The zero value is ready to use.
type handshakeFailures struct {
	mu       sync.Mutex
	counts   map[string]uint64
	warnedAt map[string]time.Time
}

// HandshakeFailures returns the number of rejected handshakes by reason. Every reason is present. Connections that were only closed or
// left idle, as by a TCP health check, are not counted.
func (r *Reloader) HandshakeFailures() map[string]uint64 {
	r.failures.mu.Lock()
	defer r.failures.mu.Unlock()
	counts := make(map[string]uint64, len(remedies))
	for reason := range remedies {
		counts[reason] = r.failures.counts[reason]
	}
	return counts
}

func (f *handshakeFailures) record(logger *slog.Logger, client net.Addr, err error) {
	reason := failureReason(err)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.counts == nil {
		f.counts, f.warnedAt = map[string]uint64{}, map[string]time.Time{}
	}
	if reason != "" {
		f.counts[reason]++
	}
	if reason == "" || time.Since(f.warnedAt[reason]) < warnEvery {
		logger.Debug("the TLS handshake failed", "client", client.String(), "error", err)
		return
	}
	f.warnedAt[reason] = time.Now()
	logger.Warn("a TLS handshake was rejected: "+remedies[reason], "reason", reason,
		"client", client.String(), "error", err, "total", f.counts[reason])
}

// failureReason classifies a handshake error. It returns "" if the connection broke or timed out. Package tls has no types for most errors.
func failureReason(err error) string {
	var network *net.OpError
	isNetwork := errors.As(err, &network)
	switch text := err.Error(); {
	case errors.As(err, new(tls.RecordHeaderError)) && strings.Contains(text, "does not look like a TLS handshake"):
		return reasonPlaintext
	case strings.Contains(text, "unsupported versions"):
		return reasonVersion
	case isNetwork && network.Op == "remote error" && strings.Contains(text, "certificate"):
		return reasonServerCertificate
	case isNetwork && network.Op != "remote error" && network.Op != "local error", errors.Is(err, io.ErrUnexpectedEOF):
		return ""
	case strings.Contains(text, "certificate"):
		return reasonClientCertificate
	}
	return reasonOther
}
