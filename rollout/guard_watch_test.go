package rollout_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func (w *world) servesFlag(key string) bool {
	env, _ := w.store.State().Environment(dev.Tenant, dev.Environment)
	_, _, ok := env.Snapshot().Flag(key)
	return ok
}

func TestGuard_DefaultKeepsWriteIfMetricWasFailing(t *testing.T) {
	const ok, mild, bad = 0, 0.1, 0.5
	for name, c := range map[string]struct {
		before float64
		after  []float64 // one for each interval; the last one stays
		want   model.GuardStatus
	}{
		"fails with the write":     {ok, []float64{bad}, model.GuardReverted},
		"keeps failing":            {bad, []float64{bad}, model.GuardInconclusive},
		"recovers":                 {bad, []float64{bad, bad, ok}, model.GuardPassed},
		"recovers unevenly":        {bad, []float64{bad, ok, bad, ok, ok, bad, ok}, model.GuardPassed},
		"recovers and fails again": {bad, []float64{bad, ok, ok, ok, bad}, model.GuardInconclusive},
		"relapses briefly":         {bad, []float64{bad, ok, ok, ok, mild, mild, ok}, model.GuardPassed},
		"relapses mildly":          {bad, []float64{bad, ok, ok, ok, mild}, model.GuardInconclusive},
		"relapses gradually":       {bad, []float64{bad, ok, ok, ok, mild, mild, bad}, model.GuardInconclusive},
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.guardAllWritesForOneMinute()
				w.advanceTime(time.Minute)
				w.setMetricProvider(constantProvider(c.before))
				w.advanceTime(7 * time.Second)
				w.setMetricProvider(constantProvider(c.after[0]))
				w.createFlagServingOff("f")
				for _, value := range c.after[1:] {
					w.advanceTime(2500 * time.Millisecond)
					w.setMetricProvider(constantProvider(value))
					w.advanceTime(2500 * time.Millisecond)
				}
				w.advanceTime(2 * time.Minute)
				assert.Equal(t, c.want, w.guards()[0].Status, w.guards()[0].Reason)
				assert.Equal(t, c.want != model.GuardReverted, w.servesFlag("f"))
				assert.Equal(t, c.want == model.GuardInconclusive, w.guards()[0].FailingAndLive())
			})
		})
	}
}

func TestGuard_CountsTimeUnderKill(t *testing.T) {
	statusByKillTime := map[time.Duration]model.GuardStatus{
		28 * time.Second: model.GuardPassed, 32 * time.Second: model.GuardInconclusive,
	}
	for killed, want := range statusByKillTime {
		withController(t, func(w *world) {
			w.guardAllWritesForOneMinute()
			w.createFlagServingOff("f")
			w.advanceTime(6 * time.Second)
			w.mustApply(fsm.Kill{Scope: dev, Key: "f"})
			w.advanceTime(killed)
			w.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(model.Duration(0))}})
			w.mustApply(fsm.Unkill{Scope: dev, Key: "f"})
			w.advanceTime(time.Minute)
			assert.Equal(t, want, w.guards()[0].Status, "killed for %s", killed)
		})
	}
}

// slowClients have applied the revisions up to applied.
type slowClients struct {
	*world
	applied atomic.Uint64
}

func (c *slowClients) AwaitRevision(_ context.Context, _ model.Scope, revision uint64, _ time.Duration) (bool, error) {
	return c.applied.Load() < revision, nil
}

func TestGuard_CountsTimeWithLaggingClients(t *testing.T) {
	withController(t, func(w *world) {
		clients := &slowClients{world: w}
		w.advanceTime(time.Second) // the controller is idle
		w.controller.Clients = clients
		w.guardAllWritesForOneMinute()
		for _, key := range []string{"prompt", "late", "too-late"} {
			w.createFlagServingOff(key)
		}
		guards := w.guards()
		clients.applied.Store(guards[2].Revision)
		w.advanceTime(20 * time.Second)
		clients.applied.Store(guards[1].Revision)
		w.electNewLeader()
		w.advanceTime(20 * time.Second)
		clients.applied.Store(guards[0].Revision)
		w.advanceTime(time.Minute)
		guards = w.guards()
		require.Equal(t, []model.GuardStatus{model.GuardPassed, model.GuardPassed, model.GuardInconclusive},
			[]model.GuardStatus{guards[2].Status, guards[1].Status, guards[0].Status})
		assert.Contains(t, guards[0].Reason, "most clients")
	})
}

// describedClients are slowClients that also name what lags.
type describedClients struct{ *slowClients }

func (describedClients) DescribeLag(context.Context, model.Scope, uint64, time.Duration) (string, error) {
	return "not confirmed by edge eu-1", nil
}

func TestGuard_NamesWhatLacksWrite(t *testing.T) {
	withController(t, func(w *world) {
		w.whileStopped(func() { w.controller.Clients = describedClients{&slowClients{world: w}} })
		w.guardAllWritesForOneMinute()
		w.createFlagServingOff("f")
		w.advanceTime(70 * time.Second)
		assert.Equal(t, model.GuardInconclusive, w.guards()[0].Status)
		assert.Contains(t, w.guards()[0].Reason, "not confirmed by edge eu-1")
	})
}

// uncheckableClients fail every check until a time.
type uncheckableClients struct {
	*world
	until time.Time
}

func (c *uncheckableClients) AwaitRevision(context.Context, model.Scope, uint64, time.Duration) (bool, error) {
	if time.Now().Before(c.until) {
		return false, errors.New("the clients are unknown")
	}
	return false, nil
}

func TestGuard_DoesNotPassWithoutCheckOfClients(t *testing.T) {
	for outage, want := range map[time.Duration]model.GuardStatus{time.Minute: model.GuardPassed, time.Hour: model.GuardInconclusive} {
		withController(t, func(w *world) {
			w.advanceTime(time.Second) // the controller is idle
			w.controller.Clients = &uncheckableClients{world: w, until: time.Now().Add(outage)}
			w.guardAllWritesForOneMinute()
			w.createFlagServingOff("f")
			w.advanceTime(80 * time.Second)
			assert.Equal(t, want, w.guards()[0].Status, w.guards()[0].Reason)
		})
	}
}

func TestGuard_MeasuringAgainTakesNoNewBaseline(t *testing.T) {
	const ok, bad = 0, 0.5
	for name, c := range map[string]struct {
		wait          time.Duration // before the write
		before, again float64
		want          model.GuardStatus
	}{
		"healthy before": {time.Minute, ok, bad, model.GuardReverted},
		"no baseline":    {0, bad, bad, model.GuardReverted},
		"failing before": {time.Minute, bad, bad, model.GuardInconclusive},
		"recovered":      {time.Minute, bad, ok, model.GuardPassed},
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				w.guardAllWritesForOneMinute()
				if c.wait > 0 {
					w.setMetricProvider(constantProvider(c.before))
					w.advanceTime(c.wait + time.Second)
				}
				w.setMetricProvider(constantProvider(ok))
				w.createFlagServingOff("f")
				w.advanceTime(time.Second)
				id := w.guards()[0].ID
				w.mustApply(fsm.EndGuard{Scope: dev, ID: id, Cancel: true})
				w.setMetricProvider(constantProvider(c.again))
				w.advanceTime(time.Minute)
				w.mustApply(fsm.ResolveGuard{Scope: dev, ID: id})
				w.advanceTime(2 * time.Minute)
				assert.Equal(t, c.want, w.guards()[0].Status, w.guards()[0].Reason)
				assert.Equal(t, c.want != model.GuardReverted, w.servesFlag("f"))
			})
		})
	}
}

func TestGuard_GapIsFailingBaselineIfDataIsRequired(t *testing.T) {
	for noData, failingBefore := range map[string]bool{model.NoDataFail: true, model.NoDataPass: false} {
		withController(t, func(w *world) {
			plan := guardPlan()
			plan.Analysis.Background.Metrics[0].NoData = noData
			w.setMetricProvider(constantProvider())
			w.guardAllWritesWith(plan)
			w.advanceTime(7 * time.Second)
			w.createFlagServingOff("f")
			w.advanceTime(2 * time.Second)
			m := w.guards()[0].Metrics[0]
			assert.Equal(t, []bool{failingBefore, failingBefore}, []bool{m.FailingBefore, m.Before != nil}, noData)
			assert.True(t, w.servesFlag("f"), noData)
		})
	}
}

func TestGuard_StateMachineDecidesBeforeVersion7(t *testing.T) {
	for name, c := range map[string]struct {
		version       int
		before, after float64
		baseline      string // empty if none is stored
		want          model.GuardStatus
	}{
		"version 5, healthy":              {5, 0, 0, "", model.GuardPassed},
		"version 5, failing before":       {5, 0.5, 0.5, "", model.GuardInconclusive},
		"version 6, healthy":              {6, 0, 0, "[0]", model.GuardPassed},
		"version 6, fails with the write": {6, 0, 0.5, "[0]", model.GuardReverted},
		"version 6, failing before":       {6, 0.5, 0.5, "[0.5]", model.GuardInconclusive},
	} {
		t.Run(name, func(t *testing.T) {
			withObservedController(t, c.version, nil, func(w *observedWorld) {
				w.whileStopped(func() { w.providerDelay = time.Second })
				w.setMetricProvider(constantProvider(c.before))
				w.guardAllWritesForOneMinute()
				w.advanceTime(7 * time.Second)
				w.setMetricProvider(constantProvider(c.after))
				w.createFlagServingOff("f")
				w.advanceTime(500 * time.Millisecond)
				assert.LessOrEqual(t, len(proposedCommands[fsm.Measured](w)), 1, "the baseline is proposed once")
				w.advanceTime(70 * time.Second)
				g, baseline := w.guards()[0], ""
				if before := g.Metrics[0].Before; before != nil {
					baseline = before.Value
				}
				assert.Equal(t, c.baseline, baseline)
				assert.Equal(t, c.want, g.Status, g.Reason)
			})
		})
	}
}

func TestGuard_SamplesCurrentVersionOfTemplate(t *testing.T) {
	withController(t, func(w *world) {
		w.setMetricProvider(cohortSource([]float64{0}, []float64{0.5}))
		w.guardAllWritesForOneMinute()
		w.advanceTime(time.Second)
		plan := guardPlan()
		plan.Analysis.Background.Metrics[0].Prometheus.Query = "errors{variant='off'}"
		w.guardAllWritesWith(plan)
		w.advanceTime(6 * time.Second)
		assert.Equal(t, "[0.5]", w.writeTimeout("30s", "", 0).Metrics[0].Before.Value)
	})
}

func TestGuard_SamplesForScheduledRequest(t *testing.T) {
	for name, c := range map[string]struct {
		hasDefault bool
		guardFor   model.Duration
		want       int
	}{
		"a guarded request":                 {false, 60_000, 1},
		"the template of the default guard": {true, 60_000, 1},
		"the guard is off":                  {false, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
				w.whileStopped(func() {
					template := &model.PlanTemplate{Key: "standard", Default: true, Plan: guardPlan()}
					w.mustApply(fsm.PutTemplate{Scope: dev, Template: template})
					if c.hasDefault {
						w.guardAllWritesForOneMinute()
					}
					request := fsm.OpenChange{Scope: dev, Title: "t", Commands: []fsm.Command{ownedFlagCommand(t, "f", "team")}}
					_, err := w.tryApplyGuarded(request, &model.GuardOptions{For: c.guardFor})
					require.NoError(t, err)
					w.scheduleNewestChange()
				})
				w.advanceTime(500 * time.Millisecond)
				assert.Equal(t, c.want, w.queryCount())
			})
		})
	}
}

func TestGuard_RecentFailureOfAnotherGuardIsBaseline(t *testing.T) {
	// The first guard starts after 6 s, and its second query, which fails, lasts from 11 s to 12 s. A sample is taken every 5 s.
	const failsAt, errorsBegin = 12 * time.Second, 11250 * time.Millisecond
	for name, c := range map[string]struct {
		isSampled bool
		template  string
		writeAt   time.Duration
		want      model.Verdict // empty if there is no baseline
	}{
		"it is the only measurement":       {false, "standard", failsAt + time.Second, model.VerdictFailed},
		"it is newer than the last sample": {true, "standard", failsAt + time.Second, model.VerdictFailed},
		"it belongs to another template":   {false, "other", failsAt + time.Second, ""},
		"it is too old":                    {false, "standard", failsAt + 16*time.Second, ""},
		"it follows the write":             {false, "standard", failsAt - 500*time.Millisecond, ""},
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(w *world) {
				write := func(key, template string) {
					options := &model.GuardOptions{For: 60_000, Template: template}
					_, err := w.tryApplyGuarded(putBooleanCommand(t, key, `,"enabled":true`), options)
					require.NoError(t, err)
				}
				w.whileStopped(func() { w.providerDelay = time.Second })
				for _, key := range []string{"standard", "other"} {
					w.mustApply(fsm.PutTemplate{Scope: dev, Template: &model.PlanTemplate{Key: key, Plan: guardPlan()}})
				}
				if c.isSampled {
					w.guardAllWritesForOneMinute()
				}
				w.advanceTime(6 * time.Second)
				write("first", "standard")
				w.advanceTime(errorsBegin - 6*time.Second)
				w.setMetricProvider(constantProvider(0.5))
				w.advanceTime(c.writeAt - errorsBegin)
				write("second", c.template)
				w.advanceTime(3 * time.Second)
				require.Equal(t, model.GuardReverted, w.guards()[1].Status)
				var got model.Verdict
				if before := w.guards()[0].Metrics[0].Before; before != nil {
					got = before.Verdict
				}
				assert.Equal(t, c.want, got)
			})
		})
	}
}

func TestGuard_SlowBaselineQueryIsFollowedAtOnce(t *testing.T) {
	withController(t, func(w *world) {
		w.whileStopped(func() { w.providerDelay = 7 * time.Second }) // longer than the interval
		w.guardAllWritesForOneMinute()
		w.advanceTime(22 * time.Second)
		assert.Equal(t, 3, w.queryCount())
	})
}

// scriptedClients respond to each check with the next function, and then repeat the last one.
type scriptedClients struct {
	*world
	checks    atomic.Int32
	responses []func(ctx context.Context) (lagging bool, err error)
}

func (c *scriptedClients) AwaitRevision(ctx context.Context, _ model.Scope, _ uint64, _ time.Duration) (bool, error) {
	return c.responses[min(int(c.checks.Add(1)), len(c.responses))-1](ctx)
}

func TestGuard_RecordsResultOfClientChecks(t *testing.T) {
	type check = func(context.Context) (bool, error)
	delivered := func(context.Context) (bool, error) { return false, nil }
	lagging := func(context.Context) (bool, error) { return true, nil }
	fails := func(context.Context) (bool, error) { return false, errors.New("the clients are unknown") }
	hangs := func(ctx context.Context) (bool, error) { <-ctx.Done(); return false, ctx.Err() }
	for name, c := range map[string]struct {
		version   int
		responses []check
		want      model.GuardDelivery
		checks    int32 // 0: not compared
		warns     bool
	}{
		"a delivered write is checked once":         {6, []check{delivered}, model.GuardDelivered, 1, false},
		"checks do not overlap":                     {6, []check{hangs}, "", 1, false},
		"a lagging write is checked every second":   {6, []check{lagging}, model.GuardLagging, 80, false},
		"every check fails":                         {6, []check{fails}, model.GuardUnchecked, 0, true},
		"version 5 counts failed checks as lagging": {5, []check{fails}, model.GuardLagging, 0, true},
		"a failed check keeps an earlier result":    {6, []check{lagging, fails}, model.GuardLagging, 0, true},
	} {
		t.Run(name, func(t *testing.T) {
			withObservedController(t, c.version, nil, func(w *observedWorld) {
				clients := &scriptedClients{world: w.world, responses: c.responses}
				w.whileStopped(
					func() { w.controller.Clients, w.providerDelay = clients, 29*time.Second }) // the guard outlasts its duration
				w.guardAllWritesForOneMinute()
				w.createFlagServingOff("f")
				w.advanceTime(80 * time.Second)
				w.close()
				assert.Equal(t, c.want, w.guards()[0].Exposure.Delivery)
				assert.Equal(t, c.warns, strings.Contains(w.logText(), "cannot check whether clients"))
				if c.checks > 0 {
					assert.InEpsilon(t, c.checks, clients.checks.Load(), 0.05)
				}
			})
		})
	}
}

func TestGuard_BaselineMustEndShortlyBeforeWrite(t *testing.T) {
	for name, prepare := range map[string]func(w *world){
		"it ends after the write": func(w *world) {
			w.whileStopped(func() { w.providerDelay = 2 * time.Second })
			w.guardAllWritesForOneMinute()
			w.advanceTime(time.Second)
		},
		"it is older than two intervals and a timeout": func(w *world) {
			w.guardAllWritesForOneMinute()
			w.advanceTime(time.Second)
			w.setMetricProvider(constantProvider())
			w.advanceTime(16 * time.Second)
			w.setMetricProvider(constantProvider(0.5))
		},
	} {
		withController(t, func(w *world) {
			w.setMetricProvider(constantProvider(0.5))
			prepare(w)
			w.createFlagServingOff("f")
			w.advanceTime(1500 * time.Millisecond)
			w.wakeController()
			w.advanceTime(1500 * time.Millisecond)
			assert.Equal(t, model.GuardReverted, w.guards()[0].Status, name)
		})
	}
}

func TestGuard_NoBaselinesWithoutDefaultGuard(t *testing.T) {
	withController(t, func(w *world) {
		w.mustApply(fsm.PutTemplate{Scope: dev, Template: &model.PlanTemplate{Key: "standard", Default: true, Plan: guardPlan()}})
		w.createFlagServingOff("f")
		w.startRollout(planWithoutMetrics)
		w.advanceTime(10 * time.Second)
		assert.Zero(t, w.queryCount())
	})
}

func TestGuard_RestartProposesNoBaseline(t *testing.T) {
	withObservedController(t, fsm.StateVersion, nil, func(w *observedWorld) {
		w.whileStopped(func() {
			w.guardAllWritesForOneMinute()
			w.createFlagServingOff("f")
			w.mustApply(fsm.EndGuard{Scope: dev, ID: w.guards()[0].ID, Cancel: true})
		})
		w.advanceTime(7 * time.Second)
		w.mustApply(fsm.ResolveGuard{Scope: dev, ID: w.guards()[0].ID})
		w.advanceTime(2 * time.Second)
		assert.Equal(t, 1, w.guards()[0].Metrics[0].State.Count)
		assert.Nil(t, w.guards()[0].Metrics[0].Before)
	})
}

func TestGuard_RecordsKillThatMasksWrite(t *testing.T) {
	for _, version := range []int{5, fsm.StateVersion} {
		withObservedController(t, version, nil, func(w *observedWorld) {
			w.writeGuardedBy("errors")
			w.advanceTime(2 * time.Second)
			w.mustApply(fsm.Kill{Scope: dev, Key: "f"})
			w.advanceTime(time.Second)
			assert.Contains(t, w.guards()[0].Exposure.Mask, "kill", "version %d", version)
		})
	}
}
