package rollout_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

// probedSource responds by address, and records the addresses.
type probedSource struct {
	mu      sync.Mutex
	queried []string
}

func (s *probedSource) Query(_ context.Context, q rollout.Query) (rollout.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queried = append(s.queried, q.Address)
	switch q.Address {
	case "http://down/on", "http://broken/off":
		return rollout.Response{}, errors.New("connection refused")
	case "http://typo/on", "http://typo/off", "http://broken/on", "http://empty/on", "http://status/on":
		return rollout.Response{}, nil
	}
	return rollout.Response{Value: 0.2, Raw: []byte(`{"value":0.2,"other":"field"}`)}, nil
}

func TestSources_Probe(t *testing.T) {
	web := func(host, condition, noData string) *model.Metric {
		return &model.Metric{FailureCondition: condition, NoData: noData, Web: &model.Web{URL: "http://" + host + "/{{args.cohort}}"}}
	}
	source := &probedSource{}
	r := model.NewRollout(&model.Plan{Flag: "f", Target: model.PlanTarget{Variant: "on"}}, model.TargetDefault, "off")
	results := rollout.Sources{Web: source}.Probe(t.Context(), "dev", r, []*model.Metric{
		web("good", "result > 0.5", ""), web("bad", "result > 0.1", ""), web("down", "result > 0.1", ""),
		web("empty", "result > 0.1", model.NoDataPass), web("status", "", ""), web("both", "result > stable", ""),
	})
	var verdicts []model.Verdict
	for _, result := range results {
		verdicts = append(verdicts, result.Measurement.Verdict)
		require.Nil(t, result.Raw)
	}
	require.Equal(t, []model.Verdict{model.VerdictSuccessful, model.VerdictFailed, model.VerdictError, model.VerdictNoData,
		model.VerdictSuccessful, model.VerdictSuccessful}, verdicts)
	require.Equal(t, "0.2", results[0].Measurement.Value)
	require.ElementsMatch(t, []string{"http://good/on", "http://bad/on", "http://down/on", "http://empty/on", "http://status/on",
		"http://both/on", "http://both/off", "http://good/off", "http://bad/off", "http://empty/off"}, source.queried)
}

func TestSources_ProbeMeasuresStableVariant(t *testing.T) {
	r := model.NewRollout(&model.Plan{Flag: "f", Target: model.PlanTarget{Variant: "on"}}, model.TargetDefault, "off")
	for _, c := range []struct {
		url, condition, stable, detail string
		unhealthy                      bool
	}{
		{"empty/{{args.cohort}}", "result > 0.5", "0.2", "no value$", false},
		{"empty/{{args.cohort}}", "result > 0.1", "0.2", "no value$", true},
		{"empty/{{args.cohort}}", "result >= stable", "0.2", "no value$", false},
		{"empty/{{args.candidate}}", "result > 0.5", "", "no value$", false},
		{"typo/{{args.cohort}}", "result > 0.5", "", "also for the stable variant off$", false},
		{"broken/{{args.cohort}}", "result > 0.5", "", "stable variant failed: connection refused$", false},
	} {
		metrics := []*model.Metric{{FailureCondition: c.condition, Web: &model.Web{URL: "http://" + c.url}}}
		got := rollout.Sources{Web: &probedSource{}}.Probe(t.Context(), "dev", r, metrics)[0].Measurement
		want := model.VerdictNoData
		if strings.HasPrefix(c.url, "broken") {
			want = model.VerdictError
		}
		require.Equal(t, want, got.Verdict, c)
		require.Equal(t, c.stable, got.Stable, c)
		require.Equal(t, c.unhealthy, got.StableUnhealthy, c)
		require.Regexp(t, c.detail, got.Detail, c)
	}
}
