package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
)

func TestMinDuration_IsBounded(t *testing.T) {
	plan := colorExperimentPlan()
	plan.MinDuration = 999
	require.ErrorContains(t, plan.Check(), "expected 1s to 365d")
	plan.MinDuration = 1000
	put := fsm.PutExperiment{Scope: dev, Plan: plan}
	nodeWithDraftColorExperiment(t).mustApply(put)
}
