package transport_test

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestServer_HoldsOrRejectsReadsWhileCatchingUp(t *testing.T) {
	evaluation := `{"context":{"targetingKey":"u"}}`
	waits := []struct{ name, method, path, body string }{
		{"a flag", http.MethodPost, "/ofrep/v1/evaluate/flags/banner", evaluation},
		{"all flags", http.MethodPost, "/ofrep/v1/evaluate/flags", evaluation},
		{"a flag by Connect", http.MethodPost, hoistv1connect.EvaluationServiceEvaluateProcedure, `{"environment":"dev","key":"banner"}`},
		{"definitions", http.MethodPost, hoistv1connect.FlagServiceListProcedure, `{"environment":"dev"}`},
		{"definitions by REST", http.MethodGet, "/api/v1/config/feature-flags?environment=dev", ""},
	}
	goesOn := []struct {
		name, method, path, body string
		status                   int
	}{
		{"alive", http.MethodGet, "/healthz", "", 200},
		{"ready", http.MethodGet, "/readyz", "", 503},
		{"current", http.MethodGet, "/readyz?current", "", 503},
		{"metrics", http.MethodGet, "/metrics", "", 200},
		{"a write", http.MethodPost, hoistv1connect.FlagServiceKillProcedure, `{"environment":"dev","key":"banner"}`, 200},
	}
	for name, end := range map[string]error{"in time": nil, "too late": errors.New("not yet")} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &apitest.CatchingUpNode{Node: apitest.NewGoldenNode(t), Ended: make(chan error)}
				n.Lagging.Store(true)
				server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n, NoAuth: true})
				require.NoError(t, err)
				listener := apitest.NewPipeListener()
				served := make(chan error, 1)
				go func() { served <- server.Serve(listener) }()
				carrier := &http.Transport{DialContext: listener.Dial}
				web := &http.Client{Transport: carrier}

				var held []<-chan asyncResponse
				for _, w := range waits {
					held = append(held, sendAsync(web, w.method, w.path, w.body))
				}
				for _, g := range goesOn {
					r, ok := pollResponse(sendAsync(web, g.method, g.path, g.body))
					require.True(t, ok, g.name)
					require.Equal(t, g.status, r.status, "%s: %s", g.name, r.body)
				}
				r, _ := pollResponse(sendAsync(web, http.MethodPost, "/grpc.health.v1.Health/Check", `{}`))
				require.Contains(t, r.body, "SERVING_STATUS_NOT_SERVING")
				for i, w := range waits {
					_, ok := pollResponse(held[i])
					require.False(t, ok, "%s waits", w.name)
				}
				for range waits {
					n.Ended <- end
				}
				for i, w := range waits {
					r, ok := pollResponse(held[i])
					require.True(t, ok, w.name)
					if end == nil {
						require.Equal(t, http.StatusOK, r.status, "%s: %s", w.name, r.body)
					} else {
						require.Equal(t, http.StatusServiceUnavailable, r.status, "%s: %s", w.name, r.body)
						require.Contains(t, r.body, "catching up", w.name)
					}
				}
				carrier.CloseIdleConnections()
				require.NoError(t, server.Close())
				require.NoError(t, <-served)
			})
		})
	}
}
