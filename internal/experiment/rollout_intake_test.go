package experiment

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestRolloutIntakeText_CountsUsersOfCurrentWeight(t *testing.T) {
	r := &model.Rollout{}
	r.Intake = &model.Intake{Exposed: []int64{1614, 386}, TwoVariants: 613}
	assert.Contains(t, rolloutIntakeText(r, 0, true), "; exposed: 1614 stable, 386 candidate;")
	r.AtWeight = &model.WeightOutcomes{Exposed: []int64{1001, 999}}
	assert.Contains(t, rolloutIntakeText(r, 0, true), "; exposed at this weight: 1001 stable, 999 candidate; users in two variants: 613;")
}
