package server

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/client"
)

// startInstance starts a server over a data directory.
func startInstance(t *testing.T, dir, address string) *Instance {
	i, err := Start(t.Context(), Config{HTTP: address, NoAuth: true, Registry: prometheus.NewRegistry(),
		Cluster: cluster.Config{DataDir: dir, DiskBallast: -1, BootstrapExpect: 1, NodeName: "n1", Logger: slog.New(slog.DiscardHandler)}})
	require.NoError(t, err)
	return i
}

// startCheckoutExperiment starts an experiment on the flag new-checkout.
func (i *Instance) startCheckoutExperiment(t *testing.T) {
	scope := model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}
	flag, err := evaluator.DecodeFlag([]byte(`{"key":"new-checkout","type":"boolean","enabled":true,"clientVisible":true,
		"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"off"}}`))
	require.NoError(t, err)
	for n, command := range []fsm.Command{
		fsm.PutFlag{Scope: scope, Flag: flag},
		fsm.PutMetric{
			Scope:  scope,
			Metric: &model.OutcomeMetric{Key: "sales", Kind: model.OutcomeRate, Event: "purchase", Good: model.GoodUp, Window: 60_000},
		},
		fsm.PutExperiment{Scope: scope, Plan: &model.ExperimentPlan{Key: "checkout", Flag: "new-checkout", Metric: "sales",
			Arms: []model.ExperimentArm{{Variant: "off", Weight: 50_000}, {Variant: "on", Weight: 50_000}}}},
		fsm.TransitionExperiment{Scope: scope, Key: "checkout", Action: model.ExperimentStart},
	} {
		encoded, err := fsm.EncodeCommand(command)
		require.NoError(t, err)
		waitFor(t, "the experiment begins", func() bool { // once there is a leader
			_, err = i.node.Propose(t.Context(), &fsm.Proposal{
				RequestID: fmt.Sprint("begin-", n), Actor: model.Actor{Kind: "user", ID: "ada"}, Command: encoded,
			})
			return err == nil
		})
	}
}

// evaluateVariant evaluates a flag without an exposure.
func (i *Instance) evaluateVariant(t *testing.T, flag, user string) string {
	program, err := client.Open(t.Context(), client.Config{Addr: "http://" + i.Address(), Environment: "dev"})
	require.NoError(t, err)
	defer program.Close()
	return program.Snapshot().Evaluate(flag, evaluator.NewContext(user)).Variant
}

func nowRFC3339() string { return time.Now().Format(time.RFC3339Nano) }

func sendRequest(t *testing.T, method, url, body string) string {
	return sendRequestWithToken(t, "", method, url, body)
}

func sendRequestWithToken(t *testing.T, token, method, url, body string) string {
	r, err := http.NewRequestWithContext(t.Context(), method, url, bytes.NewReader([]byte(body)))
	require.NoError(t, err)
	r.Header.Set("Content-Type", "application/json")
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return string(text)
}

func TestEvents_SurviveRestart(t *testing.T) {
	dir := t.TempDir()
	i := startInstance(t, dir, "127.0.0.1:0")
	i.startCheckoutExperiment(t)
	url := "http://" + i.Address()
	buy := `{"outcomes":[{"event":"purchase","units":{"targetingKey":"ann"},"value":20,"at":"%s","id":"1"}]}`
	waitFor(t, "the evaluation is an exposure", func() bool {
		sendRequest(t, http.MethodPost, url+"/ofrep/v1/evaluate/flags/new-checkout", `{"context":{"targetingKey":"ann"}}`)
		return bytes.Contains([]byte(sendRequest(t, http.MethodGet, url+"/metrics", "")), []byte(`hoist_events_total{result="counted"} 1`))
	})
	require.Contains(t, sendRequest(t, http.MethodPost, url+"/api/v1/events", fmt.Sprintf(buy, nowRFC3339())), `"counted"`)
	require.NoError(t, i.Close())

	i = startInstance(t, dir, "127.0.0.1:0")
	url = "http://" + i.Address()
	i.events.Open(i.events.journal) // replays the journal, which the server does in the background
	// A later purchase has no effect, because the user has already converted.
	require.Contains(t, sendRequest(t, http.MethodPost, url+"/api/v1/events", fmt.Sprintf(buy, nowRFC3339())), `"repeated"`)
	require.NoError(t, i.Close())
}

func TestEvents_RejectionsAppearInMetric(t *testing.T) {
	i := startInstance(t, t.TempDir(), "127.0.0.1:0")
	defer func() { require.NoError(t, i.Close()) }()
	i.startCheckoutExperiment(t)
	url := "http://" + i.Address()
	shown := func(flag, variant string) string {
		return fmt.Sprintf(`{"exposures":[{"flag":%q,"variant":%q,"label":"experiment/checkout","units":{"targetingKey":"ann"}}]}`,
			flag, variant)
	}
	did := func(fields string) string { return `{"outcomes":[{"units":{"targetingKey":"ann"},` + fields + `}]}` }
	assigned := i.evaluateVariant(t, "new-checkout", "ann")
	for _, c := range []struct{ batch, series string }{
		{shown("new-checkout", assigned), `result="counted"`},
		{shown("new-checkout", assigned), `result="repeated"`},
		{shown("new-checkout", map[string]string{"on": "off", "off": "on"}[assigned]), `result="wrong_variant"`},
		{did(`"event":"purchase","at":"yesterday"`), `result="bad_time"`},
		{shown("new-checkout", "blue"), `result="unknown_variant"`},
		{shown("old-checkout", "on"), `result="unknown_flag"`},
		{did(`"event":"bought"`), `result="unknown_event"`},
		{did(`"event":"purchase","at":"2001-01-01T00:00:00Z"`), `result="too_old"`},
		{did(`"event":"purchase","at":"2201-01-01T00:00:00Z"`), `result="in_future"`},
		{did(`"event":"purchase","value":-1`), `result="bad_value"`},
		{did(`"event":"purchase","value":NaN`), `code="invalid_argument",procedure="/api/v1/events"`},
		{`{"outcomes":[{}` + strings.Repeat(`,{}`, 1000) + `]}`, `code="resource_exhausted",procedure="/api/v1/events"`},
	} {
		response := sendRequest(t, http.MethodPost, url+"/api/v1/events", c.batch)
		require.True(t, strings.Contains(sendRequest(t, http.MethodGet, url+"/metrics", ""), "{"+c.series+"} 1\n"),
			"%s: %s", c.series, response)
	}
}

func TestEvents_EdgeForwardsUpstream(t *testing.T) {
	isolateConfig(t)
	i, err := Start(t.Context(), Config{HTTP: "127.0.0.1:0", Registry: prometheus.NewRegistry(),
		Cluster: cluster.Config{BootstrapExpect: 1, NodeName: "n1", Logger: slog.New(slog.DiscardHandler)}})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, i.Close()) })
	i.startCheckoutExperiment(t)
	upstream := "http://" + i.Address()
	tokens, err := command.MakeTokens(t.Context(), remote.Target{Addr: upstream, Tenant: remote.DefaultTenant, Environment: "dev"},
		command.NewSeed(), i.BootstrapSecret())
	require.NoError(t, err)
	hoisttest.Setenv(t, "HOIST_ADDR", upstream)
	hoisttest.Setenv(t, "HOIST_TOKEN", tokens.Admin)
	edge, _, _ := startEdge(t, "--upstream", upstream, "--data-dir", t.TempDir(),
		"--token", strings.TrimSpace(mustRun(t, "token", "create", "--kind", "edge")))
	waitFor(t, "the edge evaluates", func() bool {
		return strings.Contains(sendRequestWithToken(t, tokens.Server, http.MethodPost, edge+"/ofrep/v1/evaluate/flags/new-checkout",
			`{"context":{"targetingKey":"ann"}}`), "experiment/checkout")
	})
	require.Contains(t, sendRequestWithToken(t, tokens.Server, http.MethodPost, edge+"/api/v1/events",
		`{"outcomes":[{"event":"purchase","units":{"targetingKey":"ann"}}]}`), `"counted"`)
	waitFor(t, "the server has the exposure too", func() bool {
		return strings.Contains(sendRequestWithToken(t, tokens.Admin, http.MethodGet, upstream+"/metrics", ""),
			`hoist_events_total{result="counted"} 2`)
	})
}

func TestEvents_UnreadableFieldRejectsOnlyItsEvent(t *testing.T) {
	i := startInstance(t, t.TempDir(), "127.0.0.1:0")
	defer func() { require.NoError(t, i.Close()) }()
	i.startCheckoutExperiment(t)
	url := "http://" + i.Address() + "/api/v1/events"
	const timeForm = "expected RFC 3339 with an offset"
	for n, c := range []struct{ field, result, detail string }{
		{`"at":"2026-05-04T12:00:00.123456"`, "bad_time", `invalid outcomes[1].at \"2026-05-04T12:00:00.123456\": ` + timeForm},
		{fmt.Sprint(`"at":`, time.Now().Unix()), "bad_time", timeForm},
		{`"at":{}`, "bad_time", timeForm},
		{`"value":"12,50"`, "bad_value", `invalid outcomes[1].value \"12,50\"`},
		{`"value":"NaN"`, "bad_value", "expected a number"},
		{`"value":1e999`, "bad_value", "1e999"},
		{fmt.Sprint(`"at":`, time.Now().UnixMilli()), "counted", `"events":2`},
		{`"id":9007199254740993,"at":null`, "counted", `"events":2`},
		{`"value":"12.50"`, "counted", `"events":2`},
	} {
		response := sendRequest(t, http.MethodPost, url,
			fmt.Sprintf(
				`{"outcomes":[{"event":"purchase","units":{"targetingKey":"a%d"}},{"event":"purchase","units":{"targetingKey":"b%[1]d"},%s}]}`,
				n,
				c.field,
			))
		response = strings.ReplaceAll(response, `"events": `, `"events":`)
		for _, want := range []string{`"counted"`, `"` + c.result + `"`, c.detail} {
			require.Contains(t, response, want, c.field)
		}
	}
	require.Contains(t, sendRequest(t, http.MethodPost, url, `{"exposures":[{"flag":"new-checkout","at":"12:00"}]}`),
		"invalid exposures[0].at")
	require.Regexp(t, "sentAt.*"+timeForm, sendRequest(t, http.MethodPost, url, `{"sentAt":"2026-05-04 12:00"}`))
	require.Contains(t, sendRequest(t, http.MethodPost, url, `{"outcomes":[{"at":1,"evnt":"purchase"}]}`), "/outcomes/0/evnt")
}

func TestEvents_SamplingShowsInResultsAndDoctor(t *testing.T) {
	isolateConfig(t)
	i := startInstance(t, t.TempDir(), "127.0.0.1:0")
	defer func() { require.NoError(t, i.Close()) }()
	i.startCheckoutExperiment(t)
	hoisttest.Setenv(t, "HOIST_ADDR", "http://"+i.Address())
	require.NotContains(t, mustRun(t, "doctor"), "sample")
	report, err := fsm.EncodeCommand(fsm.RecordOutcomes{
		Scope: model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}, Experiment: "checkout",
		Round: 1, Intake: &model.Intake{Halvings: 2},
	})
	require.NoError(t, err)
	_, err = i.node.Propose(t.Context(), &fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem, ID: "outcomes"}, Command: report})
	require.NoError(t, err)
	require.Contains(t, mustRun(t, "doctor"), "count only a sample of their users, because of a memory limit: 1")
	require.Regexp(t, `"sampleRate":\s*0.25`, mustRun(t, "experiment", "get", "checkout", "-o", "json"))
}
