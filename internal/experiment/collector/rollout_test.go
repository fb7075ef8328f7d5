package collector_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/collector"
	"github.com/hoistflags/hoist/internal/experiment/outcomes"
	"github.com/hoistflags/hoist/rollout"
)

// startBannerRolloutWithErrorMetric starts a guarded rollout of another flag, whose users are counted within five minutes.
func (c *cluster) startBannerRolloutWithErrorMetric(steps string) (id string) {
	c.mustApply(fsm.StartRollout{Scope: dev, Plan: c.createBannerFlagAndPlan(steps)})
	env, _ := c.store.State().Environment(dev.Tenant, dev.Environment)
	return env.LiveRollouts()[0].ID
}

// createBannerFlagAndPlan creates the prerequisites of a rollout and returns its plan, without starting it.
func (c *cluster) createBannerFlagAndPlan(steps string) *model.Plan {
	flag, err := evaluator.DecodeFlag(
		[]byte(
			`{"key":"banner","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"off"}}`,
		))
	require.NoError(c.t, err)
	c.mustApply(fsm.PutFlag{Scope: dev, Flag: flag})
	c.mustApply(fsm.PutMetric{
		Scope: dev, Metric: &model.OutcomeMetric{
			Key: "errors", Kind: model.OutcomeRate, Event: "error", Good: model.GoodDown,
			Window: model.Duration(5 * time.Minute / time.Millisecond),
		},
	})
	plan, err := rollout.ParsePlan([]byte(`{name: banner, flag: banner, target: {variant: "on"}, steps: ` + steps + `,
		analysis: {background: {startingStep: 1, metrics: [{name: errors, interval: 30s, outcomes: {metric: errors}}]}}}`))
	require.NoError(c.t, err)
	return plan
}

func (c *cluster) rollout(id string) *model.Rollout {
	env, _ := c.store.State().Environment(dev.Tenant, dev.Environment)
	r, ok := env.Rollout(id)
	require.True(c.t, ok)
	return r
}

func (c *cluster) bannerExposureOfUser(id string, i int, variant string) collector.Events {
	return collector.Events{
		Exposures: []collector.Exposure{{Flag: "banner", Variant: variant, Label: c.rollout(id).Label(), Units: userUnits(i)}},
	}
}

// A weight increase moves users from the stable variant to the candidate. Their later errors must not count against the stable variant.
func TestRecord_CandidateErrorsDoNotCountForStable(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	id := c.startBannerRolloutWithErrorMetric(`[{setWeight: 10}, {hold: 10m}, {setWeight: 90}, {hold: 10m}]`)
	s := c.startServer()
	s.isLeader = true
	for i := range 20 { // one a minute with each variant
		c.now = c.now.Add(30 * time.Second)
		s.sendEvents(c.bannerExposureOfUser(id, i, []string{"off", "on"}[i%2]))
	}
	for range 2 {
		c.mustApply(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionPromote, Reason: "test"})
	}
	for i := range 20 { // all users now get the candidate, and an error
		s.sendEvents(collector.Events{Outcomes: []collector.Outcome{{Event: "error", Units: userUnits(i)}}})
	}
	c.now = c.now.Add(time.Hour)
	s.Record(t.Context())
	r := c.rollout(id)
	require.Equal(t, model.Percent(90_000), r.Weight)
	require.Equal(t, []int64{5, 4}, r.Rounds[0].Users, "those whose window was over")
	require.Zero(t, r.Compared[0].Arms[0].Events)
}

// The rollout is never promoted. It keeps checking for harm, but must not fill the disks.
func TestRecord_PausedRolloutRetainsEventsForOneWeek(t *testing.T) {
	c := newClusterWithCheckoutExperiment(t)
	c.transitionExperiment(model.ExperimentKeep)
	c.startBannerRolloutWithErrorMetric(`[{setWeight: 10}, {hold: {}}, {setWeight: 100}, {hold: 10m}]`)
	s := c.startServer()
	const day = 24 * time.Hour
	for after, want := range map[time.Duration]time.Time{
		6 * day:  startTime,
		30 * day: startTime.Add(23*day - 5*time.Minute - outcomes.Late),
	} {
		c.now = startTime.Add(after)
		s.Record(t.Context())
		require.Equal(t, want.UTC(), s.forgottenBefore.UTC(), after)
	}
}
