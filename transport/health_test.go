package transport_test

import (
	"errors"
	"fmt"
	"net/http"
	"testing"

	"connectrpc.com/connect"
	"connectrpc.com/grpcreflect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestServer_ReflectionAndHealth(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewGoldenNode(t))
	carrier := &http.Transport{Protocols: new(http.Protocols)}
	carrier.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(carrier.CloseIdleConnections)
	reflection := grpcreflect.NewClient(&http.Client{Transport: carrier}, web.URL).NewStream(t.Context())
	names, err := reflection.ListServices()
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(names), "hoist.v1.FlagService")
	_, err = reflection.Close()
	require.NoError(t, err)
	a := apitest.Post(t, web.URL+"/grpc.health.v1.Health/Check", `{"service":"hoist.v1.SyncService"}`)
	require.Contains(t, a.Body, `"SERVING_STATUS_SERVING"`)

	require.Equal(t, 200, apitest.Do(t, "GET", web.URL+"/healthz", "").Status)
	require.Equal(t, 200, apitest.Do(t, "GET", web.URL+"/readyz", "").Status)
	verbose := apitest.Do(t, "GET", web.URL+"/readyz?current&verbose", "")
	require.Equal(t, 200, verbose.Status)
	require.Equal(t, true, apitest.JSONField(t, verbose.Body, "ready"))
	apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/banner", `{}`)
	metrics := apitest.Do(t, "GET", web.URL+"/metrics", "")
	require.Contains(t, metrics.Body, `hoist_evaluations_total{door="ofrep",environment="dev",reason="STATIC",tenant="default"} 1`)
	lost := apitest.Do(t, "GET", web.URL+"/nowhere", "")
	require.Equal(t, 404, lost.Status)
	require.Equal(t, "application/problem+json", lost.Header.Get("Content-Type"))
	require.Equal(t, "NOT_FOUND", apitest.JSONField(t, lost.Body, "code"))
	wrong := apitest.Do(t, "PUT", web.URL+"/api/v1/config/promotions", "")
	require.Equal(t, 405, wrong.Status, wrong.Body)
	require.Equal(t, "GET, POST", wrong.Header.Get("Allow"))
	require.Equal(t, "METHOD_NOT_ALLOWED", apitest.JSONField(t, wrong.Body, "code"))
}

func TestHealth_ServerWithoutStateIsLiveButNotReady(t *testing.T) {
	web, _ := apitest.StartServer(t, &apitest.Node{Store: fsm.NewStore()})
	require.Equal(t, 200, apitest.Do(t, "GET", web.URL+"/healthz", "").Status)
	require.Equal(t, 503, apitest.Do(t, "GET", web.URL+"/readyz", "").Status)
	a := apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/banner", `{}`)
	require.Equal(t, 503, a.Status)
	require.Equal(t, "GENERAL", apitest.JSONField(t, a.Body, "errorCode"))
	require.Equal(t, "1", a.Header.Get("Retry-After"))
	c := apitest.NewConnectClient(t, web.URL)
	_, err := c.Evaluation.Evaluate(t.Context(), &hoistv1.EvaluateRequest{Key: "x"})
	require.Equal(t, connect.CodeUnavailable, connect.CodeOf(err))
}

// failingNode is a node whose part in the write path fails.
type failingNode struct {
	*apitest.Node
	appendErr, forwardErr error
}

func (n failingNode) AppendError() error  { return n.appendErr }
func (n failingNode) ForwardError() error { return n.forwardErr }

func TestHealth_ReportsFailingWritePath(t *testing.T) {
	for name, c := range map[string]struct {
		node           failingNode
		ready, current int
		detail         string
	}{
		"healthy":        {failingNode{}, 200, 200, "last confirmed as current"},
		"appends fail":   {failingNode{appendErr: errors.New("cannot append")}, 503, 503, "cannot append"},
		"cannot forward": {failingNode{forwardErr: errors.New("dial 10.0.0.1")}, 200, 503, "cannot connect to the leader"},
	} {
		t.Run(name, func(t *testing.T) {
			c.node.Node = apitest.NewGoldenNode(t)
			web, _ := apitest.StartServer(t, c.node.Node, func(cfg *transport.Config) { cfg.Node = c.node })
			require.Equal(t, c.ready, apitest.Do(t, "GET", web.URL+"/readyz", "").Status)
			current := apitest.Do(t, "GET", web.URL+"/readyz?current&verbose", "")
			require.Equal(t, c.current, current.Status)
			require.Contains(t, current.Body, c.detail)
			require.NotContains(t, current.Body, "10.0.0.1", "the probe needs no token")
			require.Equal(t, 200, apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/banner", `{}`).Status)
		})
	}
}
