package operations_test

import (
	"cmp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// checkoutFlagWith returns the boolean flag checkout with the variants on and off, and further JSON fields.
func checkoutFlagWith(t *testing.T, fields string) *evaluator.Flag {
	t.Helper()
	return decodeFlag(t,
		`{"key":"checkout","type":"boolean","variants":[{"key":"on","value":true},{"key":"off","value":false}],`+fields+`}`)
}

const (
	checkoutServingOff = `"enabled":true,"off":"off","default":{"variant":"off"}`
	checkoutDisabled   = `"enabled":false,"off":"off","default":{"variant":"on"}`
	checkoutStaffRule  = `,"rules":[{"id":"staff","if":[{"attribute":"team","operator":"in","values":["qa"]}],"then":{"variant":"off"}}]`

	// checkoutPlan rolls out the variant on of the flag checkout in dev.
	checkoutPlan = `{"name":"launch","environment":"dev","flag":"checkout","target":{"variant":"on"},
		"steps":[{"setWeight":10},{"hold":"1h"},{"setWeight":100},{"hold":"1h"}],"analysis":"none"}`
)

// editedCheckoutPlan returns checkoutPlan with pairs of old and new strings replaced.
func editedCheckoutPlan(pairs ...string) string {
	return strings.NewReplacer(pairs...).Replace(checkoutPlan)
}

func startRolloutFromPlan(f *fixture, caller auth.Caller, plan string) string {
	f.t.Helper()
	req := f.request(caller)
	req.Options = &hoistv1.WriteOptions{Confirmed: true} // an earlier rollout may have been aborted
	out, err := f.Rollouts.Start(f.t.Context(), req, &hoistv1.StartRolloutRequest{Plan: plan})
	require.NoError(f.t, err)
	return out.GetRollout().GetId()
}

// startCheckoutRollout creates the flag checkout, starts checkoutPlan and returns the rollout's ID.
func startCheckoutRollout(f *fixture) string {
	f.putFlags(dev, checkoutFlagWith(f.t, checkoutServingOff))
	return startRolloutFromPlan(f, f.admin, checkoutPlan)
}

func pauseAndResumeRollout(f *fixture, id string, times int) {
	for range times {
		f.apply(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionPause})
		f.apply(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionResume})
	}
}

// recreateDevEnvironment deletes dev, whose only flag must be checkout, and creates it again.
func recreateDevEnvironment(f *fixture) {
	f.apply(fsm.KillRollouts{Scope: dev, Reason: "cleanup"})
	f.apply(fsm.DeleteFlag{Scope: dev, Key: "checkout"})
	f.apply(fsm.DeleteEnvironment{Tenant: dev.Tenant, Environment: dev.Environment})
	f.apply(fsm.CreateEnvironment{Tenant: dev.Tenant, Environment: dev.Environment})
}

func TestRollouts_ListAndKillAll(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	aborted := startCheckoutRollout(f)
	f.apply(fsm.TransitionRollout{Scope: dev, ID: aborted, Action: model.RolloutActionAbort, Reason: "errors"})
	f.putFlags(dev, booleanFlag(t, "search"))
	retiring := startRolloutFromPlan(f, f.admin, editedCheckoutPlan("launch", "retire", "checkout", "search", `"on"`, `"off"`))
	live := startRolloutFromPlan(f, f.admin, checkoutPlan)
	list := func(flag string, onlyLive bool) (ids []string) {
		out, err := f.Rollouts.List(f.admin, &hoistv1.ListRolloutsRequest{Environment: "dev", Flag: flag, Live: onlyLive})
		require.NoError(t, err)
		for _, r := range out.GetRollouts() {
			ids = append(ids, r.GetId())
		}
		return ids
	}
	require.ElementsMatch(t, []string{aborted, retiring, live}, list("", false))
	require.Equal(t, []string{retiring}, list("search", false))

	for _, dryRun := range []bool{true, false} {
		require.ElementsMatch(t, []string{retiring, live}, list("", true))
		out, err := f.Rollouts.KillAll(t.Context(), f.request(f.admin, &hoistv1.WriteOptions{DryRun: dryRun}),
			&hoistv1.KillRolloutsRequest{Environment: "dev", Reason: "incident"})
		require.NoError(t, err)
		require.Equal(t, []string{live}, out.GetEnded(), "dry run: %t", dryRun)
		require.Contains(t, out.GetReceipt().GetWarnings(), "rollout "+retiring+
			" is paused instead of aborted, because it turns search off; to give the feature back to all its users: hoist rollout abort "+retiring)
	}
	require.Equal(t, []string{retiring}, list("", true))
	killed, err := f.Items.Kill(t.Context(), f.request(f.admin, nil), dev, operations.Selection{Key: "search"}, "incident")
	require.NoError(t, err)
	require.Contains(t, killed.GetReceipt().GetWarnings(), "rollout "+retiring+
		" is paused instead of aborted, because it turns search off; to give the feature back to all its users: hoist rollout abort "+retiring)

	_, err = f.Rollouts.Get(dev, "launch-1")
	requireRejected(t, err, model.KindNotFound, "has no such rollout")
	_, err = f.Rollouts.Get(f.admin.Scope("missing"), live)
	requireRejected(t, err, model.KindNotFound, "missing")
	_, err = f.Rollouts.List(f.admin, &hoistv1.ListRolloutsRequest{Environment: "missing"})
	requireRejected(t, err, model.KindNotFound, "missing")
}

func TestRollouts_MoveReturnsRolloutIfItWasMoved(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	id := startCheckoutRollout(f)
	move := func(action string, options *hoistv1.WriteOptions) *hoistv1.MoveRolloutResponse {
		out, err := f.Rollouts.Transition(t.Context(), f.request(f.admin, options),
			&hoistv1.MoveRolloutRequest{Environment: "dev", Id: id, Move: action, Reason: "as agreed"})
		require.NoError(t, err)
		return out
	}
	proposed := move("promote-full", &hoistv1.WriteOptions{ChangeTitle: "Finish"})
	require.Nil(t, proposed.GetRollout())
	f.apply(fsm.TransitionChange{Scope: dev, ID: proposed.GetReceipt().GetChangeId(), Action: fsm.ChangeActionCancel})
	require.Equal(t, id, move("pause", &hoistv1.WriteOptions{RequestId: "pause"}).GetRollout().GetId())

	recreateDevEnvironment(f)
	retry := move("pause", &hoistv1.WriteOptions{RequestId: "pause"})
	require.True(t, retry.GetReceipt().GetReplayed())
	require.Nil(t, retry.GetRollout())
}

func TestRolloutHistory_Paginates(t *testing.T) {
	t.Parallel()
	f, _, ledger := newFixtureWithLedgers(t, fsm.StateVersion)
	id := startCheckoutRollout(f)
	pauseAndResumeRollout(f, id, 51)
	total := len(ledger.archived())
	page := func(before uint64, limit int32) (rows int, more bool) {
		out, err := f.Rollouts.History(t.Context(), f.admin,
			&hoistv1.RolloutHistoryRequest{Environment: "dev", Id: id, Before: before, Limit: limit})
		require.NoError(t, err)
		for i, row := range out.GetRows() {
			require.Equal(t, cmp.Or(before, uint64(total+1))-uint64(i+1), row.GetRow().GetSeq())
		}
		return len(out.GetRows()), out.GetMore()
	}
	requirePage := func(before uint64, limit int32, wantRows int, wantMore bool) {
		t.Helper()
		rows, more := page(before, limit)
		require.Equal(t, wantRows, rows)
		require.Equal(t, wantMore, more)
	}
	queries := 0
	ledger.onFind = func(limit int) error {
		queries++
		require.Positive(t, limit)
		require.Less(t, queries, 20)
		return nil
	}
	requirePage(0, 1000, total, false)
	requirePage(0, 2, 2, true)
	requirePage(3, 5, 2, false)
	ledger.rows[total-1].Record = make([]byte, 1<<20+1)
	requirePage(0, 5, 1, true)

	recreateDevEnvironment(f)
	requirePage(3, 5, 0, false)
	_, err := f.Rollouts.History(t.Context(), f.admin, &hoistv1.RolloutHistoryRequest{Environment: "dev", Id: id})
	requireRejected(t, err, model.KindNotFound, "has no such rollout")
}

func TestRolloutHistory_DependsOnLedger(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, _, ledger := newFixtureWithLedgers(t, fsm.StateVersion)
		id := startCheckoutRollout(f)
		history := func(f *fixture, environment, id string, limit int32) ([]*hoistv1.RolloutHistoryRow, error) {
			out, err := f.Rollouts.History(t.Context(), f.admin,
				&hoistv1.RolloutHistoryRequest{Environment: environment, Id: id, Limit: limit})
			return out.GetRows(), err
		}
		ledger.stallAt(0)
		rows, err := history(f, "dev", id, 0)
		require.NoError(t, err, "the state has the rollout")
		require.Empty(t, rows)
		ledger.advancing = true
		rows, err = history(f, "dev", id, 0)
		require.NoError(t, err)
		require.Len(t, rows, len(ledger.rows))
		ledger.rows[0].Target = "rollout/evicted-1"
		rows, err = history(f, "dev", "evicted-1", 0)
		require.NoError(t, err, "only the ledger has the rollout")
		require.Len(t, rows, 1)

		_, err = history(f, "missing", id, 0)
		requireRejected(t, err, model.KindNotFound, "missing")
		_, err = history(f, "dev", id, 1001)
		requireRejected(t, err, model.KindMalformed, "limit")
		ledger.err = errArchiveUnreadable
		_, err = history(f, "dev", id, 0)
		require.ErrorIs(t, err, errArchiveUnreadable)
		_, err = history(newFixture(t), "dev", id, 0)
		requireRejected(t, err, apierror.KindUnimplemented, "no data directory")
	})
}

func TestRolloutHistory_DecodesMeasurements(t *testing.T) {
	t.Parallel()
	f, _, _ := newFixtureWithLedgers(t, fsm.StateVersion)
	f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff))
	id := startRolloutFromPlan(f, f.admin, measuredCheckoutPlan)
	measured := model.MetricMeasured{Run: f.env(dev).LiveRollouts()[0].Runs[0].ID,
		Measurement: model.Measurement{Verdict: model.VerdictSuccessful, Value: "[0]"}}
	f.applyAsController(fsm.Measured{Rollouts: []fsm.RolloutMeasured{{Scope: dev, ID: id, Metrics: []model.MetricMeasured{measured}}}})
	out, err := f.Rollouts.History(t.Context(), f.admin, &hoistv1.RolloutHistoryRequest{Environment: "dev", Id: id})
	require.NoError(t, err)
	require.Len(t, out.GetRows()[0].GetMeasurements(), 1)
	require.Equal(t, "errors", out.GetRows()[0].GetMeasurements()[0].GetMetric())
}

func TestTemplatePut_RequiresPlan(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	_, err := f.Templates.Put(t.Context(), f.request(f.admin), dev, &model.PlanTemplate{Key: "standard"})
	requireProblemAt(t, err, "/plan", "")
}
