package rollout_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/collector"
	"github.com/hoistflags/hoist/internal/explain/sentence"
)

// variantVisits describes the users of one variant.
type variantVisits struct {
	muted     string // the attribute hoist.muted of their exposures
	withEvent int    // percentage of them
}

// visitWithEvents sends one visit of each of 600 users.
func (s *simulatedShop) visitWithEvents(event string, visits map[string]variantVisits) {
	live, _ := s.store.Live(dev.Tenant, dev.Environment)
	events, users := collector.Events{FromClient: event == "hoist.error"}, map[string]int{}
	for i := range 600 {
		units := map[string]string{"targetingKey": fmt.Sprint("user-", i)}
		result := live.Snapshot().Evaluate("checkout", evaluator.NewContext(units["targetingKey"]))
		v := visits[result.Variant]
		events.Exposures = append(events.Exposures, collector.Exposure{
			Flag: "checkout", Variant: result.Variant, Label: result.Label, Units: units,
			Attributes: map[string]string{"hoist.errors": "true", "hoist.muted": v.muted},
		})
		if users[result.Variant]++; users[result.Variant]*v.withEvent%100 < v.withEvent {
			events.Outcomes = append(events.Outcomes, collector.Outcome{Event: event, Units: units})
		}
	}
	_, err := s.collector.Ingest(dev, events)
	require.NoError(s.t, err)
}

// requireResult checks that a rollout has ended in the phase want, or else waits at 50 %, and has named want in one warning.
func (s *simulatedShop) requireResult(id, want string) {
	r := s.rollout(id)
	requireReplays(s.t, r)
	status := sentence.Rollout(r, sentence.Hindrances{})
	var warnings []string
	for _, e := range r.History() {
		if e.Action == model.RolloutActionWarn {
			warnings = append(warnings, e.Why)
		}
	}
	switch want {
	case string(model.PhaseCompleted):
		require.Empty(s.t, warnings)
		require.Equal(s.t, model.All, r.Weight, status)
	case string(model.PhaseRolledBack):
		require.Equal(s.t, model.PhaseRolledBack, r.Phase, status)
	default:
		require.Equal(s.t, model.All/2, r.Weight, status)
		require.Contains(s.t, status, want)
		require.NotContains(s.t, status, "rejected")
		require.Len(s.t, warnings, 1)
		require.Contains(s.t, warnings[0], want)
	}
}

func (s *simulatedShop) startRolloutWithMetric(metric model.OutcomeMetric, settings string) (id string) {
	metric.Key, metric.Kind, metric.Window = "outcome", model.OutcomeRate, 60_000
	s.mustApply(fsm.PutMetric{Scope: dev, Metric: &metric})
	return s.startRollout(`{kind: RolloutPlan, name: guarded, flag: checkout, target: {variant: "on"},
		steps: [{setWeight: 50}, {hold: 5m}, {setWeight: 100}, {hold: 5m}],
		analysis: {background: {metrics: [{name: outcome, interval: 30s, outcomes: {metric: outcome}` + settings + `}]}}}`)
}

const completes, rollsBack = string(model.PhaseCompleted), string(model.PhaseRolledBack)

func TestPageErrors_WaitsIfABrokenCandidateCouldNotShow(t *testing.T) {
	for name, c := range map[string]struct {
		off, on variantVisits
		want    string
	}{
		"own script":                 {variantVisits{muted: "own"}, variantVisits{muted: "own"}, "crossorigin"},
		"own script, visible errors": {variantVisits{muted: "own"}, variantVisits{"own", 100}, rollsBack},
		"script of the stable page":  {variantVisits{muted: "own"}, variantVisits{}, completes},
		"added chunk":                {variantVisits{}, variantVisits{muted: "added"}, "crossorigin"},
		"third party's script":       {variantVisits{muted: "added"}, variantVisits{muted: "added"}, completes},
		"no hook":                    {variantVisits{muted: "hook"}, variantVisits{muted: "hook"}, "version of React"},
		"errors on all pages":        {variantVisits{withEvent: 100}, variantVisits{withEvent: 100}, "ignoreErrors"},
		"errors on most pages":       {variantVisits{withEvent: 60}, variantVisits{withEvent: 60}, "ignoreErrors"},
		"the candidate repairs them": {variantVisits{withEvent: 100}, variantVisits{}, completes},
	} {
		for _, metric := range []string{"built-in", "own"} {
			t.Run(name+", "+metric+" metric", func(t *testing.T) {
				withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
					var id string
					if metric == "own" {
						id = s.startRolloutWithMetric(
							model.OutcomeMetric{
								Event:  "hoist.error",
								From:   "any",
								Good:   model.GoodDown,
								Margin: model.All / 10,
							},
							", noData: pass",
						)
					} else {
						id = s.startPageRollout(model.All/2, model.All)
					}
					s.advanceTime(time.Minute)
					s.visitWithEvents("hoist.error", map[string]variantVisits{"off": c.off, "on": c.on})
					s.advanceTime(20 * time.Minute)
					s.requireResult(id, c.want)
				})
			})
		}
	}
}

func TestPageErrors_StaysBlindAfterADay_Long(t *testing.T) {
	for want, visits := range map[string]variantVisits{"crossorigin": {muted: "own"}, "ignoreErrors": {withEvent: 100}} {
		withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
			id := s.startPageRollout(model.All/2, model.All)
			s.advanceTime(time.Minute)
			s.visitWithEvents("hoist.error", map[string]variantVisits{"off": visits, "on": visits})
			s.advanceTime(26 * time.Hour)
			s.requireResult(id, want)
		})
	}
}

func TestOutcomes_WaitsIfTheStableRateLeavesNoRoom(t *testing.T) {
	const waits = "no room for a worse result"
	for name, c := range map[string]struct {
		good            model.Direction
		margin, off, on int
		settings, want  string
	}{
		"all users have the error":      {good: model.GoodDown, margin: 10, off: 100, on: 100, want: waits},
		"likewise, without a margin":    {good: model.GoodDown, off: 99, on: 100, want: waits},
		"a frequent event":              {good: model.GoodDown, off: 70, on: 70, want: completes},
		"no sale is within the margin":  {good: model.GoodUp, margin: 10, off: 1, on: 1, want: waits},
		"likewise, with a fixed limit":  {good: model.GoodUp, margin: 10, off: 1, on: 1, settings: ", failureCondition: result == 0", want: completes},
		"sales above the margin":        {good: model.GoodUp, margin: 15, off: 30, on: 30, want: completes},
		"only the candidate has a sale": {good: model.GoodUp, margin: 10, on: 30, want: completes},
	} {
		t.Run(name, func(t *testing.T) {
			withCheckoutShopAndErrorMargin(t, 0, func(s *simulatedShop) {
				margin := model.All / 100 * model.Percent(c.margin)
				id := s.startRolloutWithMetric(model.OutcomeMetric{Event: "outcome", Good: c.good, Margin: margin}, c.settings)
				s.advanceTime(time.Minute)
				s.visitWithEvents("outcome", map[string]variantVisits{"off": {withEvent: c.off}, "on": {withEvent: c.on}})
				s.advanceTime(20 * time.Minute)
				s.requireResult(id, c.want)
			})
		})
	}
}
