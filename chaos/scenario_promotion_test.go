package chaos_test

import (
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/chaos"
	"github.com/hoistflags/hoist/fsm"
)

func promotionScenarios() []scenario {
	return []scenario{
		{name: "a promotion of three flags", play: func(s *scenarioEnv) {
			s.openPromotion()
		}},
		{name: "a promotion and its rollback", play: func(s *scenarioEnv) {
			id := s.openPromotion()
			require.Equal(s, chaos.OK, s.applyChangeAction(id, fsm.ChangeActionRollback, "").Outcome)
			require.Equal(s, chaos.OK, s.applyChangeAction(id, fsm.ChangeActionRollback, "checker").Outcome)
		}},
	}
}

// openPromotion opens a promotion of three flags to production.
func (s *scenarioEnv) openPromotion() (id string) {
	edit := chaos.Input{Kind: chaos.Batch, Environment: chaos.Rollouts}
	for _, key := range []string{"u", "v", "w"} {
		edit.Parts = append(edit.Parts, chaos.Input{Kind: chaos.Put, Environment: chaos.Rollouts, Key: key, Value: "first"})
	}
	require.Equal(s, chaos.OK, s.performOp("n1", edit).Outcome)
	id = s.performOp("n1", chaos.Input{Kind: chaos.Promote, Environment: chaos.Production}).Result.Made
	require.NotEmpty(s, id)
	s.applyChangeAction(id, fsm.ChangeActionValidate, "")
	s.applyChangeAction(id, fsm.ChangeActionApprove, "checker")
	op := s.applyChangeAction(id, fsm.ChangeActionApply, "")
	require.Equal(s, chaos.OK, op.Outcome, "%s", op.Result.Detail)
	return id
}

func (s *scenarioEnv) applyChangeAction(id string, m fsm.ChangeAction, as string) chaos.Op {
	return s.performOp(s.waitForLeader(), chaos.Input{Kind: chaos.Step, Environment: chaos.Production, Key: id, Value: string(m), As: as})
}
