package providers

import (
	"cmp"
	"io"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

// releasedProviders lists the providers that every server of a running cluster supports.
var releasedProviders = []string{"prometheus", "web", "burnRate", "traffic", "outcomes", "requests"}

// computedProviders lists the providers that the controller computes without a client of their own.
var computedProviders = []string{"burnRate", "traffic", "outcomes", "requests"}

// redirectingTransport responds to every request with a redirect, without using the network.
type redirectingTransport struct{ requests int }

func (r *redirectingTransport) RoundTrip(*http.Request) (*http.Response, error) {
	r.requests++
	return &http.Response{
		StatusCode: http.StatusFound, Header: http.Header{"Location": {"/elsewhere"}}, Body: io.NopCloser(strings.NewReader("1")),
	}, nil
}

// The steps are those of "Add a metric provider" in ARCHITECTURE.md.
func TestProviders_AreComplete_Long(t *testing.T) {
	manual, err := os.ReadFile("../../../../docs/reference/rollout-plans.md")
	require.NoError(t, err)
	var names []string
	for field := range reflect.TypeFor[model.Metric]().Fields() {
		if field.Type.Kind() != reflect.Pointer || field.Type.Elem().Kind() != reflect.Struct {
			continue
		}
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		names = append(names, name)
		t.Run(name, func(t *testing.T) {
			require.Equal(t, "omitzero", options, "step 1: tag the field omitzero, or the hashes of all stored plans change")
			m, settings := model.Metric{Name: "m"}, reflect.New(field.Type.Elem())
			reflect.ValueOf(&m).Elem().FieldByIndex(field.Index).Set(settings)
			require.Equal(t, name, m.Provider().Name, "step 2: add a row to metricProviders in fsm/model/metric_provider.go")
			if m.Requests != nil { // all of its settings are optional
				m.Requests.MinRequests = new(0)
			}
			plan := model.Plan{Steps: []model.Step{{Analysis: &model.StepAnalysis{Metrics: []model.Metric{m}}}}}
			isGated := fsm.NewStore().State().CheckSupported(fsm.StartRollout{Plan: &plan}) != nil
			require.Equal(
				t,
				!slices.Contains(releasedProviders, name),
				isGated,
				"step 2: gate a new provider in StartRollout.minStateVersion",
			)
			require.ErrorContains(t, plan.Check(), "/metrics/0/"+name+"/", "step 2: validate must reject empty settings")
			if !slices.Contains(computedProviders, name) {
				requireProviderClient(t, &m, settings.Elem())
			}
			require.True(t, strings.Contains(string(manual), "\n| `"+name+": {"),
				"step 4: add a row to the providers in docs/reference/rollout-plans.md")
		})
	}
	require.ElementsMatch(t, names, model.MetricProviderNames(), "step 1: each row of metricProviders needs a field in model.Metric")
	for name := range clients {
		require.Contains(t, names, name, "step 1: each client needs a field in model.Metric")
	}
}

func requireProviderClient(t *testing.T, m *model.Metric, settings reflect.Value) {
	for field, value := range settings.Fields() {
		if value.Kind() == reflect.String {
			value.SetString("http://127.0.0.1:1/" + field.Name)
		}
	}
	p := m.Provider()
	require.NotEmpty(t, p.Address, "step 2: describe must set Address, which is checked against metrics_file")
	require.Positive(t, p.Timeout, "step 2: describe must apply a default Timeout")
	require.Subset(t, p.Templates, []string{p.Address, cmp.Or(p.Query, p.Address)},
		"step 2: describe must list Address and Query in Templates")
	require.True(t, p.Unscoped, "step 2: describe must set Unscoped if the request selects no cohort")
	c := clients[p.Name]
	require.True(t, c.open != nil && c.parse != nil, "step 3: add open and parse to clients in cmd/hoist/internal/providers/providers.go")

	transport := &redirectingTransport{}
	_, err := Open(transport).Default.Query(t.Context(), rollout.Query{Provider: p.Name, Address: p.Address, Text: p.Query})
	require.Error(t, err, "step 3: a redirect must be an error")
	require.Equal(t, 1, transport.requests, "step 3: the client must use the given transport, and must not follow redirects")
}
