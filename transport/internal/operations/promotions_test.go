package operations_test

import (
	"fmt"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/limit"
)

func TestOpenPromotion_ValidatesEnvironments(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	open := func(caller auth.Caller, from, to string) error {
		_, _, err := f.Changes.OpenPromotion(t.Context(), f.request(caller),
			&hoistv1.CreatePromotionRequest{SourceEnvironment: from, TargetEnvironment: to, PromotionType: "FULL"})
		return err
	}
	requireProblemAt(t, open(f.admin, "", "staging"), "/sourceEnvironment", "an environment is required")
	requireProblemAt(t, open(f.admin, "dev", "missing"), "/targetEnvironment", "has no environment missing")
	requireRejected(t, open(f.editorOf("staging"), "missing", "staging"), model.KindDenied, "")
}

func TestOpenPromotion_ReturnsNoViewIfPromotionIsNoLongerStored(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	open := func(options *writeOptions) *operations.ChangeView {
		receipt, view, err := f.Changes.OpenPromotion(t.Context(), f.request(f.admin, options),
			&hoistv1.CreatePromotionRequest{SourceEnvironment: "dev", TargetEnvironment: "staging", PromotionType: "FULL", Validate: true})
		require.NotNil(t, f.accepted(receipt, err))
		return view
	}
	f.putFlags(dev, booleanFlag(t, "pay"))
	require.Equal(t, fsm.ChangeValidated, open(&writeOptions{RequestId: "open"}).Change.Status)
	require.Equal(t, fsm.ChangeValidated, open(&writeOptions{DryRun: true}).Change.Status)
	require.Len(t, f.env(staging).Changes(), 1, "a dry run stores nothing")
	f.deleteStaging()
	require.Nil(t, open(&writeOptions{RequestId: "open"}))
	f.apply(fsm.CreateEnvironment{Tenant: fsm.DefaultTenant, Environment: "staging"})
	require.Nil(t, open(&writeOptions{RequestId: "open"}))
}

func TestListPromotions_AppliesEveryFilter(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	f.promoteAll(dev, staging)
	f.openChangeOf(dev, fsm.DeleteFlag{Scope: dev, Key: "pay"})
	for r, count := range map[*hoistv1.ListPromotionsRequest]int{
		{}: 1,
		{Status: "validated", SourceEnvironment: "dev", TargetEnvironment: "staging", CreatedBy: "admin", Flag: "pay"}: 1,
		{Status: "DRAFT"}: 0, {SourceEnvironment: "staging"}: 0, {TargetEnvironment: "dev"}: 0, {CreatedBy: "other"}: 0, {Flag: "cart"}: 0,
	} {
		page, _, err := operations.ListPromotions(f.state(), f.admin, r, 10)
		require.NoError(t, err)
		require.Len(t, page, count, "%v", r)
	}
	_, _, err := operations.ListPromotions(f.state(), f.admin, &hoistv1.ListPromotionsRequest{Status: "PENDING"}, 10)
	requireRejected(t, err, model.KindMalformed, "expected one of")
}

func TestCompare_NeedsBothEnvironments(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, readable := range []string{"dev", "staging"} {
		_, err := f.Changes.Compare(t.Context(), f.state(), f.editorOf(readable), "dev", "staging", "", "")
		requireRejected(t, err, model.KindDenied, "")
	}
}

func TestPromotion_ReportsDriftAndEffectOfRollback(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.apply(fsm.PutSegment{Scope: staging, Segment: segmentOfKeys("beta", "tester")})
	f.putSharedSegment(dev)
	id := f.promoteAll(dev, staging)
	_, err := operations.DriftedItems(f.env(staging), f.storedChange(id))
	requireRejected(t, err, model.KindState, "drift is known only for executed promotions")

	f.moveChange(f.caller("approver", model.RoleApprover), id, fsm.ChangeActionApprove)
	executed := f.moveChange(f.admin, id, operations.ParsePromotionAction("execute"))
	require.Contains(t, executed.GetEffect().GetSummary(), "Changes the members of segment")
	drifted, err := operations.DriftedItems(f.env(staging), f.storedChange(id))
	require.NoError(t, err)
	require.Empty(t, drifted)

	f.moveChange(f.caller("editor", model.RoleEditor), id, fsm.ChangeActionRollback)
	effect, _ := f.Changes.Review(t.Context(), f.viewChange(id, nil))
	require.Contains(t, effect.GetSummary(), "Everyone gets the caller's default")
	f.putFlags(staging, flagWithPrerequisite(t, "upsell", "pay"))
	effect, _ = f.Changes.Review(t.Context(), f.viewChange(id, nil))
	require.Nil(t, effect, "the rollback cannot delete a prerequisite")
}

func TestCompare_ReservesMemoryForDecodedEntries(t *testing.T) { // not parallel: it briefly changes the memory limit of the process
	f := newFixture(t, func(cfg *operations.Config) {
		defer debug.SetMemoryLimit(debug.SetMemoryLimit(1 << 20))
		cfg.Memory = limit.NewMemory()
	})
	commas := strings.Repeat(",", 250) // the estimate for decoding counts commas
	segment := segmentOfKeys("list")
	for i := range 400 {
		segment.Include = append(segment.Include, strconv.Itoa(i)+commas)
	}
	f.apply(fsm.PutSegment{Scope: dev, Segment: segment})
	for i := range 12 {
		f.putFlags(dev, stringConfig(t, fmt.Sprint("added", i), strings.Repeat(commas, 32)))
		f.putFlags(dev, stringConfig(t, fmt.Sprint("edited", i), strings.Repeat(commas, 32)))
		f.putFlags(staging, stringConfig(t, fmt.Sprint("edited", i), "short"))
	}
	for pattern, fits := range map[string]bool{"added*": true, "edited*": false, "list": false} {
		_, err := f.Changes.Compare(t.Context(), f.state(), f.admin, "dev", "staging", "", pattern)
		if fits {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, "more memory", pattern)
		}
	}
}
