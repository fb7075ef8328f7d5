package certificate_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/certificate"
)

// createCertificate generates a certificate for names in dir, creating a CA if dir has none.
func createCertificate(t *testing.T, dir string, names ...string) certificate.Files {
	t.Helper()
	files, err := certificate.Make(dir, certificate.Subject{Names: names})
	require.NoError(t, err)
	return files[0]
}

// replaceCertificateFiles moves a new certificate and key over the old ones, as a renewal tool does.
func replaceCertificateFiles(t *testing.T, old, fresh certificate.Files) {
	t.Helper()
	require.NoError(t, os.Rename(fresh.Key, old.Key))
	require.NoError(t, os.Rename(fresh.Cert, old.Cert))
}

// servedCertificateName returns the name on the certificate that the server presents to a new connection.
func servedCertificateName(t *testing.T, address, ca string) string {
	t.Helper()
	pool, err := certificate.ReadCAs(ca)
	require.NoError(t, err)
	c, err := tls.Dial("tcp", address, &tls.Config{RootCAs: pool})
	require.NoError(t, err)
	defer func() { require.NoError(t, c.Close()) }()
	require.Equal(t, uint16(tls.VersionTLS13), c.ConnectionState().Version)
	return c.ConnectionState().PeerCertificates[0].Subject.CommonName
}

func startTLSServer(t *testing.T, files certificate.Files) (k *certificate.Reloader, address string, log *bytes.Buffer) {
	t.Helper()
	log = &bytes.Buffer{}
	k, err := certificate.Open(files, slog.New(slog.NewTextHandler(log, nil)))
	require.NoError(t, err)
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server := &http.Server{Handler: http.NotFoundHandler()}
	done := make(chan error)
	go func() { done <- server.Serve(k.Listen(inner)) }()
	t.Cleanup(func() {
		require.NoError(t, server.Close())
		require.ErrorIs(t, <-done, http.ErrServerClosed)
	})
	return k, inner.Addr().String(), log
}

func TestReloader_ServesRenewedCertificate(t *testing.T) {
	dir := t.TempDir()
	ca := filepath.Join(dir, certificate.CACertFile)
	files := createCertificate(t, dir, "first")
	k, address, log := startTLSServer(t, files)
	require.Equal(t, "first", servedCertificateName(t, address, ca))

	replaceCertificateFiles(t, files, createCertificate(t, dir, "second"))
	require.Equal(t, "second", servedCertificateName(t, address, ca))

	require.NoError(t, os.Rename(createCertificate(t, dir, "third").Cert, files.Cert)) // without its key
	require.Equal(t, "second", servedCertificateName(t, address, ca))
	require.Contains(t, log.String(), "continuing with the current one")
	message := log.Len()
	require.Equal(t, "second", servedCertificateName(t, address, ca))
	require.Equal(t, message, log.Len(), "the same bad files are told of once")
	_, err := k.Prepare(files)
	require.ErrorContains(t, err, files.Cert, "and to any client that requests them")

	require.NoError(t, os.Remove(files.Key))
	require.Equal(t, "second", servedCertificateName(t, address, ca))
	replaceCertificateFiles(t, files, createCertificate(t, dir, "fourth"))
	require.Equal(t, "fourth", servedCertificateName(t, address, ca))
}

// Handshakes take turns, so neither a client that stops in the middle of its own nor one that is rejected may keep its turn.
func TestListener_UnfinishedHandshakesDelayNoOther(t *testing.T) {
	dir := t.TempDir()
	_, address, _ := startTLSServer(t, createCertificate(t, dir, "127.0.0.1"))
	ca := filepath.Join(dir, certificate.CACertFile)
	pool, err := certificate.ReadCAs(ca)
	require.NoError(t, err)
	dialer := &net.Dialer{Timeout: time.Minute}
	for range runtime.GOMAXPROCS(0) {
		_, err := tls.DialWithDialer(dialer, "tcp", address, &tls.Config{MinVersion: tls.VersionTLS11, MaxVersion: tls.VersionTLS11})
		require.ErrorContains(t, err, "protocol version")
	}
	stalled := 0
	config := &tls.Config{RootCAs: pool}
	config.VerifyConnection = func(tls.ConnectionState) error { // opens the next connection in the middle of this handshake
		if stalled++; stalled > runtime.GOMAXPROCS(0) {
			return nil
		}
		next, err := tls.DialWithDialer(dialer, "tcp", address, config)
		if err != nil {
			return err
		}
		return next.Close()
	}
	first, err := tls.DialWithDialer(dialer, "tcp", address, config)
	require.NoError(t, err)
	require.NoError(t, first.Close())
}

func TestListener_ExplainsTLSToPlaintextClients(t *testing.T) {
	_, address, _ := startTLSServer(t, createCertificate(t, t.TempDir(), "node"))
	for range 50 { // unread request data must not cause a reset that discards the response
		response, err := http.Post("http://"+address+"/", "text/plain", strings.NewReader(strings.Repeat("x", 8<<10)))
		require.NoError(t, err)
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, http.StatusBadRequest, response.StatusCode)
		require.Contains(t, string(body), "https://")
	}
}

func TestListener_ReportsRejectedHandshakes(t *testing.T) {
	dir := t.TempDir()
	files := createCertificate(t, dir, "node")
	files.ClientCA, files.RequireTLS13 = filepath.Join(dir, certificate.CACertFile), true
	pool, err := certificate.ReadCAs(files.ClientCA)
	require.NoError(t, err)
	var log bytes.Buffer
	k, err := certificate.Open(files, slog.New(slog.NewTextHandler(&log, nil)))
	require.NoError(t, err)
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	listener := k.Listen(inner)
	defer listener.Close()
	// connect returns the server's error.
	connect := func(wrap func(net.Conn) net.Conn) error {
		raw, err := net.Dial("tcp", inner.Addr().String())
		require.NoError(t, err)
		defer raw.Close()
		go wrap(raw).Write([]byte("not TLS"))
		c, err := listener.Accept()
		require.NoError(t, err)
		defer c.Close()
		c.Read(make([]byte, 1))
		_, err = c.Read(make([]byte, 1)) // a second error is not counted
		return err
	}
	client := func(config *tls.Config) func(net.Conn) net.Conn {
		return func(c net.Conn) net.Conn { return tls.Client(c, config) }
	}
	tls12 := client(&tls.Config{RootCAs: pool, ServerName: "node", MaxVersion: tls.VersionTLS12})
	require.Error(t, connect(tls12))
	require.Error(t, connect(tls12))
	require.Error(t, connect(client(&tls.Config{RootCAs: pool, ServerName: "node"})))
	require.Error(t, connect(client(&tls.Config{RootCAs: x509.NewCertPool(), ServerName: "node"})))
	require.Error(t, connect(func(c net.Conn) net.Conn { return c }))
	require.Error(t, connect(func(c net.Conn) net.Conn { c.Close(); return c }))
	require.Equal(t, map[string]uint64{"version": 2, "client_certificate": 1, "server_certificate": 1, "plaintext": 1, "other": 0},
		k.HandshakeFailures())
	require.Equal(t, 1, strings.Count(log.String(), "set tls_min_version to 1.2"))

	files.ClientCA, files.RequireTLS13 = "", false
	use, err := k.Prepare(files)
	require.NoError(t, err)
	require.True(t, use())
	require.NoError(t, connect(tls12))
	require.Error(t, connect(client(&tls.Config{RootCAs: pool, ServerName: "node", MaxVersion: tls.VersionTLS12,
		CipherSuites: []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA}})))
}

func TestMake_RestrictsPermissionsAndNeverOverwrites(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "certificates")
	files := createCertificate(t, dir, "10.0.0.1", "node-1.example.com")
	for path, mode := range map[string]fs.FileMode{dir: 0o700, files.Key: 0o600, filepath.Join(dir, certificate.CAKeyFile): 0o600} {
		info, err := os.Stat(path)
		require.NoError(t, err)
		require.Equal(t, mode, info.Mode().Perm(), path)
	}
	leaf, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	require.NoError(t, err)
	for _, name := range []string{"10.0.0.1", "node-1.example.com", "localhost", "127.0.0.1", "::1"} {
		require.NoError(t, leaf.Leaf.VerifyHostname(name))
	}

	before, err := os.ReadFile(files.Key)
	require.NoError(t, err)
	_, err = certificate.Make(dir, certificate.Subject{Names: []string{"10.0.0.2"}}, certificate.Subject{Names: []string{"10.0.0.1"}})
	require.ErrorIs(t, err, fs.ErrExist)
	require.NoFileExists(t, filepath.Join(dir, "10.0.0.2.pem"), "all or none")
	after, err := os.ReadFile(files.Key)
	require.NoError(t, err)
	require.Equal(t, before, after)
	for _, name := range []string{"", "..", "../x", "a/b", "ca", ".hidden"} {
		_, err = certificate.Make(dir, certificate.Subject{Names: []string{name}})
		require.Error(t, err, name)
	}
	require.NoError(t, os.Remove(filepath.Join(dir, certificate.CAKeyFile)))
	_, err = certificate.Make(dir, certificate.Subject{Names: []string{"10.0.0.2"}})
	require.ErrorIs(t, err, fs.ErrNotExist, "an authority without its key is not replaced")
}

func TestExpiry_ReportsOverdueRenewal(t *testing.T) {
	k, _, _ := startTLSServer(t, createCertificate(t, t.TempDir(), "node"))
	end, due := k.Expiry(time.Now())
	require.False(t, due)
	_, due = k.Expiry(end.Add(-29 * 24 * time.Hour))
	require.True(t, due)
	_, due = k.Expiry(end.Add(-31 * 24 * time.Hour))
	require.False(t, due)
}

func TestPrepare_TakesEffectOnlyOnUse(t *testing.T) {
	dir := t.TempDir()
	ca := filepath.Join(dir, certificate.CACertFile)
	k, address, _ := startTLSServer(t, createCertificate(t, dir, "first"))
	elsewhere := createCertificate(t, dir, "second")
	use, err := k.Prepare(elsewhere)
	require.NoError(t, err)
	require.Equal(t, "first", servedCertificateName(t, address, ca))
	require.True(t, use())
	require.Equal(t, "second", servedCertificateName(t, address, ca))
	use, err = k.Prepare(elsewhere)
	require.NoError(t, err)
	require.False(t, use(), "nothing is new")
}
