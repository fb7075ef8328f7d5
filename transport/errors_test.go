package transport_test

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/internal/apitest"
	"github.com/hoistflags/hoist/transport/source"
)

// panickingNode panics on every read and write.
type panickingNode struct{ source.Node }

func (panickingNode) ReadIndex(context.Context) (uint64, error) { panic("a fault of ours") }

func (panickingNode) Propose(context.Context, *fsm.Proposal) (fsm.Receipt, error) {
	panic("a fault of ours")
}

func TestServer_RecoversAndLogsPanic(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, apitest.PayFlagJSON)
	var log strings.Builder
	web, _ := apitest.StartServer(t, n, func(c *transport.Config) {
		c.Node, c.Logger = panickingNode{n}, slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError}))
	})
	for _, call := range [][2]string{{"/api/v1/config/feature-flags/pay/kill", ""}, {"/hoist.v1.FlagService/Kill", `{"key":"pay"}`}} {
		log.Reset()
		a := apitest.Do(t, http.MethodPost, web.URL+call[0], call[1], "Content-Type", "application/json")
		require.Equal(t, http.StatusInternalServerError, a.Status, a.Body)
		require.NotContains(t, a.Body, "a fault of ours", "what went wrong is for the log")
		require.Contains(t, log.String(), "a fault of ours")
		require.Contains(t, log.String(), "errors_test.go", "where it came from")
	}
}

func TestServer_NamesOpenAPIDocumentForUnknownPath(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t), func(*transport.Config) {})
	a := apitest.Do(t, http.MethodGet, web.URL+"/api/v1/flags/pay", "")
	require.Equal(t, http.StatusNotFound, a.Status, a.Body)
	require.Contains(t, a.Body, "/api/v1/openapi.json")
}
