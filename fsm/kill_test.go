package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// A kill serves the off variant and leaves the definition unchanged.
func TestKill_ServesOffVariantToAllUsers(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", `,"rules":[{"id":"all","then":{"variant":"on"}}]`))
	declared, domain := n.devEnv().DeclaredHash(), n.store.State().DomainHash()
	receipt := n.mustApply(fsm.Kill{Scope: dev, Key: "checkout", Reason: "errors"})
	require.True(t, receipt.Changed)

	r := n.evaluateForUser1("checkout")
	require.Equal(t, evaluator.ReasonStatic, r.Reason)
	require.Equal(t, "off", r.Variant)
	require.Equal(t, "kill", r.Label)
	require.Equal(t, receipt.Revision, r.Revision)
	require.Equal(t, declared, n.devEnv().DeclaredHash())
	record, _ := n.devEnv().Flag("checkout")
	require.Less(t, record.Revision, receipt.Revision, "the declared revision stays")
	require.Equal(t, receipt.Revision, n.devEnv().Revision())
	require.Equal(t, []model.Override{{
		Flag: "checkout", Owner: "kill", Revision: receipt.Revision, At: n.now,
		By: model.Actor{Kind: "user", ID: "ann"}, Reason: "errors", Result: model.KillResultOf(record.Flag()),
	}}, n.devEnv().Overrides("checkout"))

	n.mustApply(fsm.Unkill{Scope: dev, Key: "checkout"})
	require.Equal(t, evaluator.ReasonTargetingMatch, n.evaluateForUser1("checkout").Reason)
	require.Equal(t, domain, n.store.State().DomainHash(), "the last known good is the declaration")
	require.Empty(t, n.devEnv().Overrides("checkout"))
}

func TestKill_IsIdempotent(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	for _, c := range []fsm.Command{fsm.Kill{Scope: dev, Key: "checkout"}, fsm.Unkill{Scope: dev, Key: "checkout"}} {
		require.True(t, n.mustApply(c).Changed)
		domain, revision := n.store.State().DomainHash(), n.devEnv().Snapshot().Revision()
		rows, _ := n.store.State().AuditHead()
		for range 3 {
			require.False(t, n.mustApply(c).Changed)
		}
		require.Equal(t, domain, n.store.State().DomainHash())
		require.Equal(t, revision, n.devEnv().Snapshot().Revision(), "no subscriber is notified")
		now, _ := n.store.State().AuditHead()
		require.Equal(t, rows, now)
	}
}

func TestKill_FailsDependentPrerequisites(t *testing.T) {
	n := newNode(t)
	n.putFlags(
		`{"key":"payments","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"on","default":{"variant":"on"}}`,
		flagWithPrerequisites("checkout", "payments"),
	)
	n.mustApply(fsm.Kill{Scope: dev, Key: "payments"})
	require.Equal(t, "on", n.evaluateForUser1("payments").Variant)
	require.Equal(t, evaluator.ReasonPrerequisiteFailed, n.evaluateForUser1("checkout").Reason)
}

func TestKill_WithoutOffVariantDisablesFlag(t *testing.T) {
	n := newNode(t)
	n.putFlags(`{"key":"title","type":"string","enabled":true,"variants":[{"key":"a","value":"x"}],"default":{"variant":"a"}}`)
	n.mustApply(fsm.Kill{Scope: dev, Key: "title"})
	r := n.evaluateForUser1("title")
	require.Equal(t, evaluator.ReasonDisabled, r.Reason)
	require.False(t, r.HasValue)
}

func TestKill_PersistsThroughEdits(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	n.mustApply(fsm.Kill{Scope: dev, Key: "checkout"})
	n.putFlags(flagServingOn("checkout", `,"rules":[{"id":"all","then":{"variant":"on"}}]`))
	require.Equal(t, "kill", n.evaluateForUser1("checkout").Label)
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "checkout"})
	require.Equal(t, evaluator.ReasonDisabled, n.evaluateForUser1("checkout").Reason, "a flag that is not enabled stays as it is")
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "checkout", Enabled: true})
	require.Equal(t, "kill", n.evaluateForUser1("checkout").Label)
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "checkout"})
	n.putFlags(flagServingOn("checkout", ""))
	require.True(t, n.evaluateForUser1("checkout").Value.AsBool(), "a flag made anew is not killed")
}

func TestKill_OfDisabledFlagPersistsWithoutWakingSubscribers(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "checkout"})
	served := n.devEnv().Snapshot().Revision()
	require.True(t, n.mustApply(fsm.Kill{Scope: dev, Key: "checkout"}).Changed)
	require.Equal(t, served, n.devEnv().Snapshot().Revision())
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "checkout", Enabled: true})
	require.Equal(t, "kill", n.evaluateForUser1("checkout").Label)
}

func TestConfig_CannotBeKilledOrDisabled(t *testing.T) {
	n := newNode(t)
	n.putFlags(`{"key":"timeout","kind":"config","type":"string","value":"3s"}`)
	n.requireRejected(model.KindInvalid, fsm.Kill{Scope: dev, Key: "timeout"})
	n.requireRejected(model.KindInvalid, fsm.SetEnabled{Scope: dev, Key: "timeout", Enabled: true})
	require.Equal(t, "3s", n.evaluateForUser1("timeout").Value.AsString())
}
