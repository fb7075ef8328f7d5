package fsm_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// instantAfterMinutes returns the time some minutes after the first entry, in the format of a level.
func instantAfterMinutes(minutes int) string {
	return time.UnixMilli(startMillis).Add(time.Duration(minutes) * time.Minute).UTC().Format(model.InstantLayout)
}

// scheduleHalfOffAt10mAllAt20m returns a schedule that serves off to 50 % of users after ten minutes, and to all after twenty.
func scheduleHalfOffAt10mAllAt20m(flag string) *model.Schedule {
	return &model.Schedule{Flag: flag, Variant: "off", Base: "on", Salt: "s",
		Levels: []model.Level{{At: instantAfterMinutes(10), Weight: 50_000}, {At: instantAfterMinutes(20), Weight: 100_000}}}
}

func (n *node) advanceSchedule(flag string) fsm.Outcome {
	return n.apply(&fsm.Proposal{
		Actor: model.Actor{Kind: model.ActorSystem}, Command: n.encode(fsm.AdvanceSchedule{Scope: dev, Flag: flag}),
	})
}

// usersServedOffOf1000 returns the users, out of a thousand, who get off.
func (n *node) usersServedOffOf1000(flag string) map[string]bool {
	live, _ := n.store.Live(dev.Tenant, dev.Environment)
	out := map[string]bool{}
	for i := range 1000 {
		key := fmt.Sprintf("user-%d", i)
		if live.Snapshot().Evaluate(flag, evaluator.NewContext(key)).Variant == "off" {
			out[key] = true
		}
	}
	return out
}

func TestSchedule_AdvancesAtLevelTimes(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	declared := n.devEnv().DeclaredHash()
	n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("a")})
	require.Equal(t, declared, n.devEnv().DeclaredHash(), "the declaration is not touched")
	require.Empty(t, n.usersServedOffOf1000("a"))
	due, ok := n.devEnv().NextSchedule()
	require.True(t, ok)
	require.Equal(t, instantAfterMinutes(10), due.At.Format(model.InstantLayout))

	before := n.store.State().DomainHash()
	require.NoError(t, n.advanceSchedule("a").Err, "too early is no change")
	require.Equal(t, before, n.store.State().DomainHash())

	n.now = startMillis + 10*60_000
	require.NoError(t, n.advanceSchedule("a").Err)
	half := n.usersServedOffOf1000("a")
	require.InDelta(t, 500, len(half), 60)
	moved := n.store.State().DomainHash()
	require.NoError(t, n.advanceSchedule("a").Err)
	require.Equal(t, moved, n.store.State().DomainHash(), "twice is once")

	n.now = startMillis + 30*60_000
	require.NoError(t, n.advanceSchedule("a").Err)
	require.Len(t, n.usersServedOffOf1000("a"), 1000)
	_, ok = n.devEnv().NextSchedule()
	require.False(t, ok)

	n.mustApply(fsm.DropSchedule{Scope: dev, Flag: "a"})
	require.Empty(t, n.usersServedOffOf1000("a"))
	require.Equal(t, declared, n.devEnv().DeclaredHash())
}

func TestSchedule_SkipsToLatestPastLevel(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	n.now = startMillis + 15*60_000
	n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("a")})
	require.InDelta(t, 500, len(n.usersServedOffOf1000("a")), 60)
	require.Empty(t, fsm.Diff(dev, n.devEnv(), n.devEnv().Content(), true), "what stands there is no difference")
}

func TestSchedule_IncreaseKeepsExposedUsers(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	s := scheduleHalfOffAt10mAllAt20m("a")
	s.Levels[1].Weight = 80_000
	n.now = startMillis + 10*60_000
	n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: s})
	half := n.usersServedOffOf1000("a")
	n.now = startMillis + 20*60_000
	require.NoError(t, n.advanceSchedule("a").Err)
	more := n.usersServedOffOf1000("a")
	require.Greater(t, len(more), len(half))
	for key := range half {
		require.True(t, more[key])
	}
}

func TestKill_TakesPrecedenceOverSchedule(t *testing.T) {
	n := newNode(t)
	n.putFlags(
		`{"key":"a","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"on","default":{"variant":"on"}}`,
	)
	n.now = startMillis + 30*60_000
	n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("a")})
	require.Len(t, n.usersServedOffOf1000("a"), 1000)
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	require.Empty(t, n.usersServedOffOf1000("a"))
	n.mustApply(fsm.Unkill{Scope: dev, Key: "a"})
	require.Len(t, n.usersServedOffOf1000("a"), 1000)
}

func TestSchedule_MustMatchFlag(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	n.requireRejected(model.KindNotFound, fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("none")})
	other := scheduleHalfOffAt10mAllAt20m("a")
	other.Base, other.Variant = "off", "on"
	n.requireRejected(model.KindConflict, fsm.PutSchedule{Scope: dev, Schedule: other})
	other = scheduleHalfOffAt10mAllAt20m("a")
	other.Rule = "none"
	n.requireRejected(model.KindConflict, fsm.PutSchedule{Scope: dev, Schedule: other})
	n.requireRejected(model.KindInvalid, fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "a", Variant: "on", Base: "off",
		Levels: []model.Level{{At: instantAfterMinutes(2)}, {At: instantAfterMinutes(1)}}}})
	n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("a")})
	changed := decodeFlag(t, flagServingOn("a", ""))
	changed.Default = &evaluator.Serve{Variant: "off"}
	n.requireRejected(model.KindConflict, fsm.PutFlag{Scope: dev, Flag: changed})
	n.mustApply(fsm.Batch{Scope: dev, Commands: []fsm.Command{fsm.PutFlag{Flag: changed}, fsm.DropSchedule{Flag: "a"}}})
	n.requireRejected(model.KindDenied, fsm.AdvanceSchedule{Scope: dev, Flag: "a"})
}

func TestFreeze_DelaysSchedules(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""), flagServingOn("b", ""))
	n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("a")})
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "audit"})
	n.now = startMillis + 30*60_000
	require.Error(t, n.advanceSchedule("a").Err)
	require.Empty(t, n.usersServedOffOf1000("a"))
	n.mustApply(fsm.Unfreeze{Scope: dev})
	require.NoError(t, n.advanceSchedule("a").Err)
	require.Len(t, n.usersServedOffOf1000("a"), 1000, "what was missed is one move")
}

func TestSchedule_SurvivesSnapshot(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	n.now = startMillis + 10*60_000
	n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("a")})
	loaded := fsm.NewStore()
	require.NoError(t, loaded.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), loaded.State())
	require.Equal(t, n.usersServedOffOf1000("a"), (&node{t: t, store: loaded}).usersServedOffOf1000("a"))
}

func TestDiff_CoversSchedulesOfListedFlags(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""), flagServingOn("b", ""))
	n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("a")})
	n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("b")})
	content := fsm.Content{Flags: n.devEnv().Content().Flags[:1]}
	require.Empty(t, fsm.Diff(dev, n.devEnv(), content, false), "unstated schedules stay")
	content.StatesSchedules = true
	require.Equal(t, []fsm.Command{fsm.DropSchedule{Scope: dev, Flag: "a"}}, fsm.Diff(dev, n.devEnv(), content, false))
	content.Schedules = []*model.Schedule{scheduleHalfOffAt10mAllAt20m("a")}
	require.Empty(t, fsm.Diff(dev, n.devEnv(), content, false))
	for _, c := range fsm.Diff(dev, n.devEnv(), content, true) {
		n.mustApply(c)
	}
	require.Len(t, n.devEnv().Schedules(), 1, "a deleted flag takes its schedule with it")
}

func TestSchedule_PermanentRunSkipsSuspendedFileSchedule(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("f", ""))
	n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("f")})
	n.mustApply(fsm.KillRollouts{Scope: dev})
	id := n.createSchedule(
		model.Schedule{Flag: "f", Action: model.ActionValue, Variant: "off", Start: instantAfterMinutes(5), Permanent: true},
	)
	n.advanceScheduleAtMinute(5, "f", id)
	_, due := n.devEnv().NextSchedule()
	require.False(t, due, "the run is not proposed again")
	f, _ := n.devEnv().Flag("f")
	require.Equal(t, "on", f.Flag().Default.Variant)
}

func TestSchedule_RejectsUnknownVariant(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	s := scheduleHalfOffAt10mAllAt20m("a")
	s.Variant = "blue"
	require.Contains(t, n.requireRejected(model.KindConflict, fsm.PutSchedule{Scope: dev, Schedule: s}).Detail,
		`"blue", which the flag does not have`)
}
