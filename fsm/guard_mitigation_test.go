package fsm_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
)

func TestLastMitigation_IsRecordedByWriteAndSaved(t *testing.T) {
	disabled := bytes.Replace([]byte(flagServingOn("a", "")), []byte(`"enabled":true`), []byte(`"enabled":false`), 1)
	for name, mitigation := range map[string]func(n *node){
		"a kill":               func(n *node) { n.mustApply(fsm.Kill{Scope: dev, Key: "a"}) },
		"a disable":            func(n *node) { n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a"}) },
		"a file that disables": func(n *node) { n.putFlags(string(disabled)) },
		"a guard's revert":     func(n *node) { n.failGuard(n.applyWithOneMinuteGuard(editDescriptionCommand(n.t, "a", "new"))) },
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			require.Zero(t, n.devEnv().LastMitigation())
			mitigation(n)
			at := n.store.State().Now()
			n.mustApply(editDescriptionCommand(t, "b", "an ordinary write"))
			require.NoError(t, n.store.Load(bytes.NewReader(n.saveSnapshot())))
			require.Equal(t, at, n.devEnv().LastMitigation())
		})
	}
}

func TestGuard_UnkillOfChangedDefinitionIsOrdinary(t *testing.T) {
	for edit, isSuspect := range map[string]bool{`,"description":"fixed"`: true, `,"rules":[{"id":"r","then":{"variant":"off"}}]`: false} {
		n := nodeWithGuardTemplateAndFlagsAB(t)
		n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
		n.putFlags(flagServingOn("a", edit))
		_, g := n.guard(n.applyWithOneMinuteGuard(fsm.Unkill{Scope: dev, Key: "a"}))
		require.Equal(t, isSuspect, g.Suspect != "", edit)
	}
}
