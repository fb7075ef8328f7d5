package client_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

func TestOpenServices_TrimsWhitespaceFromToken(t *testing.T) {
	sent := make(chan http.Header, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sent <- r.Header
		w.WriteHeader(http.StatusTeapot)
	}))
	defer server.Close()
	services, err := client.OpenServices(client.ServicesConfig{
		Address: server.URL + "\n", Token: " secret\r\n", Tenant: "shop\n", Environment: "dev\n",
	})
	require.NoError(t, err)
	_, err = services.Flags.List(t.Context(), &hoistv1.ListFlagsRequest{})
	require.Error(t, err)
	header := <-sent
	require.Equal(t, "Bearer secret", header.Get("Authorization"))
	require.Equal(t, "shop dev", header.Get("X-Tenant-ID")+" "+header.Get("X-Hoist-Environment"))
}
