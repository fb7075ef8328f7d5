package guardrule

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// environmentWithWrites returns an environment in which the flag beta was created and changed, and the flag fresh was created and
// described, and those revisions.
func environmentWithWrites(t *testing.T) (state *fsm.State, env *fsm.Environment, revisions []uint64) {
	store, dev := fsm.NewStore(), model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}
	commands := fsm.BootstrapCommands("a", "0192f000-0000-7000-8000-000000000002", "0192f000-0000-7000-8000-000000000001")
	for i, key := range []string{"beta", "beta", "fresh", "fresh"} {
		f, err := evaluator.DecodeFlag(fmt.Appendf(nil, `{"key":%q,"description":"%d","type":"boolean","enabled":true,"off":"on",
			"variants":[{"key":"on","value":true},{"key":"off","value":false}],"default":{"variant":%q}}`,
			key, i, []string{"off", "on"}[min(i, 1)]))
		require.NoError(t, err)
		commands = append(commands, fsm.PutFlag{Scope: dev, Flag: f})
		revisions = append(revisions, uint64(len(commands)))
	}
	for i, c := range commands {
		encoded, err := fsm.EncodeCommand(c)
		require.NoError(t, err)
		p := fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: encoded, At: 1}
		require.NoError(t, store.Apply([]fsm.Entry{{Index: uint64(i + 1), Term: 1, Data: p.Encode()}})[0].Err)
	}
	env, _ = store.State().Environment(dev.Tenant, dev.Environment)
	return store.State(), env, revisions
}

func TestNextCommand_NamesOneCommandThatApplies(t *testing.T) {
	state, env, revisions := environmentWithWrites(t)
	failing := []model.GuardMetric{{State: model.MetricState{Phase: model.RunFailed}}}
	improved := []model.GuardMetric{{
		Spec: model.Metric{FailureCondition: "result > 0.05"}, Before: &model.Measurement{Value: "0.6"},
		State: model.MetricState{Phase: model.RunFailed, Last: []model.Measurement{{Value: "0.4", Verdict: model.VerdictFailed}}},
	}}
	beta, both := []string{"flag/beta"}, []string{"flag/beta", "flag/fresh"}
	for name, c := range map[string]struct {
		guard model.Guard
		want  string
	}{
		"reverted":   {model.Guard{Status: model.GuardReverted, Retained: true, Objects: beta}, ""},
		"unverified": {model.Guard{Status: model.GuardNoData, Retained: true, Revision: revisions[1], Objects: beta}, "hoist guard measure 7 --wait"},
		"changed since": {
			model.Guard{Status: model.GuardNoData, Retained: true, Revision: revisions[0], Objects: beta}, "hoist guard accept 7",
		},
		"a failing edit": {
			model.Guard{Status: model.GuardInconclusive, Metrics: failing, Revision: revisions[1], Objects: beta},
			fmt.Sprintf("hoist flag restore beta --revision %d -e dev", revisions[0]),
		},
		"a failing disable": {
			model.Guard{Status: model.GuardInconclusive, Metrics: failing, Mitigation: true, Retained: true, Revision: revisions[1], Objects: beta},
			"hoist guard measure 7 --wait",
		},
		"a failing new flag": {
			model.Guard{Status: model.GuardConflict, Revision: revisions[2], Objects: both[1:]}, "hoist flag kill fresh -e dev",
		},
		"undone since": {model.Guard{Status: model.GuardConflict, Revision: revisions[0], EndRevision: revisions[0], Objects: beta}, ""},
		"described since": {
			model.Guard{Status: model.GuardConflict, Revision: revisions[2], EndRevision: revisions[2], Objects: both[1:]},
			"hoist flag kill fresh -e dev",
		},
		"a partial repair": {
			model.Guard{Status: model.GuardInconclusive, Metrics: improved, Retained: true, Revision: revisions[1], Objects: beta},
			"hoist guard measure 7 --wait",
		},
		"the same, measured again": {
			model.Guard{Status: model.GuardInconclusive, Metrics: improved, Restarted: true, Retained: true, Revision: revisions[1], Objects: beta},
			fmt.Sprintf("hoist flag restore beta --revision %d -e dev", revisions[0]),
		},
		"several objects": {
			model.Guard{Status: model.GuardConflict, Revision: revisions[1], Objects: both}, fmt.Sprintf("hoist env revert --at %d -e dev", revisions[0]),
		},
	} {
		t.Run(name, func(t *testing.T) {
			c.guard.ID, c.guard.Count, c.guard.EndRevision = "7", len(c.guard.Objects), cmp.Or(c.guard.EndRevision, state.Index())
			_, command := NextCommand(state, env, &c.guard)
			assert.Equal(t, c.want, command)
		})
	}
}

func TestShortDurationWarning_CoversRecordingRules(t *testing.T) {
	for query, warns := range map[string]bool{"job:errors:ratio5m": true, "job:errors:ratio1m": false, "queue_length": false} {
		g := &model.Guard{Until: 90_000, Metrics: []model.GuardMetric{{Spec: model.Metric{Prometheus: &model.Prometheus{Query: query}}}}}
		assert.Equal(t, warns, ShortDurationWarning(g) != "", query)
	}
}

func TestShortDurationWarning_NamesExtension(t *testing.T) {
	for query, want := range map[string]string{
		"job:errors:ratio5m":                        "extended to 6m0s",
		"avg_over_time(errors[1d:])":                "extended to 11m0s",
		"job:errors:ratio1m":                        "extended to 2m0s",
		"avg_over_time(job:errors:ratio5m[1m])":     "extended to 7m0s",
		"avg_over_time(job:errors:ratio5m[1m:15s])": "extended to 7m0s",
		"rate(job:errors:total[5m])":                "can hide a failure",
		"rate(errors[5m])":                          "can hide a failure",
	} {
		g := &model.Guard{Until: 90_000, Metrics: []model.GuardMetric{{Spec: model.Metric{Prometheus: &model.Prometheus{Query: query}}}}}
		g.StartVersion = stateversion.StagedReverts
		assert.Contains(t, ShortDurationWarning(g), want)
	}
}
