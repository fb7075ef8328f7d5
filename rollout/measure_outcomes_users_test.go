package rollout_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
	"github.com/hoistflags/hoist/rollout"
)

// unexposedRollout returns a holdingRollout with an outcomes metric, whose weight has reached no users.
func unexposedRollout(p *model.Plan) *model.Rollout {
	counts := func() []model.MetricOutcomes {
		return []model.MetricOutcomes{{
			Metric: model.OutcomeMetric{Key: "errors", Kind: model.OutcomeRate, Event: "error", Good: model.GoodDown, Window: 60_000},
			Arms:   make([]model.OutcomeCount, 2), Evidence: make([]model.OutcomeProofs, 1), Accepted: true,
		}}
	}
	r := holdingRollout(p)
	r.Comparison = model.Comparison{
		Compared: counts(), StartVersion: fsm.StateVersion, AtWeight: &model.WeightOutcomes{Metrics: counts()},
		Rounds: []model.ExperimentRound{{At: holdStart, Shares: []model.Percent{90_000, 10_000}, Users: []int64{0, 0}}},
	}
	return r
}

// Too few users are missing data only if the rollout would otherwise wait for them without a limit.
func TestMeasure_OutcomesWithTooFewUsers(t *testing.T) {
	base := mustParsePlan(t, fmt.Sprintf(outcomePlanFormat, "", ""))
	exposedEarlier := func(version int) func(*model.Rollout) {
		return func(r *model.Rollout) { r.StartVersion, r.Intake = version, &model.Intake{Exposed: []int64{90, 10}} }
	}
	for name, c := range map[string]struct {
		age        time.Duration // of the weight
		onDeadline string
		state      func(r *model.Rollout)
		want       model.Verdict
	}{
		"the hold and the window have passed": {age: 20 * time.Minute, want: model.VerdictNoData},
		"the window has not passed":           {age: 61 * time.Second, want: model.VerdictUndecided},
		"the deadline pauses":                 {age: 20 * time.Minute, onDeadline: model.OnPause, want: model.VerdictUndecided},
		"the deadline rolls back":             {age: 20 * time.Minute, onDeadline: model.OnRollback, want: model.VerdictUndecided},
		"the hold has not passed": {
			age: 20 * time.Minute, state: func(r *model.Rollout) { r.HoldEnd += 3_600_000 }, want: model.VerdictUndecided,
		},
		"the hold timer is stopped": {
			age: 20 * time.Minute, state: func(r *model.Rollout) { r.PausedAt = r.Since }, want: model.VerdictUndecided,
		},
		"the rollout has ended": {
			age: 20 * time.Minute, state: func(r *model.Rollout) { r.Phase = model.PhaseAborted }, want: model.VerdictUndecided,
		},
		"the rollout does not count by weight": {
			age: 20 * time.Minute, state: func(r *model.Rollout) { r.AtWeight, r.StartVersion = nil, 4 }, want: model.VerdictUndecided,
		},
		"enough users are exposed": {
			age: 20 * time.Minute, state: func(r *model.Rollout) { r.AtWeight.Exposed = []int64{180, 20} }, want: model.VerdictUndecided,
		},
		"labels report returning users at once":     {age: 20 * time.Minute, state: exposedEarlier(6), want: model.VerdictNoData},
		"version 5 waits for returning users":       {age: 20 * time.Minute, state: exposedEarlier(5), want: model.VerdictUndecided},
		"version 5 waits for them for half an hour": {age: 31 * time.Minute, state: exposedEarlier(5), want: model.VerdictNoData},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := *base
				p.OnDeadline = c.onDeadline
				r := unexposedRollout(&p)
				r.Since = time.Now().Add(-c.age).UnixMilli()
				r.Rounds[0].At, r.HoldEnd = r.Since, r.Since+60_000
				if c.state != nil {
					c.state(r)
				}
				got := measureFirstMetric(t, rollout.Sources{}, r).Measurement
				assert.Equal(t, c.want, got.Verdict, got.Detail)
			})
		})
	}
}

func TestDecide_DeadlineFollowsWaitForFirstOutcomes(t *testing.T) {
	p := mustParsePlan(t, fmt.Sprintf(outcomePlanFormat, "", ""))
	for name, c := range map[string]struct {
		state func(r *model.Rollout)
		want  string
	}{
		"the wait outlasts the hold": {func(*model.Rollout) {}, rolloutrule.EvidenceMissing},
		"no weight has been counted": {func(r *model.Rollout) { r.Rounds = nil }, rolloutrule.Deadline},
		"the metric is not recorded": {func(r *model.Rollout) { r.Compared = nil }, rolloutrule.Deadline},
	} {
		r := unexposedRollout(p)
		c.state(r)
		assert.Equal(t, c.want, rollout.Decide(time.UnixMilli(holdEnd+600_001), r, rollout.Gates{Version: fsm.StateVersion}).Rule, name)
	}
}

func TestMeasure_OutcomesWithEnoughUsers(t *testing.T) {
	for name, c := range map[string]struct {
		fields        string
		weight        model.Percent
		events        int64 // per 100 users
		want          model.Verdict
		value, stable string
	}{
		"both variants have users":     {"", 10_000, 10, model.VerdictSuccessful, "0.1", "0.1"},
		"all users get the candidate":  {"", model.All, 10, model.VerdictSuccessful, "0.1", ""},
		"the event was never reported": {"", 10_000, 0, model.VerdictNoData, "", ""},
		"no events are expected":       {", noData: pass", 10_000, 0, model.VerdictSuccessful, "0", "0"},
	} {
		t.Run(name, func(t *testing.T) {
			r := unexposedRollout(mustParsePlan(t, fmt.Sprintf(outcomePlanFormat, c.fields, "")))
			arms := []model.OutcomeCount{{Users: 900, Events: 9 * c.events}, {Users: 100, Events: c.events}}
			r.Weight, r.Compared[0].Arms, r.AtWeight.Metrics[0].Arms, r.Compared[0].Accepted = c.weight, arms, arms, c.events > 0
			got := measureFirstMetric(t, rollout.Sources{}, r).Measurement
			assert.Equal(t, []any{c.want, c.value, c.stable}, []any{got.Verdict, got.Value, got.Stable}, got.Detail)
		})
	}
}
