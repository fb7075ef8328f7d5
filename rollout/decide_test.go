package rollout_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
	"github.com/hoistflags/hoist/rollout"
)

func mustParsePlan(t *testing.T, yaml string) *model.Plan {
	t.Helper()
	p, err := rollout.ParsePlan([]byte(yaml))
	require.NoError(t, err)
	return p
}

// The times of holdingRollout, in Unix milliseconds.
const holdStart, holdEnd = 1_000_000, 1_060_000

// holdingRollout returns a rollout in step 1 of a plan, which is a hold of one minute, with a background run that has no measurements.
func holdingRollout(p *model.Plan) *model.Rollout {
	r := model.NewRollout(p, model.TargetDefault, "off")
	r.ID, r.Phase, r.Attempt, r.Step, r.Weight = "p-1", model.PhaseHolding, 1, 1, 10_000
	r.Since, r.RaisedAt, r.HoldEnd = holdStart, holdStart, holdEnd
	if b := p.Analysis.Background; b != nil {
		run := model.Run{ID: 1, Kind: model.RunBackground, Attempt: 1, Started: holdStart, Phase: model.RunRunning}
		for i, m := range b.Metrics {
			run.Metrics = append(run.Metrics, model.MetricState{Name: m.Name, Index: i, DryRun: p.DryRun(m.Name), Phase: model.RunPending})
		}
		r.Runs = []model.Run{run}
	}
	return r
}

// addVerdicts adds measurements, all taken at one time, to a metric of the rollout's first run.
func addVerdicts(r *model.Rollout, metric int, at int64, verdicts ...model.Verdict) {
	m := &r.Runs[0].Metrics[metric]
	for _, v := range verdicts {
		m.Add(model.Measurement{At: at, Verdict: v, Detail: "detail of " + m.Name})
	}
	r.RecomputePhases(at)
}

func conditionNames(d rollout.Decision) (names []string) {
	for _, c := range d.Conditions {
		names = append(names, c.Name)
	}
	return names
}

func TestDecide_Rules(t *testing.T) {
	const metric = `interval: 10s, failureCondition: "result > 1", successCondition: "result < 1", ` + webSource
	base := mustParsePlan(t, planHeaderForFlagF+"steps: [{setWeight: 10}, {hold: 1m}, {setWeight: 100}, {hold: 1m}]\n"+
		"analysis: {dryRun: [dry], background: {metrics: [{name: a, "+metric+"}, {name: b, "+metric+"}, {name: dry, "+metric+"}]}}")
	const a, b, dry = 0, 1, 2
	const success, failure, noData, queryError = model.VerdictSuccessful, model.VerdictFailed, model.VerdictNoData, model.VerdictError
	const during, overdue = holdStart + 5000, holdEnd + 600_001
	healthy := func(r *model.Rollout, _ *rollout.Gates) {
		addVerdicts(r, a, holdEnd, success)
		addVerdicts(r, b, holdEnd, success)
	}
	pause := func(r *model.Rollout, reason model.Reason) {
		r.Phase, r.Reason, r.Waits = model.PhasePaused, reason, []model.Wait{{Reason: reason}}
	}
	for name, c := range map[string]struct {
		now        int64
		plan       func(p *model.Plan)
		state      func(r *model.Rollout, g *rollout.Gates)
		rule       string
		move       model.RolloutAction
		pause      model.Reason
		why        string // a regular expression
		wake       int64  // 0: not checked
		conditions []string
	}{
		"an ended rollout ignores a failure": {
			now: during, rule: rolloutrule.Ended, why: "has ended: aborted",
			state: func(r *model.Rollout, _ *rollout.Gates) {
				addVerdicts(r, a, during, failure)
				r.Phase = model.PhaseAborted
			},
		},
		"a failure names its condition": {
			now: during, rule: rolloutrule.Failure, move: model.RolloutActionRollback,
			why: `^metric b is Failed: .*it measured Failed \(detail of b\) against failureCondition result > 1$`,
			state: func(r *model.Rollout, _ *rollout.Gates) {
				addVerdicts(r, b, during, failure)
			},
		},
		"a failure states the values of both cohorts": {
			now: during, rule: rolloutrule.Failure, move: model.RolloutActionRollback, why: `it measured 2 \(stable: 0.5\) against`,
			state: func(r *model.Rollout, _ *rollout.Gates) {
				addVerdicts(r, a, during, failure)
				last := r.Runs[0].Metrics[a].Newest()
				last.Value, last.Stable = "2", "0.5"
			},
		},
		"an inconclusive metric names its success condition": {
			now: during, rule: rolloutrule.Inconclusive, move: model.RolloutActionHold, pause: model.ReasonInconclusive,
			why: `it measured Inconclusive against successCondition result < 1$`,
			state: func(r *model.Rollout, _ *rollout.Gates) {
				addVerdicts(r, a, during, model.VerdictInconclusive)
				r.Runs[0].Metrics[a].Newest().Detail = ""
			},
		},
		"a run that an operator has overridden decides nothing": {
			now: during, rule: rolloutrule.StepPending,
			state: func(r *model.Rollout, _ *rollout.Gates) {
				addVerdicts(r, a, during, failure)
				r.Runs[0].Phase = model.RunOverridden
			},
		},
		"a weight step needs no evidence": {
			now: during, rule: rolloutrule.Advance, move: model.RolloutActionAdvance, why: "its weight is live",
			state: func(r *model.Rollout, _ *rollout.Gates) { r.Phase, r.Step = model.PhaseProgressing, 2 },
		},
		"a failure pauses only once": {
			now: during, rule: rolloutrule.Failure, why: "metric a is Failed",
			plan: func(p *model.Plan) { p.OnFailure = model.OnPause },
			state: func(r *model.Rollout, _ *rollout.Gates) {
				addVerdicts(r, a, during, failure)
				pause(r, model.ReasonFailed)
			},
		},
		"the first measurement without data only waits": {
			now: during, rule: rolloutrule.Inconclusive, why: "^no data for a yet$",
			state: func(r *model.Rollout, _ *rollout.Gates) { addVerdicts(r, a, during, noData) },
		},
		"a metric with data does not end that wait": {
			now: during, rule: rolloutrule.Inconclusive, why: "^no data for a yet$",
			state: func(r *model.Rollout, _ *rollout.Gates) {
				addVerdicts(r, a, during, noData)
				addVerdicts(r, b, during, success, success)
			},
		},
		"a dry run does not end that wait": {
			now: during, rule: rolloutrule.Inconclusive, why: "^no data for a yet$",
			state: func(r *model.Rollout, _ *rollout.Gates) {
				addVerdicts(r, a, during, noData)
				addVerdicts(r, dry, during, noData, noData)
			},
		},
		"the second measurement without data pauses": {
			now: during, rule: rolloutrule.Inconclusive, move: model.RolloutActionHold, pause: model.ReasonNoData,
			why:   "^no data for a; detail of a$",
			state: func(r *model.Rollout, _ *rollout.Gates) { addVerdicts(r, a, during, noData, noData) },
		},
		"version 1 replaces a pause reason only with a more serious one": {
			now: during, rule: rolloutrule.Paused, why: "paused: deadline",
			state: func(r *model.Rollout, g *rollout.Gates) {
				addVerdicts(r, a, during, noData)
				pause(r, model.ReasonDeadline)
				g.Version = 1
			},
		},
		"a provider error is reported during the hold": {
			now: during, rule: rolloutrule.StepPending, why: "^the wait has 55s left$", conditions: []string{rollout.ProviderDown},
			state: func(r *model.Rollout, _ *rollout.Gates) { addVerdicts(r, a, during, queryError) },
		},
		"throttling is reported": {
			now: during, rule: rolloutrule.StepPending, conditions: []string{rollout.ProviderDown},
			state: func(r *model.Rollout, _ *rollout.Gates) {
				addVerdicts(r, dry, during, noData)
				r.Runs[0].Metrics[dry].Newest().Detail = "throttled: no query is sent for 5s"
			},
		},
		"a hold without evidence waits": {
			now: overdue - 1, rule: rolloutrule.EvidenceMissing, why: "no success since the last raise: a, b$",
			conditions: []string{rollout.EvidenceMissing},
		},
		"the deadline marks the rollout as stalled": {
			now: overdue, rule: rolloutrule.Deadline, move: model.RolloutActionStall, why: "progress deadline of 10m",
			conditions: []string{rollout.EvidenceMissing, rollout.Stalled},
		},
		"the deadline pauses if the plan specifies it": {
			now: overdue, rule: rolloutrule.Inconclusive, move: model.RolloutActionHold, pause: model.ReasonDeadline,
			plan:       func(p *model.Plan) { p.OnDeadline = model.OnPause },
			conditions: []string{rollout.EvidenceMissing, rollout.Stalled},
		},
		"a stalled rollout stays marked after its deadline has restarted": {
			now: overdue, rule: rolloutrule.EvidenceMissing, conditions: []string{rollout.EvidenceMissing, rollout.Stalled},
			state: func(r *model.Rollout, _ *rollout.Gates) { r.Stalled, r.ClockFrom = true, overdue },
		},
		"version 1 does not restart the deadline": {
			now: overdue, rule: rolloutrule.Deadline, move: model.RolloutActionStall,
			conditions: []string{rollout.EvidenceMissing, rollout.Stalled},
			state:      func(r *model.Rollout, g *rollout.Gates) { r.ClockFrom, g.Version = overdue, 1 },
		},
		"the deadline does not run during a pause": {
			now: overdue, rule: rolloutrule.Paused, why: "paused: manual",
			state: func(r *model.Rollout, _ *rollout.Gates) { pause(r, model.ReasonManual) },
		},
		"the deadline does not run during a freeze": {
			now: overdue, rule: rolloutrule.Blocked, why: "frozen: incident", conditions: []string{rollout.Frozen},
			state: func(_ *model.Rollout, g *rollout.Gates) { g.Frozen = &model.Frozen{Reason: "incident"} },
		},
		"the deadline does not run during a fast burn": {
			now: overdue, rule: rolloutrule.Blocked, why: "budget is burning", conditions: []string{rollout.BudgetBurning},
			state: func(_ *model.Rollout, g *rollout.Gates) { g.Burn.Tier = model.BurnPage },
		},
		"an exhausted budget blocks": {
			now: holdEnd, rule: rolloutrule.Blocked, why: "budget is burning", conditions: []string{rollout.BudgetBurning},
			state: func(r *model.Rollout, g *rollout.Gates) { healthy(r, g); g.Burn.Tier = model.BurnExhausted },
		},
		"a burn after the raise to all users rolls back": {
			now: during, rule: rolloutrule.Failure, move: model.RolloutActionRollback, conditions: []string{rollout.BudgetBurning},
			state: func(r *model.Rollout, g *rollout.Gates) {
				r.Weight, g.Burn = model.All, model.Burn{Tier: model.BurnPage, Long: 3_600_000, At: during}
			},
		},
		"a timed freeze wakes at its end": {
			now: holdEnd, rule: rolloutrule.Blocked, wake: holdEnd + 1, conditions: []string{rollout.Frozen},
			state: func(r *model.Rollout, g *rollout.Gates) {
				healthy(r, g)
				addVerdicts(r, dry, holdEnd, success)
				g.Frozen = &model.Frozen{Until: holdEnd + 1}
			},
		},
		"a proxy that lags blocks": {
			now: holdEnd, rule: rolloutrule.Blocked, why: "web-1", conditions: []string{rollout.ProxiesBehind},
			state: func(r *model.Rollout, g *rollout.Gates) { healthy(r, g); g.Proxies = "web-1" },
		},
		"a hold with evidence advances": {
			now: holdEnd, rule: rolloutrule.Advance, move: model.RolloutActionAdvance, why: "the evidence is there", state: healthy,
		},
		"more errors than successes pause": {
			now: holdEnd, rule: rolloutrule.EvidenceMissing, move: model.RolloutActionHold, pause: model.ReasonInconclusive,
			state: func(r *model.Rollout, g *rollout.Gates) {
				addVerdicts(r, a, during, queryError, queryError)
				healthy(r, g)
			},
		},
		"version 1 ignores earlier errors": {
			now: holdEnd, rule: rolloutrule.Advance, move: model.RolloutActionAdvance,
			state: func(r *model.Rollout, g *rollout.Gates) {
				addVerdicts(r, a, during, queryError, queryError)
				healthy(r, g)
				g.Version = 1
			},
		},
		"an undecided measurement withdraws earlier successes": {
			now: holdEnd, rule: rolloutrule.EvidenceMissing, why: "raise: a$", conditions: []string{rollout.EvidenceMissing},
			state: func(r *model.Rollout, g *rollout.Gates) {
				healthy(r, g)
				addVerdicts(r, a, holdEnd, model.VerdictUndecided)
			},
		},
		"version 4 keeps those successes": {
			now: holdEnd, rule: rolloutrule.Advance, move: model.RolloutActionAdvance,
			state: func(r *model.Rollout, g *rollout.Gates) {
				healthy(r, g)
				addVerdicts(r, a, holdEnd, model.VerdictUndecided)
				g.Version = 4
			},
		},
		"version 3 advances although the end of the hold is not measured": {
			now: holdEnd, rule: rolloutrule.Advance, move: model.RolloutActionAdvance,
			state: func(r *model.Rollout, g *rollout.Gates) {
				addVerdicts(r, a, during, success)
				addVerdicts(r, b, during, success)
				g.Version = 3
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			p, g := *base, rollout.Gates{Version: fsm.StateVersion}
			if c.plan != nil {
				c.plan(&p)
			}
			r := holdingRollout(&p)
			if c.state != nil {
				c.state(r, &g)
			}
			d := rollout.Decide(time.UnixMilli(c.now), r, g)
			assert.Equal(t, []any{c.rule, c.move, c.pause}, []any{d.Rule, d.Action, d.Pause}, d.Why)
			assert.Regexp(t, c.why, d.Why)
			assert.Equal(t, c.conditions, conditionNames(d))
			if c.wake != 0 {
				assert.Equal(t, c.wake, d.Wake.UnixMilli())
			}
		})
	}
}

func TestDecide_FreezeConditionNamesActor(t *testing.T) {
	r := holdingRollout(mustParsePlan(t, planWithoutMetrics))
	for want, by := range map[string]model.Actor{"by ann: incident": defaultActor, "by system: incident": {Kind: model.ActorSystem}} {
		d := rollout.Decide(time.UnixMilli(holdStart), r, rollout.Gates{Frozen: &model.Frozen{By: by, Reason: "incident"}})
		assert.Equal(t, []rollout.Condition{{Name: rollout.Frozen, Why: want}}, d.Conditions)
		assert.Zero(t, d.Wake, "only an operator ends this freeze")
	}
}

func TestDecide_EarlyAdvanceNeedsMoreSuccessesThanErrors(t *testing.T) {
	p := mustParsePlan(t, planForFWithStepsAndMetric("{setWeight: 10}, {hold: 1m}, {setWeight: 100}, {hold: 1m}",
		`interval: 5s, consecutiveSuccessLimit: 1, failureCondition: "result > 1", `+webSource)+"earlyPromote: true")
	for errorCount, want := range map[int]string{1: rolloutrule.EarlyAdvance, 2: rolloutrule.StepPending} {
		r := holdingRollout(p)
		addVerdicts(r, 0, holdStart, append(slices.Repeat([]model.Verdict{model.VerdictError}, errorCount), model.VerdictSuccessful)...)
		assert.Equal(t, want, rollout.Decide(time.UnixMilli(holdStart), r, rollout.Gates{Version: fsm.StateVersion}).Rule)
		assert.NotEqual(t, rolloutrule.EarlyAdvance, rollout.Decide(time.UnixMilli(holdEnd), r, rollout.Gates{}).Rule, "nothing is skipped")
	}
}

func TestDecide_BurningBudgetBlocksEarlyAdvance(t *testing.T) {
	r := holdingRollout(mustParsePlan(t, planForFWithStepsAndMetric("{setWeight: 10}, {hold: 1m}, {setWeight: 100}, {hold: 1m}",
		`interval: 5s, consecutiveSuccessLimit: 1, failureCondition: "result > 1", `+webSource)+"earlyPromote: true"))
	addVerdicts(r, 0, holdStart, model.VerdictSuccessful)
	for want, burn := range map[string]model.Burn{rolloutrule.EarlyAdvance: {}, rolloutrule.Blocked: {Tier: model.BurnPage}} {
		assert.Equal(t, want, rollout.Decide(time.UnixMilli(holdStart), r, rollout.Gates{Version: fsm.StateVersion, Burn: burn}).Rule)
	}
}

func TestDecide_ReasonNamesKindOfStep(t *testing.T) {
	const analysis = `{analysis: {metrics: [{name: m, failureCondition: "result > 1", ` + webSource + `}]}}`
	for step, c := range map[string]struct {
		finish        func(r *model.Rollout)
		pending, done string
	}{
		"{approval: {count: 1}}": {
			func(r *model.Rollout) { r.Approvals = []model.Actor{defaultActor} }, "the step is not done", "it is approved",
		},
		analysis: {func(r *model.Rollout) {
			r.Runs = []model.Run{{ID: 1, Kind: model.RunInline, Step: 1, Attempt: 1, Phase: model.RunSuccessful}}
		}, "the analysis of this step has not finished", "its analysis was successful"},
	} {
		r := holdingRollout(mustParsePlan(t, planForFWithStepsAndMetric("{setWeight: 10}, "+step,
			`interval: 5s, failureCondition: "result > 1", `+webSource)))
		r.Phase, r.Runs = model.PhaseProgressing, nil
		assert.Equal(t, c.pending, rollout.Decide(time.UnixMilli(holdStart), r, rollout.Gates{}).Why)
		c.finish(r)
		assert.Equal(t, "the last step is done: "+c.done, rollout.Decide(time.UnixMilli(holdStart), r, rollout.Gates{}).Why)
	}
}

func TestDue_DependsOnLatestMeasurement(t *testing.T) {
	const at = holdStart + 7000
	for name, c := range map[string]struct {
		fields string
		last   model.Measurement
		want   int64 // 0: the metric has finished
	}{
		"the first follows the initial delay": {"interval: 1m, initialDelay: 5s", model.Measurement{}, holdStart + 5000},
		"a success waits for the interval":    {"interval: 1m", model.Measurement{Verdict: model.VerdictSuccessful}, at + 60_000},
		"an error is retried in 10 s":         {"interval: 1m", model.Measurement{Verdict: model.VerdictError}, at + 10_000},
		"so is throttling": {
			"interval: 1m", model.Measurement{Verdict: model.VerdictNoData, Detail: "throttled: for 5s"}, at + 10_000,
		},
		"so is a single measurement without data": {"count: 1", model.Measurement{Verdict: model.VerdictNoData}, at + 10_000},
		"the count is reached":                    {"interval: 1m, count: 1", model.Measurement{Verdict: model.VerdictSuccessful}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			r := holdingRollout(mustParsePlan(t,
				planForFWithStepsAndMetric("{setWeight: 10}, {hold: 1m}", c.fields+`, failureCondition: "result > 1", `+webSource)))
			m := &r.Runs[0].Metrics[0]
			if c.last.At = at; c.last.Verdict != "" {
				m.Add(c.last)
				r.RecomputePhases(at)
			}
			due, open := rollout.Due(r, &r.Runs[0], m)
			require.Equal(t, c.want != 0, open)
			if open {
				assert.Equal(t, c.want, due.UnixMilli())
			}
		})
	}
}

func TestDecide_DeadlineOfAnalysisStep(t *testing.T) {
	r := holdingRollout(mustParsePlan(t, planHeaderForFlagF+
		`steps: [{setWeight: 10}, {analysis: {metrics: [{name: m, failureCondition: "result > 1", `+webSource+"}]}}]"))
	r.Phase = model.PhaseProgressing
	assert.Equal(t, rolloutrule.StepPending, rollout.Decide(time.UnixMilli(holdStart+600_000), r, rollout.Gates{}).Rule)
	assert.Equal(t, model.RolloutActionStall, rollout.Decide(time.UnixMilli(holdStart+700_000), r, rollout.Gates{}).Action)
}

func TestDecide_DeadlineFollowsWaitForQueryWindow(t *testing.T) {
	const windowed = `failureCondition: "result[0] > 1", prometheus: {address: "http://p", query: "rate({{args.cohort}}[5m])"}`
	for metric, want := range map[string]string{
		windowed:       rolloutrule.EvidenceMissing,
		cohortBurnRate: rolloutrule.Deadline,
	} {
		r := rolloutWithMetric(t, metric)
		r.Note(model.Event{Kind: model.EventRolledBack, Attempt: 1, At: holdStart})
		r.Attempt = 2
		assert.Equal(t, want, rollout.Decide(time.UnixMilli(holdEnd+600_001), r, rollout.Gates{}).Rule, metric)
	}
}

func TestDecide_WaitsForTwoScrapesAtStart(t *testing.T) {
	for waited, want := range map[int64]model.RolloutAction{30_000: "", 70_000: model.RolloutActionHold} {
		r := rolloutWithMetric(t,
			`failureCondition: "result[0] > 1", prometheus: {address: "http://p", query: "rate({{args.cohort}}[1m])"}`)
		addVerdicts(r, 0, r.Since+1, model.VerdictNoData)
		addVerdicts(r, 0, r.Since+1+waited, model.VerdictNoData)
		d := rollout.Decide(time.UnixMilli(r.Since+1+waited), r, rollout.Gates{Version: fsm.StateVersion})
		require.Equal(t, want, d.Action, d.Why)
	}
}
