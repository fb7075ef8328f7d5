package operations_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// trialFlag returns a flag that serves "on" only to the keys, which are a list of JSON values.
func trialFlag(t *testing.T, keys string) *evaluator.Flag {
	t.Helper()
	return decodeFlag(t, `{"key":"trial","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],
		"rules":[{"id":"targets-on","if":[{"attribute":"targetingKey","operator":"in","values":[`+keys+`]}],"then":{"variant":"on"}}],
		"off":"off","default":{"variant":"off"}}`)
}

func TestPutFlagWithEnds_OneApprovalCoversTargetAndEnd(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(staging, trialFlag(t, `"globex"`))
	f.apply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{Protected: new(true), RequiredApprovals: new(1)}})
	ann, bob, end := f.caller("ann", model.RoleEditor), f.caller("bob", model.RoleApprover), time.Now().Add(time.Hour).Truncate(time.Second)
	propose := func(keys string, ends ...*hoistv1.TargetEnd) *hoistv1.Receipt {
		stored, _ := f.env(staging).Flag("trial")
		options := &hoistv1.WriteOptions{ChangeTitle: keys, ExpectedRevision: new(stored.Revision)}
		receipt, err := f.Items.PutFlagWithEnds(t.Context(), f.request(ann, options), staging, trialFlag(t, keys), ends)
		require.NoError(t, err)
		return receipt
	}
	move := func(by auth.Caller, id string, action fsm.ChangeAction) {
		_, err := f.Changes.Transition(t.Context(), f.request(by), operations.FindChange, fsm.TransitionChange{ID: id, Action: action})
		require.NoError(t, err)
	}
	trial := propose(`"globex","acme"`, &hoistv1.TargetEnd{Key: "acme", At: timestamppb.New(end)})
	require.Len(t, trial.GetEffect().GetRows(), 1)
	require.True(t, end.Equal(trial.GetEffect().GetRows()[0].GetEnd().AsTime()), "the approver reads the end date")
	other := propose(`"globex","initech"`)
	move(bob, trial.GetChangeId(), fsm.ChangeActionApprove)
	move(bob, other.GetChangeId(), fsm.ChangeActionApprove)
	move(ann, other.GetChangeId(), fsm.ChangeActionApply)
	move(ann, trial.GetChangeId(), fsm.ChangeActionApply)
	f.apply(fsm.RevokeToken{Tenant: staging.Tenant, ID: ann.Actor.Token})

	for key, want := range map[string][]string{"acme": {"on", "off"}, "initech": {"on", "on"}} {
		for i, at := range []time.Time{end.Add(-time.Second), end} {
			future, err := operations.EvaluateFuture(t.Context(), nil, f.state(), staging, "trial", evaluator.NewContext(key), "at", at)
			require.NoError(t, err)
			require.Equal(t, want[i], future.GetEvaluations()[0].GetVariant(), "%s at %s", key, at)
		}
	}
}

func TestPutFlagWithEnds_SetsKeepsAndDeletesDates(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	at := timestamppb.New(time.Now().Add(time.Hour))
	put := func(options *hoistv1.WriteOptions, ends ...*hoistv1.TargetEnd) (*hoistv1.Receipt, error) {
		return f.Items.PutFlagWithEnds(t.Context(), f.request(f.admin, options), dev, trialFlag(t, `"acme"`), ends)
	}
	_, err := put(nil, &hoistv1.TargetEnd{Key: "globex", At: at})
	require.ErrorContains(t, err, `"globex" is not an individual target`)
	for _, changes := range []bool{true, false} {
		receipt, err := put(nil, &hoistv1.TargetEnd{Key: "acme", At: at})
		require.NoError(t, err)
		require.Equal(t, changes, receipt.GetChanged())
		require.Len(t, f.listedSchedules(), 1)
	}
	stored, _ := f.env(dev).Flag("trial")
	f.putFlags(dev, booleanFlag(t, "other"))
	_, err = put(&hoistv1.WriteOptions{ExpectedRevision: new(stored.Revision)},
		&hoistv1.TargetEnd{Key: "acme", At: timestamppb.New(hoursAhead(2))})
	require.NoError(t, err, "the expected revision is that of the flag")
	require.Len(t, f.listedSchedules(), 1)
	require.Equal(t, hoursAhead(2).UnixMilli(), f.listedSchedules()[0].GetNext().AsTime().UnixMilli())

	_, err = put(&hoistv1.WriteOptions{ExpectedRevision: new(uint64(1))}, &hoistv1.TargetEnd{Key: "acme"})
	requireRejected(t, err, model.KindConflict, "expected at revision 1")
	_, err = put(nil, &hoistv1.TargetEnd{Key: "acme"})
	require.NoError(t, err)
	require.Empty(t, f.listedSchedules())
}

func TestPutFlagWithEnds_RejectsInvalidRequests(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	flag, end := trialFlag(t, `"acme"`), &hoistv1.TargetEnd{Key: "acme", At: timestamppb.New(hoursAhead(1))}
	put := func(options *writeOptions, ends ...*hoistv1.TargetEnd) error {
		_, err := f.Items.PutFlagWithEnds(t.Context(), f.request(f.admin, options), dev, flag, ends)
		return err
	}
	requireProblemAt(t, put(nil, end, end), "/targetEnds/1/key", `"acme" is listed twice`)
	flag.Off = "unknown"
	requireProblemAt(t, put(nil, end), "/off", "unknown")
}

func TestScheduleCreate_RemovesOnlyIndividualTarget(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, trialFlag(t, `"acme"`))
	create := func(key *evaluator.Value) error {
		_, err := f.Schedules.Create(t.Context(), f.request(f.admin), dev,
			&operations.ScheduleRequest{Flag: "trial", Action: "REMOVE_TARGET", Value: key, Start: hoursAhead(1).Format(time.RFC3339)})
		return err
	}
	for _, key := range []*evaluator.Value{nil, new(evaluator.Number(7))} {
		requireProblemAt(t, create(key), "/targetValue", "is required for REMOVE_TARGET: the targeting key, as a string")
	}
	requireProblemAt(t, create(new(evaluator.String("globex"))), "/targetValue", `"globex" is not an individual target`)
	require.NoError(t, create(new(evaluator.String("acme"))))
	require.Equal(t, "acme", f.env(dev).Scheduled()[0].Schedule.TargetingKey)
}

func TestMatchesFlagFilter_Mentions(t *testing.T) {
	t.Parallel()
	flag := trialFlag(t, `"acme","4711"`)
	for key, want := range map[string]bool{"acme": true, "4711": true, "acm": false, "on": false} {
		require.Equal(t, want, operations.MatchesFlagFilter(&hoistv1.ListFlagsRequest{Mentions: key}, flag, nil), key)
	}
	nested := evaluator.Clause{Operator: evaluator.OpAny,
		Clauses: []evaluator.Clause{{Attribute: "account", Operator: evaluator.OpIn, Values: []evaluator.Value{evaluator.Number(4711)}}}}
	segment := &evaluator.Segment{Exclude: []string{"acme"}, Rules: []evaluator.SegmentRule{{If: []evaluator.Clause{nested}}}}
	for key, want := range map[string]bool{"acme": true, "4711": true, "globex": false} {
		require.Equal(t, want, operations.Mention{Key: key}.IsInSegment(segment), key)
	}
}

func TestSetAllEnabled_IsAtomic(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "a"), booleanFlag(t, "b"))
	disable := func(keys ...string) (*hoistv1.FlagReceipt, error) {
		return f.Items.SetAllEnabled(t.Context(), f.request(f.admin), &hoistv1.SetEnabledRequest{Environment: "dev", Keys: keys})
	}
	variant := func(key string) string { return f.env(dev).Snapshot().Evaluate(key, evaluator.NewContext("u")).Variant }
	_, err := disable("a", "missing")
	require.Error(t, err)
	require.Equal(t, "on", variant("a"))
	_, err = f.Items.SetAllEnabled(t.Context(), f.request(f.admin), &hoistv1.SetEnabledRequest{Key: "a", Keys: []string{"b"}})
	requireRejected(t, err, model.KindMalformed, "exactly one of key and keys is required")
	_, err = disable("b", "a")
	require.NoError(t, err)
	require.Equal(t, []string{"off", "off"}, []string{variant("a"), variant("b")})
}
