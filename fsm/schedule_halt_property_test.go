package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// countUsersWithFeature returns how many of 400 users get another value of the flag a than that of its off variant. Half match its rule.
func (n *node) countUsersWithFeature() (count int) {
	for i := range 400 {
		context := &evaluator.Context{TargetingKey: fmt.Sprint("user-", i/2), Attributes: []evaluator.Attribute{
			{Name: "beta", Value: evaluator.Bool(i%2 == 0)},
		}}
		if !n.devEnv().Snapshot().Evaluate("a", context).Value.Equal(evaluator.String("none")) {
			count++
		}
	}
	return count
}

// drawFlagWithSchedules writes the flag a with a rule, and up to four schedules of any kind. The percentages of the definition and of the
// schedules are far apart, so that the sample of users cannot hide which is higher.
func drawFlagWithSchedules(t *rapid.T, n *node) {
	variant := rapid.SampledFrom([]string{"off", "control", "red", "blue"})
	serve := func(label string) string {
		if rapid.IntRange(0, 2).Draw(t, label+" is a split") == 0 {
			return `{"split":{"weights":[{"variant":"off","weight":50000},{"variant":"red","weight":50000}]}}`
		}
		return fmt.Sprintf(`{"variant":%q}`, variant.Draw(t, label))
	}
	definition := fmt.Sprintf(`{"key":"a","type":"string","enabled":%t,"off":"off","variants":[{"key":"off","value":"none"},
		{"key":"control","value":"none"},{"key":"red","value":"r"},{"key":"blue","value":"b"}],"default":%s,
		"rules":[{"id":"beta","if":[{"attribute":"beta","operator":"in","values":[true]}],"then":%s}]}`,
		rapid.IntRange(0, 3).Draw(t, "enabled") > 0, serve("default"), serve("rule"))
	n.putFlags(definition)
	weight := rapid.SampledFrom([]int{0, 15_000, 85_000, 100_000})
	for range rapid.IntRange(1, 4).Draw(t, "schedules") {
		s := model.Schedule{Flag: "a", Start: instantAfterMinutes(rapid.SampledFrom([]int{10, 40}).Draw(t, "start"))}
		if rapid.Bool().Draw(t, "is a window") {
			s.End = instantAfterMinutes(60)
		}
		s.Action = rapid.SampledFrom([]model.Action{"", "", model.ActionValue, model.ActionPercentage, model.ActionEnable,
			model.ActionDisable}).Draw(t, "action")
		if s.RolloutTarget() != model.TargetEnabled {
			s.Rule, s.Variant = rapid.SampledFrom([]string{"", "beta"}).Draw(t, "rule"), variant.Draw(t, "variant")
		}
		switch s.Action {
		case model.ActionPercentage:
			s.Base, s.Weight = variant.Draw(t, "base"), weight.Draw(t, "weight")
		case "":
			s.Start, s.End, s.Base = "", "", model.ServeAt(decodeFlag(n.t, definition), s.RolloutTarget()).Variant
			for _, minute := range []int{10, 60}[:rapid.IntRange(1, 2).Draw(t, "levels")] {
				s.Levels = append(s.Levels, model.Level{At: instantAfterMinutes(minute), Weight: weight.Draw(t, "weight")})
			}
		}
		n.apply(n.proposalFromAnn(fsm.PutSchedule{Scope: dev, Schedule: &s})) // an invalid or conflicting schedule is left out
	}
}

// advanceSchedulesOfA runs the schedules of the flag a that are due at a minute.
func (n *node) advanceSchedulesOfA(minute int) {
	for _, x := range n.devEnv().Overrides("a") {
		if x.Schedule != nil {
			n.now = startMillis + int64(minute)*60_000
			advance := fsm.AdvanceSchedule{Scope: dev, Flag: "a", Rule: x.Schedule.Rule, ID: x.Schedule.ID}
			require.NoError(n.t, n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: n.encode(advance)}).Err)
		}
	}
}

func TestHalt_NeverServesFeatureToMoreUsers(t *testing.T) {
	for name, stop := range map[string]func(n *node){
		"kill of all rollouts": func(n *node) { n.mustApply(fsm.KillRollouts{Scope: dev}) },
		"kill and unkill": func(n *node) {
			n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
			require.Zero(n.t, n.countUsersWithFeature())
			n.unkillFlag("a")
		},
		"trigger and unkill": func(n *node) {
			n.fireTrigger(n.createTrigger("t", model.TriggerKill, "a"), alertStartingAt("x", 1))
			require.True(n.t, n.unkillFlag("a"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			proptest.Check(t, func(r *rapid.T) {
				n := newNode(t)
				drawFlagWithSchedules(r, n)
				defined := n.countUsersWithFeature() // no schedule has started
				n.advanceSchedulesOfA(20)
				before := n.countUsersWithFeature()
				stop(n)
				after := n.countUsersWithFeature()
				require.LessOrEqual(r, after, before, "the stop serves the feature to more users")
				n.advanceSchedulesOfA(100)
				if name != "kill of all rollouts" {
					require.Equal(r, before, after, "the unkill serves something else than before the kill")
					require.LessOrEqual(r, n.countUsersWithFeature(), after, "a schedule raises the feature")
					return
				}
				require.LessOrEqual(r, after, defined, "a schedule still releases the feature")
				require.Equal(r, after, n.countUsersWithFeature(), "a schedule still runs")
			})
		})
	}
}

// retirementCommand returns a file-defined schedule that serves off to all users of the flag a, and has one later level per weight.
func retirementCommand(laterWeights ...int) fsm.Command {
	s := &model.Schedule{Flag: "a", Variant: "off", Base: "on", Levels: []model.Level{{At: instantAfterMinutes(-1), Weight: 100_000}}}
	for i, weight := range laterWeights {
		s.Levels = append(s.Levels, model.Level{At: instantAfterMinutes(1000 + i), Weight: weight})
	}
	return fsm.PutSchedule{Scope: dev, Schedule: s}
}

func TestHalt_SuspendsRetirementOnlyBeforeVersion7(t *testing.T) {
	for version, want := range map[int]string{6: "on", fsm.StateVersion: "off"} {
		for _, stop := range []fsm.Command{fsm.KillRollouts{Scope: dev}, fsm.Kill{Scope: dev, Key: "a"}} {
			n := nodeOfVersion(t, version)
			n.mustApply(retirementCommand(0))
			n.mustApply(stop)
			n.unkillFlag("a")
			require.Equal(t, want, n.variantOfA())
			requireSameStateAfterReload(t, n)
		}
	}
}

func TestHalt_OutlastsRevertOfGuard(t *testing.T) {
	release := fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{
		Flag: "a", Variant: "off", Base: "on", Levels: []model.Level{{At: instantAfterMinutes(1000), Weight: 100_000}},
	}}
	for name, write := range map[string]fsm.Command{
		"the replacement is paused":    retirementCommand(1),
		"the replacement has ended":    retirementCommand(),
		"the replacement is suspended": release,
		"removal":                      fsm.DropSchedule{Scope: dev, Flag: "a"},
	} {
		for _, stop := range []fsm.Command{fsm.KillRollouts{Scope: dev}, fsm.Kill{Scope: dev, Key: "a"}} {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			n.mustApply(retirementCommand(0))
			id := n.applyWithOneMinuteGuard(devBatch(write))
			n.mustApply(stop)
			require.Equal(t, model.GuardReverted, n.failGuard(id).Status, name)
			n.unkillFlag("a")
			n.advanceSchedulesOfA(2000)
			require.Equal(t, "off", n.variantOfA(), name)
		}
	}
}

func TestHalt_ConflictsWithEarlierRequest(t *testing.T) {
	for want, stop := range map[fsm.ChangeStatus]fsm.Command{
		fsm.ChangeFailed:  fsm.KillRollouts{Scope: dev},
		fsm.ChangeApplied: fsm.SwitchSchedule{Scope: dev, Flag: "a"},
	} {
		n := nodeRequiringOneApproval(t)
		n.putFlags(flagServingOn("a", ""))
		n.mustApply(retirementCommand(0))
		earlier := n.openAndApprove(friday, retirementCommand(1))
		n.mustApply(stop)
		n.runDueChangeAt(friday, earlier, want)
		require.Equal(t, "off", n.variantOfA())
	}
}
