package operations_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

func TestFailureWarning_NamesRolloutThatWasRolledBack(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before, after *evaluator.Flag
		target, want  string
	}{
		"variant": {flagServing(t, "checkout", "off"), flagServing(t, "checkout", "on"), `"variant":"on"`, "on"},
		"value":   {stringConfig(t, "checkout", "5s"), stringConfig(t, "checkout", "9s"), `"value":"9s"`, `"9s"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.node.now = hoursAhead(1)
			f.putFlags(dev, c.before)
			id := startRolloutFromPlan(f, f.admin, editedCheckoutPlan(`"variant":"on"`, c.target))
			r, _ := f.env(dev).Rollout(id)
			rollback, err := fsm.EncodeCommand(
				fsm.TransitionRollout{Scope: dev, ID: id, Seq: r.Seq + 1, Action: model.RolloutActionRollback, Reason: "errors rose"})
			require.NoError(t, err)
			_, err = f.node.commit(t.Context(), &fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, ControllerTerm: 1,
				ExpectedRevision: new(r.Revision), Command: rollback})
			require.NoError(t, err)
			requireWarning(t, "flag checkout serves "+c.want+" again, which rollout "+id+" rolled back at "+
				hoursAhead(1).Format(time.RFC3339)+": The rollout was rolled back automatically",
				f.mustPut(dev, c.after), problem.FailedBefore)
		})
	}
}

func TestFailureWarning_DescribesPartOfFailedWrite(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		flag *evaluator.Flag
		want string
	}{
		"one of two flags": {booleanFlag(t, "checkout"),
			"^flag checkout repeats a part of the write that failed guard ID at .*, " +
				"although another part may have been the cause: errors was"},
		"variant for some users": {checkoutFlagWith(t, checkoutServingOff+checkoutPilotRule),
			"^flag checkout gives on to more users, like the write that failed guard ID at .*: errors was"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, _ := newGuardedFixture(t)
			f.putFlags(dev, flagServing(t, "checkout", "off"), flagServing(t, "cart", "off"))
			files := manifestOfFlags(booleanFlag(t, "checkout"), booleanFlag(t, "cart"))
			id := f.mustApplyFiles(dev, files, guardedWrite()).GetReceipt().GetGuardId()
			f.failGuard(t, id)
			warnings := warningsWithCode(f.mustPut(dev, c.flag), problem.FailedBefore)
			require.Len(t, warnings, 1)
			require.Regexp(t, strings.Replace(c.want, "ID", id, 1), warnings[0])
		})
	}
}

func TestFailureWarning_FollowsRequestWhileItCanBeApplied(t *testing.T) {
	t.Parallel()
	f, _ := newGuardedFixture(t)
	f.failGuard(t, f.mustPut(dev, booleanFlag(t, "pay"), guardedWrite()).GetGuardId())
	f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(2)}})
	f.putFlags(dev, booleanFlag(t, "cart"))
	id := f.openChangeOf(dev, fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, "pay")}, fsm.SetEnabled{Scope: dev, Key: "cart"})
	requireLines(t, 1, f.moveChange(f.admin, id, fsm.ChangeActionApprove).GetWarnings(), "failed guard")
	require.Empty(t, f.moveChange(f.admin, id, fsm.ChangeActionApprove).GetWarnings(), "a repeated approval changes nothing")
	review := func() []string {
		_, warnings := f.Changes.Review(t.Context(), f.viewChange(id, nil))
		return warnings.Strings()
	}
	requireLines(t, 1, review(), "failed guard")
	f.apply(fsm.DeleteFlag{Scope: dev, Key: "cart"})
	require.Empty(t, review(), "the request cannot be applied")
}
