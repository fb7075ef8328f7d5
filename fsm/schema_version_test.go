package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
)

// Older servers would exit on a definition that they cannot decode, so it is rejected until all are upgraded.
func TestCheckSupported_NewFlagFeaturesNeedTheirVersion(t *testing.T) {
	const early = `[{"attribute":"targetingKey","operator":"share","values":["20%"],"salt":"early"}]`
	flag := putFlagCommand(t, flagServingOn("checkout", `,"rules":[{"id":"r","if":`+early+`,"then":{"variant":"on"}}]`))
	segment := putSegmentCommand(t, `{"key":"early","rules":[{"if":`+early+`}]}`)
	passes := putFlagCommand(t,
		flagServingOn("tried", `,"rules":[{"id":"r","then":{"split":{"weights":[{"variant":"on","weight":10000},{"weight":90000}]}}}]`))
	n := nodeAtOldestVersion(t)
	commands := []fsm.Command{
		flag, segment, passes, fsm.Batch{Scope: dev, Commands: []fsm.Command{putFlagCommand(t, flagServingOn("plain", "")), flag}},
	}
	for _, c := range commands {
		require.ErrorContains(t, n.store.State().CheckSupported(c), "it needs cluster version 3, and version 1 is in force", c.Verb())
	}
	n.raiseStateVersion(3)
	n.mustApply(flag)
	n.mustApply(segment)
	n.mustApply(passes)
}
