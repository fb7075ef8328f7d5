package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestPreview_ValidatesTheFlagAndKeepsItsRanges(t *testing.T) {
	n := newNode(t)
	split := func(a, b, c int) string {
		return fmt.Sprintf(`{"key":"f","type":"string","enabled":true,"off":"a","variants":[{"key":"a"},{"key":"b"},{"key":"c"}],
			"default":{"split":{"weights":[{"variant":"a","weight":%d},{"variant":"b","weight":%d},{"variant":"c","weight":%d}]}}}`,
			a, b, c)
	}
	n.putFlags(split(20_000, 70_000, 10_000), split(60_000, 10_000, 30_000))
	preview, err := n.devEnv().Preview(decodeFlag(t, split(60_000, 10_000, 30_000)))
	require.NoError(t, err)
	for i := range 50 {
		user := &evaluator.Context{TargetingKey: fmt.Sprint("user-", i)}
		require.Equal(t, n.devEnv().Snapshot().Evaluate("f", user).Variant, preview.Evaluate("f", user).Variant)
	}

	n.mustApply(fsm.Kill{Scope: dev, Key: "f"}) // the kill must not hide a problem
	for _, invalid := range []string{flagServingOn("f", `,"rules":[{"id":"r","then":{"variant":"unknown"}}]`), split(-1, 200_000, 0)} {
		flag := decodeFlag(t, invalid)
		_, err = n.devEnv().Preview(flag)
		require.Equal(t, flag.Check(), err)
	}
}

func TestPreviewChange_NeedsARequestWithSomethingToApply(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	open, cancelled := n.openAndApprove(0, fsm.SetEnabled{Key: "a"}), n.openAndApprove(0, fsm.SetEnabled{Key: "a"})
	n.mustApply(changeTransition(dev, cancelled, fsm.ChangeActionCancel))
	n.mustApplyAs(n.createToken("brk", model.Grant{Kind: model.TokenBreakGlass}), fsm.Kill{Scope: dev, Key: "b", Reason: "errors"})
	for id, want := range map[string]model.Kind{
		"unknown": model.KindNotFound, cancelled: model.KindState, n.devEnv().Changes()[0].ID: model.KindState,
	} {
		_, err := fsm.PreviewChange(n.store.State(), n.devEnv(), id)
		require.Equal(t, want, errorKind(err))
	}
	preview, err := fsm.PreviewChange(n.store.State(), n.devEnv(), open)
	require.NoError(t, err)
	require.Equal(t, "off", preview.Evaluate("a", &evaluator.Context{TargetingKey: "user-1"}).Variant)
	require.Equal(t, "on", n.evaluateForUser1("a").Variant)
}

func TestAfterChange_CompletesPromotionInItsCopy(t *testing.T) {
	p := annsPromotionOfFlagAToStaging(t)
	after, err := p.store.State().AfterChange(p.envAt(staging), p.id)
	require.NoError(t, err)
	previewed, _ := after.Change(p.id)
	require.Equal(t, fsm.ChangeCompleted, previewed.Status)
	require.Equal(t, fsm.ChangeValidated, p.changeRequest(staging, p.id).Status)
}

func TestAfterCommands_KillLeavesTheHistoryAlone(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	n.mustApply(editDescriptionCommand(t, "a", "second"))
	saved := n.saveSnapshot()
	after, err := n.store.State().AfterCommands(n.devEnv(), userActor("ann"), []fsm.Command{fsm.Kill{Key: "a"}})
	require.NoError(t, err)
	require.True(t, model.Killed(after.Overrides("a")))
	require.Equal(t, saved, n.saveSnapshot())
}

func TestAfterChange_ServesPromotedFlag(t *testing.T) {
	p := annsPromotionOfFlagAToStaging(t)
	after, err := p.store.State().AfterChange(p.envAt(staging), p.id)
	require.NoError(t, err)
	require.Empty(t, fsm.Compare(p.devEnv(), after).Entries)
	require.NotEmpty(t, fsm.Compare(p.devEnv(), p.envAt(staging)).Entries)
}
