package client_test

import (
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/certificate"
	"github.com/hoistflags/hoist/transport/client"
)

// To rotate a CA, operators replace its file on the clients first, without restarting them.
func TestHTTPClient_ReloadsChangedCAFile(t *testing.T) {
	dir := t.TempDir()
	files, err := certificate.Make(dir, certificate.Subject{Names: []string{"node"}})
	require.NoError(t, err)
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server := &http.Server{Handler: http.NotFoundHandler(), ErrorLog: log.New(io.Discard, "", 0)}
	done := make(chan error, 1)
	go func() { done <- server.ServeTLS(inner, files[0].Cert, files[0].Key) }()
	defer func() {
		require.NoError(t, server.Close())
		<-done
	}()

	other := t.TempDir()
	_, err = certificate.Make(other, certificate.Subject{Names: []string{"other"}})
	require.NoError(t, err)
	trusted := filepath.Join(other, certificate.CACertFile)
	web, err := client.NewHTTPClientWith(client.TLSFiles{CA: trusted})
	require.NoError(t, err)
	defer web.CloseIdleConnections()
	get := func() error {
		response, err := web.Get("https://" + inner.Addr().String())
		if err != nil {
			return err
		}
		return response.Body.Close()
	}
	require.ErrorContains(t, get(), "--ca-file")

	broken := filepath.Join(t.TempDir(), "broken")
	require.NoError(t, os.WriteFile(broken, []byte("nothing"), 0o600))
	require.NoError(t, os.Rename(broken, trusted))
	require.ErrorContains(t, get(), "the previous one is still in use")

	require.NoError(t, os.Rename(filepath.Join(dir, certificate.CACertFile), trusted))
	require.NoError(t, get())
}
