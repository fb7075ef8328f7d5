package server

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/export"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/client"
)

// attributeRecorder is an export destination that keeps the attributes of each exposed user.
type attributeRecorder struct {
	mu     sync.Mutex
	byUser map[string]map[string]string
}

func (*attributeRecorder) String() string { return "memory" }

func (a *attributeRecorder) Upload(_ context.Context, name string, content []byte) error {
	if !strings.HasPrefix(name, "exposures/") {
		return nil
	}
	r, err := gzip.NewReader(bytes.NewReader(content))
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for rows := json.NewDecoder(r); rows.More(); {
		var row struct{ Units, Attributes map[string]string }
		if err := rows.Decode(&row); err != nil {
			return err
		}
		a.byUser[row.Units["targetingKey"]] = row.Attributes
	}
	return nil
}

func (a *attributeRecorder) snapshot() map[string]map[string]string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return maps.Clone(a.byUser)
}

// Every client evaluates only a flag that depends on the experiment's flag.
func TestExposures_PrerequisitesAndAttributesOnServerEdgeAndSDK(t *testing.T) {
	isolateConfig(t)
	exported := &attributeRecorder{byUser: map[string]map[string]string{}}
	i, err := Start(t.Context(), Config{HTTP: "127.0.0.1:0", Registry: prometheus.NewRegistry(),
		Export:  &export.Config{Destination: exported, Every: 100 * time.Millisecond, BufferDir: t.TempDir(), BufferBytes: 1 << 20},
		Cluster: cluster.Config{BootstrapExpect: 1, NodeName: "n1", Logger: slog.New(slog.DiscardHandler)}})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, i.Close()) })
	scope := model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}
	putFlag := func(key, more string) fsm.Command {
		flag, err := evaluator.DecodeFlag([]byte(`{"key":"` + key + `","type":"boolean","enabled":true,"clientVisible":true,` + more + `
			"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"off"}}`))
		require.NoError(t, err)
		return fsm.PutFlag{Scope: scope, Flag: flag}
	}
	for n, c := range []fsm.Command{
		putFlag("redesign", ""), putFlag("menu", `"prerequisites":[{"flag":"redesign","variants":["on"]}],`),
		fsm.PutMetric{
			Scope:  scope,
			Metric: &model.OutcomeMetric{Key: "sales", Kind: model.OutcomeRate, Event: "purchase", Good: model.GoodUp, Window: 60_000},
		},
		fsm.PutExperiment{
			Scope: scope,
			Plan: &model.ExperimentPlan{Key: "x", Flag: "redesign", Metric: "sales", Covariate: "spend", Breakdown: []string{"country"},
				Arms: []model.ExperimentArm{{Variant: "off", Weight: 50_000}, {Variant: "on", Weight: 50_000}}},
		},
		fsm.TransitionExperiment{Scope: scope, Key: "x", Action: model.ExperimentStart},
	} {
		encoded, err := fsm.EncodeCommand(c)
		require.NoError(t, err)
		waitFor(t, c.Verb(), func() bool { // once there is a leader
			_, err = i.node.Propose(t.Context(), &fsm.Proposal{
				RequestID: fmt.Sprint("setup-", n), Actor: model.Actor{Kind: "user", ID: "ada"}, Command: encoded,
			})
			return err == nil
		})
	}
	upstream := "http://" + i.Address()
	tokens, err := command.MakeTokens(t.Context(), remote.Target{Addr: upstream, Tenant: remote.DefaultTenant, Environment: "dev"},
		command.NewSeed(), i.BootstrapSecret())
	require.NoError(t, err)
	hoisttest.Setenv(t, "HOIST_ADDR", upstream)
	hoisttest.Setenv(t, "HOIST_TOKEN", tokens.Admin)
	edge, _, _ := startEdge(t, "--upstream", upstream, "--data-dir", t.TempDir(), "--exposure-attributes", "country,email",
		"--token", strings.TrimSpace(mustRun(t, "token", "create", "--kind", "edge")))
	contextOf := func(user string) string {
		return `{"targetingKey":"` + user + `","spend":12.5,"country":"DE","email":"ann@example.com"}`
	}
	evaluateLocally := func(user, addr string, allowed ...string) {
		sdk, err := client.Open(t.Context(), client.Config{Addr: addr, Token: tokens.Server, ExposureAttributes: allowed})
		require.NoError(t, err)
		var about evaluator.Context
		require.NoError(t, evaluator.ParseContext([]byte(contextOf(user)), &about))
		sdk.Bool("menu", false, &about)
		sdk.String("menu", "a type mismatch serves the default", evaluator.NewContext("not exposed"))
		require.NoError(t, sdk.Close())
	}
	waitFor(t, "all exposures through OFREP and Connect", func() bool {
		sendRequestWithToken(t, tokens.Server, http.MethodPost, upstream+"/ofrep/v1/evaluate/flags/menu",
			`{"context":`+contextOf("ofrep")+`}`)
		sendRequestWithToken(t, tokens.Server, http.MethodPost, upstream+"/hoist.v1.EvaluationService/Evaluate",
			`{"key":"menu","context":`+contextOf("connect")+`}`)
		sendRequestWithToken(t, tokens.Server, http.MethodPost, edge+"/ofrep/v1/evaluate/flags/menu", `{"context":`+contextOf("edge")+`}`)
		return len(exported.snapshot()) == 3
	})
	evaluateLocally("sdk", upstream)
	evaluateLocally("sdk with opt-in", edge, "spend", "email")
	waitFor(t, "the exposures of the SDK", func() bool { return len(exported.snapshot()) >= 5 })
	both := map[string]string{"spend": "12.5", "country": "DE"}
	require.Equal(t, map[string]map[string]string{
		"ofrep": both, "connect": both, "edge": {"country": "DE"}, "sdk": nil, "sdk with opt-in": {"spend": "12.5"},
	}, exported.snapshot())

	require.Contains(t, sendRequestWithToken(t, tokens.Server, http.MethodPost, upstream+"/api/v1/events", `{}`), "experiment/x")
	require.NotContains(t, sendRequestWithToken(t, tokens.Client, http.MethodPost, upstream+"/api/v1/events", `{}`),
		"experiment/x", "a client token is public")
}
