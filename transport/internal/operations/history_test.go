package operations_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// evaluatedVariantsAt returns the variants by flag key, and "unknown" for a flag that cannot be reconstructed.
func evaluatedVariantsAt(f *fixture, key string, at any) (map[string]string, error) {
	out, err := f.History.EvaluateAt(f.t.Context(), dev, &hoistv1.EvaluateAtRequest{Key: key, At: fmt.Sprint(at)})
	variants := map[string]string{}
	for _, e := range out.GetEvaluations() {
		variants[e.GetKey()] = e.GetVariant()
	}
	for _, u := range out.GetUnknown() {
		variants[u.GetKey()] = "unknown"
	}
	if err == nil {
		require.Equal(f.t, f.state().Index(), out.GetPosition().GetRevision())
		require.Equal(f.t, key != "", len(out.GetSteps()) > 0, "only one flag is explained")
	}
	return variants, err
}

func timeFromNow(d time.Duration) string { return time.Now().Add(d).UTC().Format(time.RFC3339) }

func TestEvaluateAt_PastAndFuture(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	none, err := evaluatedVariantsAt(f, "", timeFromNow(time.Hour))
	require.NoError(t, err)
	require.Empty(t, none)
	large := booleanFlag(t, "large") // without a ledger, the state has only the last 20 versions of a definition of more than 2 KiB
	large.Description = strings.Repeat("x", 2048)
	f.putFlags(dev, booleanFlag(t, "checkout"), booleanFlag(t, "old"), large)
	then := f.apply(fsm.SetArchived{Scope: dev, Key: "old", Archived: true}).Revision
	for i := range 21 {
		f.putFlags(dev, booleanFlag(t, "large", fmt.Sprint("v", i)))
	}
	f.putFlags(dev, checkoutFlagWith(t, checkoutDisabled))
	createCheckoutSchedule(f, operations.ScheduleRequest{Action: "ENABLE", Start: timeFromNow(2 * time.Hour)})
	for _, c := range []struct {
		key  string
		at   any
		want map[string]string
	}{
		{"checkout", then, map[string]string{"checkout": "on"}},
		{"", then, map[string]string{"checkout": "on", "large": "unknown"}},
		{"checkout", timeFromNow(time.Hour), map[string]string{"checkout": "off"}},
		{"", timeFromNow(3 * time.Hour), map[string]string{"checkout": "on", "large": "on"}},
	} {
		variants, err := evaluatedVariantsAt(f, c.key, c.at)
		require.NoError(t, err)
		require.Equal(t, c.want, variants, "%+v", c)
	}
	for _, c := range []struct {
		key    string
		at     any
		kind   model.Kind
		phrase string
	}{
		{"old", then, model.KindNotFound, "it did not exist then, or was archived"},
		{"large", then, model.KindNotFound, "no longer retained"},
		{"old", timeFromNow(time.Hour), model.KindNotFound, "it will not exist then, or will be archived"},
		{"", "yesterday", model.KindMalformed, "expected a time"},
		{"", "2999-01-01T00:00:00Z", model.KindMalformed, "by more than 200 years"},
	} {
		_, err := evaluatedVariantsAt(f, c.key, c.at)
		requireRejected(t, err, c.kind, c.phrase)
	}

	out, err := f.History.EvaluateAt(t.Context(), dev, &hoistv1.EvaluateAtRequest{Key: "checkout", At: timeFromNow(3 * time.Hour)})
	require.NoError(t, err)
	require.Len(t, out.GetForecast().GetDecidingChanges(), 1)
	require.NotNil(t, out.GetForecast().GetDecidingChanges()[0].GetAt())
	_, err = operations.EvaluateFuture(t.Context(), nil, f.state(), dev, "checkout", &evaluator.Context{}, "futureTime",
		time.Now().Add(-2*time.Minute))
	requireRejected(t, err, model.KindMalformed, "has passed")

	invalid := &structpb.Struct{Fields: map[string]*structpb.Value{"targetingKey": structpb.NewBoolValue(true)}}
	for _, at := range []string{fmt.Sprint(then), timeFromNow(time.Hour)} {
		_, err = f.History.EvaluateAt(t.Context(), dev, &hoistv1.EvaluateAtRequest{At: at, Context: invalid})
		require.ErrorContains(t, err, "targetingKey")
		_, err = f.History.EvaluateAt(t.Context(), f.admin.Scope("missing"), &hoistv1.EvaluateAtRequest{At: at})
		requireRejected(t, err, model.KindNotFound, "missing")
	}
}

func TestHistory_NeedsLeaderOnlyForPointThatServerMayLack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, ledger, _ := newFixtureWithLedgers(t, fsm.StateVersion)
		time.Sleep(time.Minute)
		revision := putCheckoutVersions(f, 10)[9]
		time.Sleep(time.Minute)
		noQuorum := &model.Error{Kind: model.KindNoQuorum}
		f.node.readIndex = func() error { return noQuorum }
		for point, want := range map[string]error{
			fmt.Sprint(revision):           nil,
			timeFromNow(-6 * time.Second):  nil,
			timeFromNow(-90 * time.Second): nil,
			fmt.Sprint(revision + 1):       noQuorum,
			timeFromNow(-5 * time.Second):  noQuorum,
			timeFromNow(5 * time.Second):   noQuorum,
		} {
			_, err := evaluatedVariantsAt(f, "", point)
			require.ErrorIs(t, err, want, point)
			_, err = f.History.Changes(t.Context(), f.admin, dev, &hoistv1.ResultChangesRequest{Since: point})
			require.ErrorIs(t, err, want, point)
			_, err = f.History.DiffRevert(t.Context(), f.admin.Actor, dev, point)
			require.ErrorIs(t, err, want, point)
		}

		ledger.stallAt(1)
		ledger.advancing = true
		_, err := evaluatedVariantsAt(f, "", revision)
		require.NoError(t, err)
		require.Zero(t, ledger.lag, "the query waits for the ledger")
	})
}

func TestHistory_ChangesListResultsWithCauses(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	since := fmt.Sprint(f.state().Index())
	putCheckoutVersions(f, 1)
	f.apply(fsm.Kill{Scope: dev, Key: "checkout"})
	out, err := f.History.Changes(t.Context(), f.admin, dev, &hoistv1.ResultChangesRequest{Since: since})
	require.NoError(t, err)
	var changes []string
	for _, c := range out.GetFlags()[0].GetChanges() {
		changes = append(changes, c.GetBefore().GetVariant()+">"+c.GetAfter().GetVariant()+" "+c.GetCauses()[0].GetVerb())
	}
	require.ElementsMatch(t, []string{">on flag.put", "on>off flag.kill"}, changes)

	_, err = f.History.Changes(t.Context(), f.admin, dev, &hoistv1.ResultChangesRequest{Since: since, Limit: 1001})
	requireRejected(t, err, model.KindMalformed, "limit")
	_, err = f.History.Changes(t.Context(), f.admin, dev, &hoistv1.ResultChangesRequest{Since: timeFromNow(time.Minute)})
	requireRejected(t, err, model.KindMalformed, "is in the future")
}

func TestRevert_ReportsItsDiffOnce(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	then := fmt.Sprint(putCheckoutVersions(f, 1)[0])
	diff, err := f.History.DiffRevert(t.Context(), f.admin.Actor, dev, then)
	require.NoError(t, err)
	require.Empty(t, diff.GetChanges())
	require.Nil(t, diff.GetEffect())

	f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff))
	diff, err = f.History.DiffRevert(t.Context(), f.admin.Actor, dev, then)
	require.NoError(t, err)
	require.Len(t, diff.GetChanges(), 1)
	require.NotNil(t, diff.GetEffect())
	for _, changes := range []int{1, 0} { // the second call is a retry
		f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff))
		if changes == 0 {
			applyFirstAttemptConcurrently(f)
		}
		out, err := f.History.Revert(t.Context(), f.request(f.admin, &writeOptions{Confirmed: true}), dev, then)
		require.NoError(t, err)
		require.Len(t, out.GetChanges(), changes)
		require.True(t, out.GetReceipt().GetChanged())
	}
	record, _ := f.env(dev).Flag("checkout")
	require.Equal(t, "on", record.Flag().Default.Variant)

	for point, kind := range map[string]model.Kind{
		timeFromNow(time.Minute): model.KindMalformed, "1999-01-01T00:00:00Z": model.KindNotFound,
	} {
		_, err = f.History.DiffRevert(t.Context(), f.admin.Actor, dev, point)
		requireRejected(t, err, kind, "")
		_, err = f.History.Revert(t.Context(), f.request(f.admin), dev, point)
		requireRejected(t, err, kind, "")
	}
}

// applyFirstAttemptConcurrently turns each write into a retry whose first attempt this server applies only after it has built the command.
func applyFirstAttemptConcurrently(f *fixture) {
	f.node.beforePropose = func(p *fsm.Proposal) error {
		_, err := f.node.commit(f.t.Context(), p)
		return err
	}
}

func TestEvaluateAt_ExplainsErrorResult(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, checkoutFlagWith(t,
		`"enabled":true,"default":{"split":{"weights":[{"variant":"on","weight":50000},{"variant":"off","weight":50000}]}}`))
	out, err := f.History.EvaluateAt(t.Context(), dev, &hoistv1.EvaluateAtRequest{Key: "checkout", At: fmt.Sprint(f.state().Index())})
	require.NoError(t, err)
	require.Contains(t, out.GetEvaluations()[0].GetErrorDetail(), "targetingKey")
}

func TestRevert_FailsIfCancelled(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	then := f.mustPut(dev, booleanFlag(t, "pay")).GetRevision()
	f.putFlags(dev, flagServing(t, "pay", "off"))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := f.History.Revert(ctx, f.request(f.admin), dev, fmt.Sprint(then))
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, "off", f.storedFlag(dev, "pay").Default.Variant)
}

func TestRevert_AsChangeRequestHasFindingsInNotes(t *testing.T) {
	t.Parallel()
	f, _, _ := newFixtureWithLedgers(t, fsm.StateVersion)
	then := f.mustPut(dev, booleanFlag(t, "pay")).GetRevision()
	f.putFlags(dev, flagServing(t, "pay", "off"))
	req := f.request(f.admin, &writeOptions{ChangeTitle: "undo", Comment: "wrong default"})
	out, err := f.History.Revert(t.Context(), req, dev, fmt.Sprint(then))
	require.NoError(t, err)
	require.Equal(t, "wrong default\nThe revert had 0 findings when it was requested.",
		f.storedChange(out.GetReceipt().GetChangeId()).Notes)
}
