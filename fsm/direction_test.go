package fsm_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
	"github.com/hoistflags/hoist/internal/admission/changecheck"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// excludingUser0 adds a first rule that serves off to user-0.
func excludingUser0(put fsm.PutFlag) fsm.PutFlag {
	put.Flag.Rules = append([]evaluator.Rule{{ID: "excluded", Then: evaluator.Serve{Variant: "off"}, If: []evaluator.Clause{
		{Attribute: "targetingKey", Operator: evaluator.OpIn, Values: []evaluator.Value{evaluator.String("user-0")}}}}}, put.Flag.Rules...)
	return put
}

func TestOvertakenRequest_RunsOnlyARestThatReduces(t *testing.T) {
	disable := fsm.SetEnabled{Scope: dev, Key: "banner"}
	for name, test := range map[string]struct {
		rest     []fsm.Command
		excludes bool
		status   fsm.ChangeStatus
		banner   string
	}{
		"alone":    {status: fsm.ChangeFailed, banner: "on"},
		"disables": {rest: []fsm.Command{disable}, status: fsm.ChangeApplied, banner: "off"},
		"kills":    {rest: []fsm.Command{fsm.Kill{Scope: dev, Key: "banner", Reason: "r"}}, status: fsm.ChangeApplied, banner: "off"},
		"excludes": {excludes: true, status: fsm.ChangeApplied, banner: "on"},
		"launches": {rest: []fsm.Command{disable, putFlagCommand(t, flagServingOn("new", ""))}, status: fsm.ChangeFailed, banner: "on"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRelease(newNode(t), 10)
			r.holdsNothing = true
			r.putFlags(flagServingOn("banner", ""))
			raise, at := r.put(25), r.now+60_000
			if test.excludes {
				raise = excludingUser0(raise)
			}
			id := r.openEdit(at, append(test.rest, raise)...)
			r.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
			r.transitionRollout(r.start(heldWeight(50)), model.RolloutActionPromoteFull)
			r.now = at
			require.NoError(t, r.runDueChange(dev, id).Err)
			require.NotContains(t, r.variants()[1:], "off")
			require.Equal(t, test.excludes, r.variants()[0] == "off")
			require.Equal(t, test.banner, r.evaluateForUser1("banner").Variant)
			require.Equal(t, test.status, r.changeRequest(dev, id).Status)
		})
	}
}

func TestOvertakenRequest_RunsItsRestWhileARolloutIsRunning(t *testing.T) {
	r := newRelease(newNode(t), 10)
	r.putFlags(flagServingOn("banner", ""))
	id, run := r.planShown("request", 25, 60, fsm.SetEnabled{Scope: dev, Key: "banner"})
	r.start(heldWeight(50))
	before := r.variants()
	run()
	require.Equal(t, fsm.ChangeApplied, r.changeRequest(dev, id).Status)
	require.Equal(t, "off", r.evaluateForUser1("banner").Variant)
	require.Equal(t, before, r.variants())
}

// asShown returns a command with the directions that the API gives it.
func (n *node) asShown(c fsm.Command) fsm.Command {
	p := n.proposalFromAnn(c)
	p.At = n.now
	return changecheck.WithShownEffect(n.t.Context(), n.store.State(), *p, c, time.UnixMilli(n.now))
}

// submit applies a command of the cluster with all the leader's checks.
func (n *node) submit(c fsm.Command) {
	p := &fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, At: n.now, Command: n.encode(c)}
	require.NoError(n.t, changecheck.Submit(n.t.Context(), n.store.State, p, func(p *fsm.Proposal) error { return n.apply(p).Err }))
}

// planShown is plan for a lasting step with its direction. Only a request has a rest.
func (r *release) planShown(kind string, percent, minutes int, rest ...fsm.Command) (id string, run func()) {
	at := r.now + int64(minutes)*60_000
	if kind == "request" {
		open := fsm.OpenChange{Scope: dev, Title: "t", StartAt: at, Direct: true, Commands: append(rest, r.put(percent))}
		revision := r.mustApply(r.asShown(open)).Revision
		c, _ := r.devEnv().Opened(revision)
		require.Equal(r.t, fsm.ChangeScheduled, c.Status)
		return c.ID, func() {
			if r.now = at; r.changeRequest(dev, c.ID).Status == fsm.ChangeScheduled {
				r.submit(fsm.TransitionChange{Scope: dev, ID: c.ID, Action: fsm.ChangeActionDue})
			}
		}
	}
	s := &model.Schedule{Flag: "f", Rule: r.rule, Action: model.ActionPercentage, Variant: "on", Weight: percent * 1000,
		Start: model.Instant(at), Permanent: kind == "permanent"}
	id = model.ScheduleID(r.mustApply(r.asShown(fsm.PutSchedule{Scope: dev, Schedule: s})).Revision, 1)
	return id, func() {
		r.now = at
		r.submit(fsm.AdvanceSchedule{Scope: dev, Flag: "f", ID: id})
	}
}

func TestPlannedStep_NeverRunsInTheOppositeDirection(t *testing.T) {
	proptest.Check(t, func(rt *rapid.T) {
		draw := func(label string, values ...string) string { return rapid.SampledFrom(values).Draw(rt, label) }
		percents := rapid.Permutation([]int{10, 30, 50, 70, 90}).Draw(rt, "percents")
		from, planned, meanwhile := percents[0], percents[1], percents[2]
		r := &release{node: newNode(t), stable: draw("stable", "off", "other"), rule: draw("rule", "", "r")}
		r.holdsNothing = true
		r.putFlags(flagServingOn("banner", ""))
		r.edit(from)
		kind, rest := draw("kind", plannedKinds...), []fsm.Command(nil)
		if kind == "request" && rapid.Bool().Draw(rt, "is mixed") {
			rest = []fsm.Command{fsm.SetEnabled{Scope: dev, Key: "banner"}}
		}
		_, run := r.planShown(kind, planned, 60, rest...)
		if rapid.Bool().Draw(rt, "is written meanwhile") {
			r.mustApply(r.put(meanwhile))
		} else {
			meanwhile = from
		}
		before := r.variants()
		run()

		isReversed := planned > from != (planned > meanwhile)
		conflicts := kind == "request" && meanwhile != from && (planned > meanwhile || r.stable != "off") // both edits set the value
		switch {
		case isReversed || conflicts:
			require.Equal(rt, before, r.variants())
		case planned > meanwhile:
			r.requireRaise(rt, before, planned)
		default:
			require.InDelta(rt, planned, r.percentServedOn("f"), 4)
			for user, variant := range r.variants() {
				require.False(rt, variant == "on" && before[user] != "on", "user %d has gained the feature", user)
			}
		}
		require.Equal(rt, rest != nil && (isReversed || !conflicts), r.evaluateForUser1("banner").Variant == "off")
	})
}

func TestPlannedStep_FollowsTheStepBeforeIt(t *testing.T) {
	for _, kind := range plannedKinds {
		t.Run("a raise after a reduction/"+kind, func(t *testing.T) {
			for meanwhile, want := range map[int]float64{10: 30, 90: 90} {
				r := newRelease(newNode(t), 60)
				_, first := r.planShown(kind, 10, 60)
				_, second := r.planShown(kind, 30, 120)
				first()
				r.edit(meanwhile)
				second()
				require.InDelta(t, want, r.percentServedOn("f"), 4)
			}
		})
		t.Run("an earlier step that is planned later/"+kind, func(t *testing.T) {
			r := newRelease(newNode(t), 10)
			_, evening := r.planShown(kind, 20, 18*60)
			_, morning := r.planShown(kind, 80, 9*60)
			morning()
			require.InDelta(t, 80, r.percentServedOn("f"), 4)
			evening()
			require.InDelta(t, 20, r.percentServedOn("f"), 4)
		})
	}
}

func TestScheduleVerdict_IsRequiredAndFenced(t *testing.T) {
	r := newRelease(newNode(t), 50)
	id, run := r.planShown("schedule", 20, 1)
	advance := r.encode(fsm.AdvanceSchedule{Scope: dev, Flag: "f", ID: id})
	r.mustApply(fsm.SwitchSchedule{Scope: dev, Flag: "f", ID: id})
	outdated := r.store.State().ScheduleVerdict(advance)
	r.mustApply(r.put(5))
	r.now += 60_000
	r.mustApply(fsm.SwitchSchedule{Scope: dev, Flag: "f", ID: id, Running: true})
	out := r.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: advance, Verdict: outdated})
	require.ErrorIs(t, out.Err, verdict.ErrOutdated)
	run()
	require.InDelta(t, 5, r.percentServedOn("f"), 3)
	require.Contains(t, r.scheduleOverride(id).Progress.Runs[0].Why, "opposite direction")
}

func TestScheduleNotice_IsStoredAndCleared(t *testing.T) {
	r := newRelease(newNode(t), 10)
	r.planShown("schedule", 25, 60)
	id, _ := r.planShown("schedule", 50, 120)
	for _, step := range []struct {
		percent int
		notice  string
	}{{90, "will be skipped"}, {50, "no longer changes"}, {15, ""}} {
		r.mustApply(r.put(step.percent))
		r.submit(fsm.AdvanceSchedule{Scope: dev, Flag: "f", ID: id, Recheck: true})
		notice := r.scheduleOverride(id).Progress.Notice
		require.Contains(t, notice, step.notice)
		require.Equal(t, step.notice == "", notice == "")
		require.InDelta(t, step.percent, r.percentServedOn("f"), 4)
	}
	require.NoError(t, loadAndVerify(fsm.NewStore(), r.saveSnapshot()))
}

func TestChangeNotice_NamesAnOvertakenPartAndALostEffect(t *testing.T) {
	r := newRelease(newNode(t), 10)
	r.putFlags(flagServingOn("banner", ""))
	id, _ := r.planShown("request", 25, 60, fsm.SetEnabled{Scope: dev, Key: "banner"})
	noticeAfter := func(commands ...fsm.Command) string {
		r.mustApply(devBatch(commands...))
		for c := range new(changecheck.Watcher).Outdated(t.Context(), r.store.State(), r.devEnv(), time.UnixMilli(r.now)) {
			r.submit(fsm.TransitionChange{Scope: dev, ID: c.ID, Action: fsm.ChangeActionRecheck})
		}
		return r.changeRequest(dev, id).Notice
	}
	require.Contains(t, noticeAfter(r.put(90)), `the default of flag "f" is overtaken, so only the rest`)
	require.Contains(t, noticeAfter(r.put(25), fsm.SetEnabled{Scope: dev, Key: "banner"}), "no longer changes")
	require.Empty(t, noticeAfter(fsm.SetEnabled{Scope: dev, Key: "banner", Enabled: true}))
	require.NoError(t, loadAndVerify(fsm.NewStore(), r.saveSnapshot()))
}

// addSampleDirections adds a request and two schedules with directions, a notice and a skipped run to the sample log.
func addSampleDirections(n *node) {
	put := func(on int) fsm.PutFlag {
		c := (&release{node: n, stable: "off"}).put(on)
		c.Flag.Key = "directed"
		return c
	}
	n.mustApply(put(50))
	var first fsm.AdvanceSchedule
	for _, ms := range []int64{3_600_000, 10} {
		s := &model.Schedule{Flag: "directed", Action: model.ActionPercentage, Weight: 20_000, Start: model.Instant(n.now + ms)}
		revision := n.mustApply(n.asShown(fsm.PutSchedule{Scope: dev, Schedule: s})).Revision
		first = fsm.AdvanceSchedule{Scope: dev, Flag: s.Flag, ID: model.ScheduleID(revision, 1), Recheck: true}
	}
	n.mustApply(put(5))
	n.submit(first)
	n.now, first.Recheck = n.now+10, false
	n.submit(first)
	n.mustApply(n.asShown(fsm.OpenChange{Scope: dev, Title: "directed", Commands: []fsm.Command{put(25)}}))
}
