package effect

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/schedules/due"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// twinHours is how long the twins run. It covers all generated times, and a weekly run after the last of them.
const twinHours = (scheduleDays + 8) * 24

// TestTimeline_MatchesTwin_Long forks the state before a random write, and lets time run in both copies. What they really serve must agree
// with
// the effect of the write and with the forecast. The twins are driven by the clock alone, and share no code with the timeline.
func TestTimeline_MatchesTwin_Long(t *testing.T) {
	contexts, deferred := sampleContexts(), 0
	regressions := []uint64{
		44,     // the write blocks a request that would reset the approvals of a request for its new prerequisite
		900089, // a request starts a rollout right after a schedule has run in one twin
		900129, // a one-time schedule replaces the run of a recurring one at the same instant
	}
	for _, seed := range append(regressions, proptest.Seeds(t, *seeds/3)...) {
		n, g := newNode(t), generator{rand.New(rand.NewPCG(seed, 1))}
		for i := range flagCount {
			n.mustApply(fsm.PutSegment{Scope: dev, Segment: g.segment(i)}, fsm.PutFlag{Scope: dev, Flag: g.twinFlag(i)})
		}
		if g.oneIn(2) {
			n.requireOneApproval()
		}
		for round := range 10 {
			for range []int{0, 0, 0, 1, 2}[g.IntN(5)] {
				g.scheduleRequest(n)
			}
			if g.oneIn(10) {
				g.scheduleDependentRequests(n)
			}
			without := n.clone()
			if n.apply(g.twinWrite(n.devEnv())) != nil {
				continue
			}
			e := n.describeLastWrite()
			tw := twins{t, fmt.Sprintf("seed %d, round %d: %s", seed, round, e.Summary), e, contexts}
			tw.run(without.clone(), n.clone(), true)
			if with := n.clone(); g.interrupt(without, with) {
				tw.run(without, with, false)
			}
			deferred += strings.Count(e.Summary, "From ")
		}
	}
	if proptest.UsesDefaultSeed() {
		require.Greater(t, deferred, *seeds/3)
	}
}

// TestTimeline_MatchesTwinWithRemovals has requests that remove what a write may begin or cease to refer to, so that it blocks or unblocks
// them.
func TestTimeline_MatchesTwinWithRemovals(t *testing.T) {
	contexts, blocked := sampleContexts(), 0
	for _, seed := range proptest.Seeds(t, *seeds) {
		n, g := newNode(t), generator{rand.New(rand.NewPCG(seed, 2))}
		for i := range flagCount {
			f := g.twinFlag(i)
			f.Prerequisites, f.Rules = nil, nil
			n.mustApply(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: segmentKey(i), Include: userKeys[:2]}},
				fsm.PutFlag{Scope: dev, Flag: f})
		}
		for round := range 4 {
			if round == 0 || g.oneIn(2) {
				_, _ = n.scheduleRequest(today.Add(time.Duration(6*(1+g.IntN(3)))*time.Hour), g.removal(n.devEnv())...)
			}
			without := n.clone()
			if n.apply(g.referenceEdit(n.devEnv())) != nil {
				continue
			}
			e := n.describeLastWrite()
			twins{t, fmt.Sprintf("seed %d, round %d: %s", seed, round, e.Summary), e, contexts}.run(without, n.clone(), true)
			blocked += strings.Count(e.Summary, "will not run")
		}
	}
	if proptest.UsesDefaultSeed() {
		require.Greater(t, blocked, *seeds/5)
	}
}

// removal deletes or archives a flag, removes one of its variants, or deletes a segment together with an edit of a flag.
func (g generator) removal(env *fsm.Environment) []fsm.Command {
	i := g.IntN(flagCount - 1)
	record, _ := env.Flag(flagKey(i))
	f := record.Flag()
	f.Enabled, f.Rules, f.Default = true, nil, &evaluator.Serve{Variant: g.pick(variants[:2]...)}
	switch g.IntN(4) {
	case 0:
		return []fsm.Command{fsm.DeleteFlag{Scope: dev, Key: f.Key}}
	case 1:
		return []fsm.Command{fsm.SetArchived{Scope: dev, Key: f.Key, Archived: true}}
	case 2:
		f.Variants = f.Variants[:2]
		return []fsm.Command{fsm.PutFlag{Scope: dev, Flag: f}}
	}
	return []fsm.Command{fsm.PutFlag{Scope: dev, Flag: f}, fsm.DeleteSegment{Scope: dev, Key: segmentKey(i)}}
}

// referenceEdit replaces the references of a flag or a segment.
func (g generator) referenceEdit(env *fsm.Environment) fsm.Command {
	i := 1 + g.IntN(flagCount-1)
	record, _ := env.Flag(flagKey(i))
	f := record.Flag()
	f.Prerequisites, f.Rules = nil, nil
	inSegment := evaluator.Clause{Operator: evaluator.OpSegment, Values: stringValues([]string{segmentKey(g.IntN(i))})}
	switch g.IntN(6) {
	case 0:
		return fsm.PutSegment{Scope: dev, Segment: g.segment(i)}
	case 1:
		f.Rules = []evaluator.Rule{{ID: "r", If: []evaluator.Clause{inSegment}, Then: *f.Default}}
	case 2, 3:
		f.Prerequisites = []evaluator.Prerequisite{{Flag: flagKey(g.IntN(i)), Variants: variants}}
	}
	return fsm.PutFlag{Scope: dev, Flag: f}
}

// twins checks the effect of one write.
type twins struct {
	t        *testing.T
	name     string
	effect   *Effect
	contexts []*evaluator.Context
}

// run lets time pass in both nodes. asPlanned is false if an operator has intervened, so that only the list of affected flags must hold.
func (tw twins) run(without, with *node, asPlanned bool) {
	start := with.store.State()
	for hour := range twinHours {
		at := today.Add(time.Duration(hour) * time.Hour)
		changedWithout, changedWith := without.runUntil(at), with.runUntil(at)
		if hour > 0 && !changedWithout && !changedWith {
			continue
		}
		for i := range flagCount {
			tw.checkEffect(flagKey(i), at, without.devEnv().Snapshot(), with.devEnv().Snapshot(), asPlanned)
		}
		if asPlanned && changedWith && (hour < 24 || hour%7 < 2) {
			tw.checkForecast(start, at, with.devEnv().Snapshot())
		}
	}
}

// checkEffect requires that a flag without rows serves the same in both twins. As planned, the rows that begin at this time must hold, and
// the rows that have begun and not ended must include each user whose result differs.
func (tw twins) checkEffect(key string, at time.Time, without, with *evaluator.Snapshot, asPlanned bool) {
	rows, c := rowsOf(tw.effect, key), claimChecker{tw.t, fmt.Sprintf("%s\nat %s", tw.name, at), tw.contexts, without, with}
	if !slices.ContainsFunc(tw.effect.Flags, func(f Flag) bool { return f.Key == key }) {
		c.checkCoverage(key, nil, nil)
		return
	}
	if !asPlanned {
		return
	}
	c.checkRows(key,
		slices.DeleteFunc(slices.Clone(rows), func(r Row) bool { return !r.Start.Equal(at) || r.Event != "" || usesRolloutSalt(r) }), nil)
	if tw.effect.Complete {
		c.checkCoverage(key,
			slices.DeleteFunc(rows, func(r Row) bool { return r.Start.After(at) || !r.End.IsZero() && !r.End.After(at) }), nil)
	}
}

// usesRolloutSalt reports whether a row has the split of a rollout of plan p. Its salt is an ID that a timeline cannot predict.
func usesRolloutSalt(r Row) bool {
	isOfRollout := func(s *serve) bool { return s != nil && strings.HasPrefix(s.bucketing.salt, "p-") }
	return r.claim != nil && (isOfRollout(r.claim.before) || isOfRollout(&r.claim.after))
}

func (tw twins) checkForecast(start *fsm.State, at time.Time, served *evaluator.Snapshot) {
	env, _ := start.Environment(dev.Tenant, dev.Environment)
	forecast := collectForecast(tw.t, start, env, "", tw.contexts[0], today, at)
	require.Len(tw.t, forecast.Flags, flagCount, tw.name)
	if strings.Contains(strings.Join(forecast.Assumptions, " "), unknownBuckets) {
		return
	}
	for _, f := range forecast.Flags {
		require.NotNil(tw.t, f.Snapshot, tw.name)
		for _, user := range tw.contexts {
			if want, got := evaluate(served, f.Key, user), evaluate(f.Snapshot, f.Key, user); want != got {
				tw.t.Fatalf("%s\nat %s, flag %s serves %v to %v, but the forecast is %v", tw.name, at, f.Key, want, user, got)
			}
		}
		if evaluate(env.Snapshot(), f.Key, tw.contexts[0]) != evaluate(served, f.Key, tw.contexts[0]) {
			require.NotNil(tw.t, f.DecidedBy, "%s\nflag %s at %s", tw.name, f.Key, at)
		}
	}
}

// runUntil does what the controller does at a full hour, and reports whether the state has changed.
func (n *node) runUntil(at time.Time) bool {
	// The ID of a rollout, which is its salt, contains the log index. Skipping entries keeps that the same in both twins.
	n.now = at
	index := 99_000_000 + uint64(at.Sub(today).Hours())*1000
	n.store.Apply([]fsm.Entry{{Index: index, Term: 1}})
	system := model.Actor{Kind: model.ActorSystem}
	requestIndex := index // entries are skipped again, because a schedule may have run in only one twin
	for {
		n.holdPlans()
		steps, _ := due.List(n.devEnv(), at.UnixMilli())
		if len(steps) == 0 {
			break
		}
		if x := steps[0].Schedule; x != nil {
			c := fsm.DueSchedule{Flag: x.Flag, Schedule: x.Schedule, Progress: x.Progress}.Command(dev)
			if cron := x.Schedule.Cron; cron != "" {
				c.At, c.Next = c.Due, model.Instant(nextTestRun(cron, at).UnixMilli())
			}
			require.NoError(n.t, n.applyAs(system, c))
			continue
		}
		requestIndex += 50
		n.store.Apply([]fsm.Entry{{Index: requestIndex, Term: 1}})
		require.NoError(n.t, n.applyAs(system, fsm.TransitionChange{Scope: dev, ID: steps[0].Change.ID, Action: fsm.ChangeActionDue}))
	}
	for n.advanceRollout() {
	}
	return n.store.State().Index() > index
}

// advanceRollout ends one step that is done, and reports whether there was one.
func (n *node) advanceRollout() bool {
	for _, r := range n.devEnv().LiveRollouts() {
		if r.Phase == model.PhasePaused || !r.StepDone(n.now.UnixMilli()) {
			continue
		}
		c := fsm.TransitionRollout{Scope: dev, ID: r.ID, Action: model.RolloutActionAdvance, Seq: r.Seq + 1}
		if r.Step == len(r.Steps())-1 {
			c.Action = model.RolloutActionComplete
		}
		command, err := fsm.EncodeCommand(c)
		require.NoError(n.t, err)
		p := &fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: command, At: n.now.UnixMilli(), ControllerTerm: 1,
			ExpectedRevision: &r.Revision}
		require.NoError(n.t, n.store.Apply([]fsm.Entry{{Index: n.store.State().Index() + 1, Term: 1, Data: p.Encode()}})[0].Err)
		return true
	}
	return false
}

// nextTestRun supports the generator's cron lines: a full hour, on every day or on one day of the week.
func nextTestRun(cron string, after time.Time) time.Time {
	fields := strings.Fields(cron)
	for at := after.Add(time.Hour); ; at = at.Add(time.Hour) {
		if fields[1] == fmt.Sprint(at.Hour()) && (fields[4] == "*" || fields[4] == fmt.Sprint(int(at.Weekday()))) {
			return at
		}
	}
}

// twinFlag is often disabled or simple, so that one pending change hides or reveals another.
func (g generator) twinFlag(i int) *evaluator.Flag {
	f := g.flag(i)
	if f.Enabled = g.oneIn(2); !g.oneIn(3) {
		f.Rules, f.Default = nil, &evaluator.Serve{Variant: g.pick(variants...)}
	}
	return f
}

func (g generator) twinWrite(env *fsm.Environment) fsm.Command {
	i := g.IntN(flagCount)
	switch schedules := env.Scheduled(); g.IntN(10) {
	case 0, 1, 2:
		s := g.schedule(i).(fsm.PutSchedule)
		end := s.Schedule.Start
		s.Schedule.Start, s.Schedule.End, s.Schedule.Permanent = "", "", false
		s.Schedule.Cron = "0 " + g.pick("9", "12", "17") + " * * " + g.pick("*", "*", "1", "5")
		if g.oneIn(3) {
			s.Schedule.End = end
		}
		return s
	case 3:
		return g.schedule(i)
	case 4:
		if len(schedules) > 0 {
			s := schedules[g.IntN(len(schedules))].Schedule
			if g.oneIn(2) {
				return fsm.SwitchSchedule{Scope: dev, Flag: s.Flag, ID: s.ID}
			}
			return fsm.DropSchedule{Scope: dev, Flag: s.Flag, ID: s.ID}
		}
	case 5:
		if live := env.LiveRollouts(); len(live) > 0 && g.oneIn(2) {
			return fsm.TransitionRollout{Scope: dev, ID: live[0].ID, Action: model.RolloutActionAbort}
		}
		start := startRolloutOfFCommand(`"steps":[{"setWeight":25},{"hold":"5h"},{"setWeight":50},{"hold":"30h"}]`).(fsm.StartRollout)
		start.Plan.Flag, start.Plan.Target.Variant = flagKey(i), g.pick(variants...)
		return start
	}
	return g.randomWrite(env)
}

// scheduleRequest schedules a request with a random write, unless the state machine rejects it.
func (g generator) scheduleRequest(n *node) {
	_, _ = n.scheduleRequest(today.Add(time.Duration(6*(1+g.IntN(4*scheduleDays-1)))*time.Hour), g.twinWrite(n.devEnv()))
}

// scheduleDependentRequests schedules the launch of a flag with a prerequisite, and an edit of that prerequisite before or after it.
func (g generator) scheduleDependentRequests(n *node) {
	f := g.twinFlag(1)
	f.Enabled, f.Prerequisites = true, []evaluator.Prerequisite{{Flag: flagKey(0), Variants: []string{g.pick(variants...)}}}
	for _, flag := range []*evaluator.Flag{f, g.twinFlag(0)} {
		_, _ = n.scheduleRequest(today.Add(time.Duration(6*(1+g.IntN(3)))*time.Hour), fsm.PutFlag{Scope: dev, Flag: flag})
	}
}

func (n *node) requireOneApproval() {
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}})
}

// scheduleRequest opens a change request with a start time and approves it, which schedules it even if it conflicts with another.
func (n *node) scheduleRequest(at time.Time, commands ...fsm.Command) (id string, err error) {
	if err := n.apply(fsm.OpenChange{Scope: dev, Title: "later", StartAt: at.UnixMilli(), Commands: commands}); err != nil {
		return "", err
	}
	id = n.devEnv().Changes()[0].ID
	return id, n.applyAs(
		model.Actor{Kind: "user", ID: "approver"},
		fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionApprove},
	)
}

// interrupt ends some kills, rollouts and scheduled requests in both nodes, and reports whether it ended any.
func (g generator) interrupt(without, with *node) (ended bool) {
	end := func(inBoth bool, c fsm.Command) {
		if inBoth && !g.oneIn(3) {
			without.mustApply(c)
			with.mustApply(c)
			ended = true
		}
	}
	for i := range flagCount {
		key := flagKey(i)
		end(model.Killed(without.devEnv().Overrides(key)) && model.Killed(with.devEnv().Overrides(key)), fsm.Unkill{Scope: dev, Key: key})
	}
	for _, r := range with.devEnv().LiveRollouts() {
		other, ok := without.devEnv().Rollout(r.ID)
		end(ok && other.Phase.Live(), fsm.TransitionRollout{Scope: dev, ID: r.ID, Action: model.RolloutActionAbort})
	}
	for _, c := range with.devEnv().ScheduledChanges() {
		end(true, fsm.TransitionChange{Scope: dev, ID: c.ID, Action: fsm.ChangeActionCancel})
	}
	return ended
}
