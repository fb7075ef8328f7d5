package outbound

import (
	"bufio"
	"context"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// startTLS returns the URL of an HTTP/2 server, and its self-signed certificate in PEM.
func startTLS(t *testing.T) (url, ca string) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.EnableHTTP2, server.Config.ErrorLog = true, log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	t.Cleanup(func() { require.NoError(t, SetCAFile("")) })
	return server.URL, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
}

func writeCAFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func TestTransport_FollowsTheCAFile(t *testing.T) {
	url, ca := startTLS(t)
	client := &http.Client{Transport: NewTransport(&http.Transport{})}
	get := func() error {
		defer client.CloseIdleConnections()
		response, err := client.Get(url)
		if err == nil {
			require.Equal(t, 2, response.ProtoMajor)
			response.Body.Close()
		}
		return err
	}
	require.ErrorContains(t, get(), "add its CA to the file of --outbound-ca-file")

	// The signature of a root is not verified, but its key is: this is another CA.
	block, _ := pem.Decode([]byte(ca))
	certificate, err := x509.ParseCertificate(block.Bytes)
	require.NoError(t, err)
	certificate.RawSubjectPublicKeyInfo[100] ^= 1
	path := writeCAFile(t, string(pem.EncodeToMemory(block)))
	require.NoError(t, SetCAFile(path))
	require.ErrorContains(t, get(), "unknown authority")

	require.NoError(t, os.WriteFile(path, []byte(ca[:200]), 0o600))
	require.ErrorContains(t, get(), "could not be reloaded")
	require.NoError(t, os.WriteFile(path, []byte(ca), 0o600))
	require.NoError(t, get(), "a replaced file applies to the next request")
	require.NoError(t, os.Remove(path))
	require.NoError(t, get(), "the previous CAs outlive a missing file")
	require.Error(t, SetCAFile(path))
	require.NoError(t, get(), "and a failed SetCAFile")
}

func TestSetCAFile_Formats(t *testing.T) {
	_, ca := startTLS(t)
	want, err := x509.SystemCertPool()
	require.NoError(t, err)
	want.AppendCertsFromPEM([]byte(ca))
	for name, content := range map[string]string{"plain": ca, "BOM and CRLF": "\uFEFF" + strings.ReplaceAll(ca, "\n", "\r\n"),
		"comments": "subject=Example\n" + ca + "# end", "concatenated without a newline": strings.TrimSpace(ca) + ca} {
		require.NoError(t, SetCAFile(writeCAFile(t, content)), name)
		require.True(t, want.Equal(TLSConfig().RootCAs), "%s: the system's CAs and the file's", name)
	}
	errorByContent := map[string]string{
		"": "no PEM certificate", "\x30\x82\x03": "no PEM certificate", ca + ca[:200]: "certificate 2 is truncated",
		"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n" + ca: "certificate 1: x509",
	}
	for content, want := range errorByContent {
		require.ErrorContains(t, CheckCAFile(writeCAFile(t, content)), want)
	}
}

func TestTransport_OnlyTheCallersDeadlineApplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := &http.Client{Timeout: 5 * time.Minute, Transport: NewTransport(&http.Transport{ResponseHeaderTimeout: time.Second,
			DialContext: func(context.Context, string, string) (net.Conn, error) {
				near, far := net.Pipe()
				go func() {
					defer far.Close()
					http.ReadRequest(bufio.NewReader(far))
					time.Sleep(4 * time.Minute)
					io.WriteString(far, "HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")
				}()
				return near, nil
			}})}
		response, err := client.Get("http://localhost")
		require.NoError(t, err)
		defer response.Body.Close()
		require.Equal(t, http.StatusNoContent, response.StatusCode)
	})
}
