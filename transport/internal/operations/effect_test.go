package operations_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/alerts"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/source"
)

func TestReceiptEffect_IsOmittedIfNoFlagIsWritten(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	require.Nil(t, f.mustPut(dev, booleanFlag(t, "pay")).GetEffect())
	policy := model.Policy{MaxStep: new(50_000)}
	require.Nil(t, f.accepted(f.Environments.SetPolicy(t.Context(), f.request(f.admin), dev, policy, false, nil)).GetEffect())
	require.Nil(t, f.accepted(f.Environments.Order(t.Context(), f.request(f.admin), []string{"staging", "dev", "production"})).GetEffect())

	id := f.openChangeOf(staging, fsm.PutFlag{Scope: staging, Flag: booleanFlag(t, "pay")})
	require.Contains(t, f.moveChange(f.admin, id, fsm.ChangeActionApprove).GetEffect().GetSummary(), "New flag")
	require.Nil(t, f.moveChange(f.admin, id, fsm.ChangeActionApprove).GetEffect(), "a repeated approval changes nothing")
}

func TestVersionEffects_OmitVersionsThatStateHasDropped(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	created := f.mustPut(dev, booleanFlag(t, "pay")).GetRevision()
	effects := operations.VersionEffects(f.state(), f.env(dev), model.ObjectFlag, "pay", []fsm.Version{{Revision: created}, {Revision: 1}})
	require.Contains(t, effects[0].GetSummary(), "New flag")
	require.Nil(t, effects[1])
}

func TestPreviewDraft_StatesEffectOfValidDraft(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	f.served.Find(dev).RecentContexts.Saw(evaluator.NewContext("user-1"))
	out, err := f.cfg.Previews.RunDraft(t.Context(), f.admin, dev, source.Draft{Flag: flagServing(t, "pay", "off")})
	require.NoError(t, err)
	require.EqualValues(t, 1, out.GetChanged())
	require.Contains(t, out.GetEffect().GetSummary(), "Everyone gets `off`")
	require.Equal(t, f.state().Index(), out.GetPosition().GetRevision())

	_, err = f.cfg.Previews.RunDraft(t.Context(), f.admin, dev, source.Draft{Change: "unknown"})
	requireRejected(t, err, model.KindNotFound, "no such change request")
	_, err = f.cfg.Previews.ListValues(t.Context(), f.admin, missingScope, "country")
	require.ErrorContains(t, err, "missing")
}

func TestReceiptEffect_IsHiddenFromTrigger(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	trigger := f.callerWithGrant(model.Grant{Kind: model.TokenTrigger, Owner: "alerts", Environments: []string{"dev"},
		Action: model.TriggerKill, Flags: []string{"pay"}})
	out, err := f.Triggers.Fire(t.Context(), f.request(trigger), trigger.Record(),
		alerts.Notification{Firing: []model.Alert{{Name: "errors"}}})
	require.NoError(t, err)
	require.Equal(t, []string{"pay"}, f.killedKeys(dev))
	require.Nil(t, out.GetReceipt().GetEffect(), "a trigger token may not read definitions")
}

func TestReceiptEffect_OmitsTimesOfImmediateWrite(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	rows := f.mustPut(dev, flagServing(t, "pay", "off")).GetEffect().GetRows()
	require.Len(t, rows, 1)
	require.Nil(t, rows[0].GetStart())
	require.Nil(t, rows[0].GetEnd())
}

func TestReceiptEffect_DescribesCancellationOnlyOfScheduledRequest(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "pay", "off"))
	launch := fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, "pay")}
	require.Nil(t, f.moveChange(f.admin, f.openChangeOf(dev, launch), fsm.ChangeActionCancel).GetEffect())
	for _, action := range []fsm.ChangeAction{fsm.ChangeActionCancel, fsm.ChangeActionReject} {
		effect := f.moveChange(f.admin, f.scheduleRequest(1, launch), action).GetEffect()
		require.EqualValues(t, 1, effect.GetFlagCount(), action)
		require.Equal(t, "pay", effect.GetFlags()[0].GetKey(), action)
	}
}

func TestReceiptEffect_OmitsConcurrentDeletionOfEnvironment(t *testing.T) {
	t.Parallel()
	node := &nodeWithLaterWrite{}
	f := newFixture(t, func(cfg *operations.Config) { node.Node, cfg.Node = cfg.Node, node })
	f.putFlags(dev, booleanFlag(t, "pay"))
	node.write = func() { f.apply(fsm.DeleteEnvironment{Tenant: dev.Tenant, Environment: dev.Environment}) }
	require.Nil(t, f.accepted(f.Items.Delete(t.Context(), f.request(f.admin), flagRef(dev, "pay"))).GetEffect())
}

func TestReceiptEffect_IsOmittedOnRequest(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	require.NotNil(t, f.mustPut(dev, booleanFlag(t, "pay")).GetEffect())
	receipt := f.mustPut(dev, flagServing(t, "pay", "off"), &writeOptions{OmitEffect: true})
	require.True(t, receipt.GetChanged())
	require.Nil(t, receipt.GetEffect())
}

func TestApply_OmitsChangesWithTheEffect(t *testing.T) {
	t.Parallel()
	applied := newFixture(t).mustApplyFiles(dev, manifestOfFlags(booleanFlag(t, "pay")), &writeOptions{OmitEffect: true})
	require.EqualValues(t, 1, applied.GetReceipt().GetItems())
	require.Empty(t, applied.GetChanges())
}
