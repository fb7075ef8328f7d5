package server

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/client"
)

// outcomeRolloutPlan is a rollout plan that is decided by user outcomes.
const outcomeRolloutPlan = `{"name": "%s", "flag": "checkout", "target": {"variant": "on"}, "steps": [{"setWeight": 50}, {"hold": "2s"}],
	"analysis": {"background": {"metrics": [{"name": "errors", "interval": "1s", "outcomes": {"metric": "errors"}}]}}}`

// Everything goes over the network: a real server, evaluations over OFREP and by the Go client, outcomes over the API and by the client.
func TestGuardedRollout_DecidedByOutcomesOverNetwork(t *testing.T) {
	var ahead atomic.Int64
	i, err := Start(t.Context(), Config{HTTP: "127.0.0.1:0", NoAuth: true, Registry: prometheus.NewRegistry(),
		now: func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) },
		Cluster: cluster.Config{
			DataDir: t.TempDir(), DiskBallast: -1, BootstrapExpect: 1, NodeName: "n1", Logger: slog.New(slog.DiscardHandler),
		}})
	require.NoError(t, err)
	defer func() { require.NoError(t, i.Close()) }()
	url := "http://" + i.Address()
	waitFor(t, "the server leads", func() bool {
		return strings.Contains(sendRequest(t, http.MethodPut, url+"/api/v1/metrics/errors",
			`{"name": "checkout errors", "kind": "rate", "event": "error", "good": "down", "window": "10s"}`), `"errors"`)
	})
	require.Contains(t, sendRequest(t, http.MethodPost, url+"/api/v1/config/feature-flags",
		`{"key": "checkout", "type": "boolean", "enabled": true, "variants": [{"key": "on", "value": true}, {"key": "off", "value": false}],
		"off": "off", "default": {"variant": "off"}}`), `"checkout"`)
	program, err := client.Open(t.Context(), client.Config{Addr: url, Environment: "dev"})
	require.NoError(t, err)
	defer program.Close()

	for _, c := range []struct{ name, badFor, phase, cause string }{
		{"harmful", "on", "rolled_back", "checkout errors: "},
		{"harmless", "", "completed", ""},
	} {
		var started struct{ Rollout struct{ ID string } }
		var ended struct{ Phase, Cause string }
		response := sendRequest(t, http.MethodPost, url+"/api/v1/rollouts", fmt.Sprintf(outcomeRolloutPlan, c.name))
		require.NoError(t, json.Unmarshal([]byte(response), &started), response)
		require.NotEmpty(t, started.Rollout.ID, response)
		ahead.Add(int64(15 * time.Second)) // the new weight is everywhere
		n := 0
		waitFor(t, "the client has heard of the rollout", func() bool {
			n++
			return program.BoolDetails("checkout", false, evaluator.NewContext(fmt.Sprintf("%s-before-%d", c.name, n))).Variant == "on"
		})
		i.events.Collector.Record(t.Context()) // makes the collector aware of the rollout
		sendRequest(t, http.MethodPost, url+"/ofrep/v1/evaluate/flags/checkout", `{"context":{"targetingKey":"probe"}}`)
		i.events.IngestQueued() // the test clock would otherwise expire the outcome before the exposure is drained
		require.Contains(t, sendRequest(t, http.MethodPost, url+"/api/v1/events",
			`{"outcomes": [{"event": "error", "units": {"targetingKey": "probe"}}]}`), `"counted"`)
		for n := range 400 {
			user := fmt.Sprintf("%s-%d", c.name, n)
			if n%20 == 0 {
				ahead.Add(int64(10 * time.Second)) // users are compared with those who came at the same time
			}
			if n%2 == 0 {
				if program.BoolDetails("checkout", false, evaluator.NewContext(user)).Variant == c.badFor {
					program.Track("error", evaluator.NewContext(user), 1)
				}
				continue
			}
			response := sendRequest(t, http.MethodPost, url+"/ofrep/v1/evaluate/flags/checkout", `{"context":{"targetingKey":"`+user+`"}}`)
			if strings.Contains(response, `"variant":"`+c.badFor+`"`) {
				require.Contains(t, sendRequest(t, http.MethodPost, url+"/api/v1/events",
					`{"outcomes": [{"event": "error", "units": {"targetingKey": "`+user+`"}}]}`), `"counted"`)
			}
		}
		waitFor(t, "the rollout ends", func() bool {
			ahead.Add(int64(10 * time.Second))
			i.events.Collector.Record(t.Context())
			require.NoError(t,
				json.Unmarshal([]byte(sendRequest(t, http.MethodGet, url+"/api/v1/rollouts/"+started.Rollout.ID, "")), &ended))
			return ended.Phase == "rolled_back" || ended.Phase == "completed"
		})
		require.Equal(t, c.phase, ended.Phase, ended.Cause)
		require.Contains(t, ended.Cause, c.cause)
	}
}
