package restore

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// Preview lists the safety actions that a restore undoes and the work that it starts, with one line of text for each object.
type Preview struct {
	KillsEnding    []string
	KillsChanging  []string // killed in both states, with different results
	KillsReturning []string // killed in the backup, and unkilled since
	FlagsEnabled   []string // disabled since the backup
	CutsEnding     []string // flags and segments from which an edit has taken a feature since the backup
	WritesReverted []string // guarded writes that the backup has, and that were reverted since
	FreezesEnding  []string
	Resuming       []string // rollouts, experiments, schedules, change requests and guards
	Overdue        []string // work that runs at once
	Held           []string // overdue work that waits for the end of a freeze

	currentLost bool
}

// Compare returns the effects of replacing current with restored at the time now, in unix ms. current is nil if it is lost. All unfinished
// work is then listed, because any of it may have been stopped.
func Compare(restored, current *fsm.State, now int64) *Preview {
	p := &Preview{currentLost: current == nil}
	if p.currentLost {
		current = fsm.NewStore().State()
	}
	for env := range environments(current) {
		c := newComparison(p, env, restored, current, now)
		c.compareFlags()
		c.compareCuts()
		c.compareFreezes()
	}
	slices.Sort(p.FreezesEnding) // each environment has a copy of a freeze of its tenant or of the cluster
	p.FreezesEnding = slices.Compact(p.FreezesEnding)
	for env := range environments(restored) {
		c := newComparison(p, env, restored, current, now)
		c.compareRollouts()
		c.compareExperiments()
		c.compareSchedules()
		c.compareChanges()
		c.compareGuards()
	}
	return p
}

// comparison adds the differences of one environment to a preview.
type comparison struct {
	*Preview
	name              string
	restored, current *fsm.Environment // empty if the state lacks the environment
	now               int64
	currentAt         int64 // time of the last entry in the current state
}

func newComparison(p *Preview, env *fsm.Environment, restored, current *fsm.State, now int64) comparison {
	find := func(s *fsm.State) *fsm.Environment {
		if found, ok := s.Environment(env.Tenant(), env.Key()); ok {
			return found
		}
		return fsm.NewStore().State().Environments(fsm.DefaultTenant)[0]
	}
	return comparison{p, env.Tenant() + "/" + env.Key(), find(restored), find(current), now, current.Now()}
}

func (c comparison) add(list *[]string, object, format string, args ...any) {
	*list = append(*list, object+" in "+c.name+", "+fmt.Sprintf(format, args...))
}

// addOverdue adds work on the given flags that was due at a time in the past.
func (c comparison) addOverdue(flags []string, object string, due int64, status string) {
	list := &c.Overdue
	for _, f := range c.restored.Freezes() {
		if freezeActive(f, c.now) && (f.Covers("") || slices.ContainsFunc(flags, f.Covers)) {
			list = &c.Held
		}
	}
	c.add(list, object, "due since %s%s", timeText(due), status)
}

func (c comparison) compareFlags() {
	for kill := range kills(c.current) {
		object := "flag " + kill.Flag
		if _, ok := c.restored.Flag(kill.Flag); !ok {
			object += " (not in the earlier state)"
		}
		if !model.Killed(c.restored.Overrides(kill.Flag)) {
			c.add(&c.KillsEnding, object, "%s", withReason(killText(kill), kill.Reason))
		}
	}
	for _, flag := range c.restored.Flags() {
		old, oldResult := c.restored.KillOf(flag.Key)
		kill, result := c.current.KillOf(flag.Key)
		switch _, exists := c.current.Flag(flag.Key); {
		case old == nil && kill != nil && !exists:
			c.add(&c.KillsEnding, "flag "+flag.Key+" (now deleted)", "%s", withReason(killText(*kill), kill.Reason))
		case old != nil && kill == nil && old.By.ID == recoveryActor && old.At > c.currentAt: // listed in Rewind.Repeated
		case old != nil && kill == nil && exists:
			c.add(&c.KillsReturning, "flag "+flag.Key, "%s", withReason(killText(*old), old.Reason))
		case old != nil && result != nil && !oldResult.Equal(result):
			c.add(&c.KillsChanging, "flag "+flag.Key, "serves %s (now %s)", resultText(oldResult), resultText(result))
		}
	}
	for _, flag := range c.current.Flags() {
		if disabledSince(c.restored, c.current, flag) && !model.Killed(c.restored.Overrides(flag.Key)) {
			c.add(&c.FlagsEnabled, "flag "+flag.Key, "last changed at %s", timeText(flag.UpdatedAt))
		}
	}
}

func (c comparison) compareCuts() {
	for _, cut := range (cutFinder{c.restored, c.current}).cuts() {
		c.add(&c.CutsEnding, string(cut.kind)+" "+cut.key, "where an edit has taken away %s", cut.taken)
	}
}

// resultText describes what a kill serves.
func resultText(r *model.KillResult) string {
	text := "the caller's default"
	if r.Archived {
		return text + ", because it is archived"
	}
	if r.Value != nil {
		text = fmt.Sprintf("%q = %.60s", r.Variant, r.Value.AppendJSON(nil))
	}
	if r.ClientVisible {
		text += ", also to browsers"
	}
	return text
}

func (c comparison) compareFreezes() {
	for _, f := range endingFreezes(c.restored, c.current, c.now) {
		object := "environment " + c.name
		switch f.Of {
		case model.OfFlag:
			object = "flag " + f.Flag + " in " + c.name
		case model.OfTenant:
			object = "tenant " + c.current.Tenant()
		case model.OfCluster:
			object = "the cluster"
		}
		c.FreezesEnding = append(c.FreezesEnding,
			withReason(fmt.Sprintf("%s, frozen by %s at %s", object, actorText(f.By), timeText(f.Since)), f.Reason))
	}
}

// statusRemark returns the remark on an object's status in the current state.
func (c comparison) statusRemark(status string) string {
	if c.currentLost {
		return " (may have been stopped since)"
	}
	return " (now " + strings.ToLower(status) + ")"
}

const absent = "absent"

func (c comparison) compareRollouts() {
	for _, r := range c.restored.LiveRollouts() {
		status := c.statusRemark(absent)
		if is, ok := c.current.Rollout(r.ID); ok && is.Phase == r.Phase && is.Weight == r.Weight && is.Step == r.Step {
			status = ""
		} else if ok && is.Phase.Live() {
			status = c.statusRemark(fmt.Sprintf("%s at %s", is.Phase, is.Weight))
		} else if ok {
			status = c.statusRemark(phaseText(is.Phase))
		}
		switch object := fmt.Sprintf("rollout %s of flag %s at %s", r.ID, r.Flag, r.Weight); {
		case r.Phase == model.PhaseHolding && r.HoldEnd <= c.now:
			c.addOverdue([]string{r.Flag}, object, r.HoldEnd, status)
		case r.Phase.Live() && status != "":
			c.add(&c.Resuming, object, "%s%s", r.Phase, status)
		}
	}
}

func (c comparison) compareExperiments() {
	for _, x := range c.restored.Experiments() {
		status := absent
		if is, ok := c.current.Experiment(x.Key); ok {
			status = string(is.State)
		}
		if x.State == model.ExperimentRunning && status != string(x.State) {
			c.add(&c.Resuming, "experiment "+x.Key+" of flag "+x.Flag, "running%s", c.statusRemark(status))
		}
	}
}

func (c comparison) compareSchedules() {
	for x := range schedules(c.restored) {
		c.compareSchedule(x)
	}
}

func (c comparison) compareSchedule(x model.Override) {
	status := c.statusRemark(absent)
	if is, ok := sameSchedule(c.current, x); ok {
		// A stopped schedule starts nothing, unless it brings its effect back.
		if status = c.statusRemark(is.ScheduleStatus()); is.ScheduleStatus() == x.ScheduleStatus() || x.Done() && is.Effect != nil {
			status = ""
		}
	}
	object := strings.Replace(x.Owner, "/", " ", 1) + " of flag " + x.Flag
	if due, ok := nextRun(x); ok && due <= c.now {
		c.addOverdue([]string{x.Flag}, object, due, status)
	} else if status != "" && (x.Effect != nil || !x.Done()) {
		c.add(&c.Resuming, object, "%s%s", x.ScheduleStatus(), status)
	}
}

func (c comparison) compareChanges() {
	for _, change := range c.restored.ScheduledChanges() {
		status := c.statusRemark(absent)
		if is, ok := c.current.Change(change.ID); ok && is.Executed > 0 {
			status = " (has run since, and may have been undone)"
		} else if ok && is.Status != change.Status {
			status = c.statusRemark(strings.ReplaceAll(string(is.Status), "_", " "))
		} else if ok && is.NotBefore != change.NotBefore {
			status = " (now scheduled for " + timeText(is.NotBefore) + ")"
		} else if ok && !isStillScheduled(change, is) {
			status = c.statusRemark("edited")
		} else if ok {
			status = ""
		}
		object := "change request " + change.ID
		if change.Kind == fsm.ChangePromotion {
			object = "promotion " + change.ID
		}
		if change.Title != "" {
			object += fmt.Sprintf(" %q", change.Title)
		}
		if flags := killsEndedBy(change, c.current); len(flags) > 0 {
			object += " (ends the kill of " + strings.Join(flags, ", ") + ")"
		}
		if change.NotBefore <= c.now && change.Kind == fsm.ChangePromotion { // a freeze fails a promotion instead of holding it
			c.add(&c.Overdue, object, "due since %s%s; it fails if the environment is frozen", timeText(change.NotBefore), status)
		} else if change.NotBefore <= c.now {
			c.addOverdue(nil, object, change.NotBefore, status)
		} else if status != "" {
			c.add(&c.Resuming, object, "scheduled for %s%s", timeText(change.NotBefore), status)
		}
	}
}

func (c comparison) compareGuards() {
	for _, is := range c.current.Guards() {
		// The restored guard is still running, or has ended in a conflict when Amend repeated the revert.
		if g, ok := sameGuard(c.restored, is); ok && is.Status == model.GuardReverted && g.Status != is.Status {
			c.add(&c.WritesReverted, guardText(g), "written by %s at %s", actorText(g.Actor), timeText(g.Started))
		}
	}
	for _, g := range c.restored.RunningGuards() {
		status := absent
		if is, ok := sameGuard(c.current, g); ok {
			status = string(is.Status)
		}
		if status != string(model.GuardReverted) && status != string(g.Status) {
			c.add(&c.Resuming, guardText(g), "running until %s%s", timeText(g.Until), c.statusRemark(strings.ReplaceAll(status, "_", " ")))
		}
	}
}

func guardText(g *model.Guard) string {
	return "guard " + g.ID + " of " + strings.Join(g.Objects, ", ")
}
