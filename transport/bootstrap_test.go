package transport_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/bootstrap"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func startWithBootstrapSecret(t *testing.T, n *apitest.Node) (*httptest.Server, *bootstrap.Secret) {
	secret, err := bootstrap.New(t.TempDir(), slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth, func(cfg *transport.Config) { cfg.Bootstrap = secret })
	return web, secret
}

func TestBootstrap_NeedsTheCurrentSecretEvenOnLoopback(t *testing.T) {
	n := apitest.NewNode(t)
	web, secret := startWithBootstrapSecret(t, n)
	url := web.URL + "/hoist.v1.TokenService/Bootstrap"
	reject := func(body, message string) {
		t.Helper()
		before := n.Store.State().Index()
		require.Contains(t, apitest.Post(t, url, body).Body, message)
		require.Equal(t, before, n.Store.State().Index(), "a rejected call writes nothing")
	}
	path, err := secret.Publish()
	require.NoError(t, err)
	read := func() string {
		text, err := bootstrap.Read(path)
		require.NoError(t, err)
		return text
	}
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode())
	_, err = bootstrap.Read(os.Args[0])
	require.ErrorContains(t, err, "expected a file named")

	const denied = "lacks the current secret"
	reject(`{}`, denied)
	reject(`{"secret":"guess"}`, denied)
	reject(`{"recover":true}`, denied)
	used := read()
	first := apitest.Post(t, url, `{"secret":"`+used+`"}`)
	require.Equal(t, http.StatusOK, first.Status, first.Body)

	reject(`{}`, "the first token was made already")
	reject(`{"recover":true}`, denied)
	reject(`{"recover":true,"secret":"`+used+`"}`, denied)
	second := apitest.Post(t, url, `{"recover":true,"secret":"`+read()+`"}`)
	require.Contains(t, second.Body, "hst_adm_")
}
