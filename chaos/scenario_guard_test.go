package chaos_test

import (
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/chaos"
)

func guardScenarios() []scenario {
	return []scenario{
		{name: "failing guards across a leader change", play: func(s *scenarioEnv) {
			s.setUpGuards()
			s.writeWithGuard(chaos.Put, "g", "good", "")
			s.writeWithGuard(chaos.Put, "g", "bad", chaos.GuardFailing) // reverted under its kill
			s.writeWithGuard(chaos.Kill, "g", "", "")
			s.writeWithGuard(chaos.Put, "h", "bad", chaos.GuardFailing) // conflicts with the next write
			s.writeWithGuard(chaos.Put, "h", "fixed", "")
			s.writeWithGuard(chaos.Put, "i", "new", chaos.GuardFailing) // a revert would delete the killed flag
			s.writeWithGuard(chaos.Kill, "i", "", "")
			s.isolateNode(s.waitForLeader())
			time.Sleep(8 * time.Second)
		}},
		{name: "a guard without data", play: func(s *scenarioEnv) {
			s.setUpGuards()
			s.writeWithGuard(chaos.Put, "g", "unknown", chaos.GuardWatching)
			time.Sleep(5 * time.Second)
			require.NoError(s, s.Metrics(chaos.Metric{Empty: true}))
			time.Sleep(4 * time.Second)
		}},
	}
}

func (s *scenarioEnv) setUpGuards() {
	for _, in := range chaos.GuardSetup() {
		op := s.performOp(s.waitForLeader(), in)
		require.Equal(s, chaos.OK, op.Outcome, "%s", op.Result.Detail)
	}
}

// writeWithGuard writes to a flag of chaos.Guarded. An empty template requests no guard.
func (s *scenarioEnv) writeWithGuard(kind chaos.Kind, key, value, template string) {
	op := s.performOp(s.waitForLeader(), chaos.Input{Kind: kind, Environment: chaos.Guarded, Key: key, Value: value, Guard: template})
	require.Equal(s, chaos.OK, op.Outcome, "%s", op.Result.Detail)
}
