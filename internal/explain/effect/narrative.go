package effect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// failsUnlessResolved is the note of a request that is certain to fail at its start time.
const failsUnlessResolved = "The request will fail unless its conflict is resolved."

// overdueEvent replaces the start of a row whose step should have run before the write.
const overdueEvent = "at once, because it is overdue"

// maxStoppedNames limits the titles in the note about the requests that will not run.
const maxStoppedNames = 3

// flagEffect is what a write does to one flag. It is empty if no result changes, now or later.
type flagEffect struct {
	rows    []Row
	notes   []string      // about the proposed request; other flags can have the same notes
	gaps    []string      // the notes about what the rows lack
	stopped []*fsm.Change // the requests that will not run
	stages  []Stage
	unknown string // the note if the history lacks the flag's earlier state
}

// narrative collects the rows of the moments at which a flag differs.
type narrative struct {
	flagEffect
	future  *future
	pending *pending
	key     string

	open             []int // the indexes of the rows that have not ended in the planned timeline
	isCut, isSampled bool  // as in timeline
}

func (f *future) describeFlag(key string) flagEffect {
	flags, known := f.present.dependencies(key)
	if !known {
		return f.present.describeUnknown(key)
	}
	n := narrative{future: f, pending: f.pendingOf(flags), key: key}
	rows, now := n.rowsAt(f.present, len(flags) > 1)
	if n.begin(rows, period{}); now.created && len(rows) > 0 {
		n.rows[0].Sentence = "New flag" + ifTrue(now.disabled, ", disabled") + ": " + lowerFirst(n.rows[0].Sentence)
	}
	if n.pending != nil {
		planned := f.timelineOf(n.pending, nil)
		n.addPlanned(planned)
		if !planned.onlyDescriptionsDiffer(n.pending) {
			n.addContingencies(planned)
		}
	}
	if len(n.rows) > maxRows {
		n.rows, n.gaps = append(n.rows[:maxRows-1], n.rows[len(n.rows)-1]), appendOnce(n.gaps, partialRows)
	}
	if n.isCut || n.isSampled && len(n.rows) == 0 {
		n.gaps = append(n.gaps, partialTimeline)
	}
	if f.proposed != nil && len(n.rows) > 0 && f.willFail() {
		n.notes = append(n.notes, failsUnlessResolved)
	}
	return n.flagEffect
}

// rowsAt returns the rows of one moment, without their time.
func (n *narrative) rowsAt(d *describer, hasDependencies bool) ([]Row, *difference) {
	diff := d.comparison().compareFlag(n.key, false)
	diff.countsKeys = n.future.countsKeys
	delivered, complete := n.future.deliveryRows(d, n.pending, n.key, hasDependencies)
	rows := append(diff.rows(), delivered...)
	if !complete || len(rows) > maxRows {
		n.gaps = appendOnce(n.gaps, partialRows)
	}
	for i := range rows {
		rows[i].Flag = n.key
	}
	return rows, diff
}

// eachMoment yields the moments of a timeline from an index on, with the flag's rows at each.
func (n *narrative) eachMoment(t *timeline, from int) func(yield func(*moment, []Row) bool) {
	return func(yield func(*moment, []Row) bool) {
		n.isCut, n.isSampled = n.isCut || t.isCut, n.isSampled || t.isSampled
		for _, m := range t.moments[min(from, len(t.moments)):] {
			if !n.future.spend(1) {
				n.isCut = true
				return
			}
			if rows, _ := n.rowsAt(n.future.compareAt(m), true); !yield(m, rows) {
				return
			}
		}
	}
}

// addStage records a moment at which results differ. It omits the steps of a rollout that the write ends, because nothing happens then.
func (n *narrative) addStage(m *moment, rows []Row) {
	isEndedStep := func(c cause) bool { return c.kind == rolloutStep && !c.ran[afterSide] }
	if len(m.causes) > 0 && !slices.ContainsFunc(m.causes, func(c cause) bool { return !isEndedStep(c) }) {
		return
	}
	if slices.ContainsFunc(rows, func(r Row) bool { return r.claim != nil }) {
		n.stages = append(n.stages, Stage{m.sides[beforeSide].env.Snapshot(), m.sides[afterSide].env.Snapshot()})
	}
}

// period is when a row begins.
type period struct {
	start       time.Time
	event       string
	isCancelled bool // the row compares with what was planned, which no user has had
}

// begin adds the rows that do not continue an open row.
func (n *narrative) begin(rows []Row, p period) {
	earlier := n.open
	for _, r := range rows {
		if !slices.ContainsFunc(earlier, func(i int) bool { return n.rows[i].sameOutcome(r) }) {
			r.Start, r.Event = p.start, cmp.Or(r.Event, p.event)
			if p.isCancelled {
				r.Sentence = strings.Replace(r.Sentence, " (before: ", " (planned: ", 1)
			}
			n.rows, n.open = append(n.rows, r), append(n.open, len(n.rows))
		}
	}
}

// replaceOpen replaces the open rows whose users get another result before those rows can take effect.
func (n *narrative) replaceOpen(rows []Row, event string) {
	for _, i := range n.open {
		r := &n.rows[i]
		if at := slices.IndexFunc(rows, r.sameUsers); at >= 0 && !slices.ContainsFunc(rows, r.sameOutcome) {
			*r = rows[at]
			r.Event = cmp.Or(r.Event, event)
		}
	}
}

// end closes the open rows that the rows of a moment do not continue. A row gets no end if the next row for its users replaces it. It stays
// open if its users keep their result, which they would now have without the write too.
func (n *narrative) end(m *moment, c cause, rows []Row) {
	var step *difference // what the moment changes on the side after the write
	n.open = slices.DeleteFunc(n.open, func(i int) bool {
		r := &n.rows[i]
		if slices.ContainsFunc(rows, r.sameOutcome) || c.recurs() && r.Event != "" {
			return false
		}
		if slices.ContainsFunc(rows, func(next Row) bool { return next.sameUsers(*r) }) {
			return true
		}
		if step == nil {
			step = (&describer{write: &fsm.WriteEffect{Before: m.prior.view, After: m.sides[afterSide].view}}).comparison().
				compareFlag(n.key, false)
		}
		ends := r.claim == nil || slices.ContainsFunc(step.statements, func(s statement) bool {
			return slices.ContainsFunc(s.to, func(to serve) bool { return !to.equal(r.claim.after) })
		})
		if ends && c.recurs() {
			r.Event = "until the next run at " + cronText(c.schedule)
		} else if ends && c.kind != rolloutStep { // the time of a rollout's step is only an estimate
			r.End, r.isTemporary = timeIn(m.at, c.zone), slices.ContainsFunc(m.causes, cause.limitsWrite)
		}
		return ends
	})
}

// addPlanned adds the rows of the timeline in which nothing unplanned happens. The steps of a rollout add rows only for further users.
func (n *narrative) addPlanned(t *timeline) {
	var steps []Row // the rows of such steps, which the completion of the rollout can make unnecessary
	for m, rows := range n.eachMoment(t, 1) {
		c := n.mainCause(m)
		p := n.periodOf(t, m, c)
		n.addStage(m, rows)
		if c.kind == rolloutStep && !n.isCompletion(c) {
			for _, r := range rows {
				covers := func(other Row) bool { return other.covers(r) }
				if !slices.ContainsFunc(steps, covers) && !slices.ContainsFunc(n.open, func(i int) bool { return covers(n.rows[i]) }) {
					r.Event = p.event
					steps = append(steps, r)
				}
			}
			continue
		}
		n.begin(slices.DeleteFunc(steps, func(step Row) bool {
			return c.kind == rolloutStep && slices.ContainsFunc(rows, func(r Row) bool { return r.covers(step) })
		}), period{})
		steps = nil
		if p.event == overdueEvent {
			n.replaceOpen(rows, p.event)
		}
		n.end(m, c, rows)
		n.begin(rows, p)
		for _, lost := range m.causes {
			if lost.kind == requestRun && !lost.ran[afterSide] && len(rows) > 0 {
				n.stopped = append(n.stopped, lost.request)
				if len(n.stopped) > 1 {
					n.addLargestLoss(rows, p)
				}
			}
		}
	}
	n.begin(steps, period{})
}

// addLargestLoss repeats an open row if a further request that will not run would have moved more of its users. The users keep their
// result, so the rows would otherwise compare it only with the first step of a ramp. It keeps only the largest such step.
func (n *narrative) addLargestLoss(rows []Row, p period) {
	for _, r := range rows {
		isAsLarge := func(i int) bool { return n.rows[i].sameOutcome(r) && n.rows[i].movedSize() >= r.movedSize() }
		if slices.ContainsFunc(n.open, isAsLarge) {
			continue
		}
		r.Start, r.Event, r.isRepeat = p.start, cmp.Or(r.Event, p.event), true
		if at := slices.IndexFunc(n.open, func(i int) bool { return n.rows[i].isRepeat && n.rows[i].sameOutcome(r) }); at >= 0 {
			n.removeOpen(at)
		}
		n.rows, n.open = append(n.rows, r), append(n.open, len(n.rows))
	}
}

// removeOpen removes the row that an element of n.open refers to.
func (n *narrative) removeOpen(at int) {
	n.rows, n.open = slices.Delete(n.rows, n.open[at], n.open[at]+1), slices.Delete(n.open, at, at+1)
	for i := at; i < len(n.open); i++ { // n.open is ascending
		n.open[i]--
	}
}

// stoppedNotes returns the note about the requests that will not run, if there are any. It names each title once.
func stoppedNotes(requests []*fsm.Change) []string {
	switch len(requests) {
	case 0:
		return nil
	case 1:
		return []string{upperFirst(requestText(requests[0])) + " will not run."}
	}
	var kinds, names []string
	for _, c := range requests {
		kinds = appendOnce(kinds, choose(c.Kind == fsm.ChangePromotion, "promotions", "change requests"))
		if len(names) < maxStoppedNames {
			names = appendOnce(names, quote(cmp.Or(c.Title, c.ID)))
		}
	}
	if more := len(requests) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("%d more", more))
	}
	return []string{fmt.Sprintf("%d %s will not run: %s.", len(requests), joinFirst(kinds, "and"), joinFirst(names, "and"))}
}

// addContingencies adds the rows that only a contingency reveals. It combines contingencies only to prove that there is none.
func (n *narrative) addContingencies(planned *timeline) {
	isSilent := func() bool { return len(n.rows) == 0 }
	list := n.pending.contingencies
	for _, c := range list {
		if c.owner == ownerOperator && !planned.mayHaveRollout(n.pending.flags) {
			continue // there is nothing to promote, so the scenario would repeat the planned timeline
		}
		if !c.isFallback {
			n.addScenario([]contingency{c})
		}
	}
	for _, c := range list {
		if c.isFallback && isSilent() {
			n.addScenario([]contingency{c})
		}
	}
	if !isSilent() {
		return
	}
	scenarios, complete := combinations(list)
	for _, scenario := range scenarios {
		if isSilent() && !n.isCut {
			n.addScenario(scenario)
		}
	}
	n.isSampled = n.isSampled || !complete
}

func (n *narrative) addScenario(scenario []contingency) {
	t := n.future.timelineOf(n.pending, scenario)
	// Deleting a schedule is a write of its own. It is examined only for the edits that the schedule hides.
	onlyEdits := slices.ContainsFunc(scenario, func(c contingency) bool { return c.kind() == model.OwnerSchedule })
	var steps []Row // of the first step of a rollout that shows a difference
	for m, rows := range n.eachMoment(t, 0) {
		var p period
		var c cause
		conditions := scenario
		if len(m.causes) == 0 {
			at := slices.IndexFunc(scenario, func(c contingency) bool { return c.flag != "" })
			if at < 0 {
				continue
			}
			first := scenario[at]
			p.event = choose(first.owner == model.OwnerKill, "when the kill"+ofFlag(first.flag, n.key)+" ends",
				n.pending.conditionText(first, n.key))
			conditions = slices.Delete(slices.Clone(scenario), at, at+1)
		} else if c = n.mainCause(m); onlyEdits && !slices.ContainsFunc(m.causes, cause.editsDefinition) {
			continue
		} else {
			p = n.periodOf(t, m, c)
		}
		for _, condition := range conditions {
			if condition.owner != ownerOperator || c.kind != rolloutStep {
				p.event += ifTrue(p.event != "", ", ") + n.pending.conditionText(condition, n.key)
			}
		}
		n.addStage(m, rows)
		rows = slices.DeleteFunc(rows, func(r Row) bool { return slices.ContainsFunc(n.rows, r.sameOutcome) })
		for i := range rows {
			rows[i].Start, rows[i].Event = p.start, p.event
		}
		if c.kind != rolloutStep || n.isCompletion(c) {
			n.rows = append(n.rows, rows...)
		} else if len(steps) == 0 {
			steps = rows
		}
	}
	for _, step := range steps {
		if !slices.ContainsFunc(n.rows, func(r Row) bool { return r.covers(step) }) {
			n.rows = append(n.rows, step)
		}
	}
}

// requestText names a change request or a promotion by its title, or else by its ID.
func requestText(c *fsm.Change) string {
	return choose(c.Kind == fsm.ChangePromotion, "promotion ", "change request ") + quote(cmp.Or(c.Title, c.ID))
}

// mainCause returns the cause that names a moment. It prefers one that has a time, then one that runs after the write.
func (n *narrative) mainCause(m *moment) cause {
	rank := func(c cause) (rank int) {
		for _, isPreferred := range []bool{c.kind != rolloutStep, c.ran[afterSide], !c.recurs(), c.completes, c.flag == n.key} {
			if rank *= 2; isPreferred {
				rank++
			}
		}
		return rank
	}
	return slices.MaxFunc(m.causes, func(a, b cause) int { return rank(a) - rank(b) })
}

// overrideOf returns the override of a cause on one side of the present, or nil.
func overrideOf(view *fsm.EnvironmentView, c cause) *model.Override {
	overrides := view.Flag(c.flag).Overrides
	if at := slices.IndexFunc(overrides, func(x model.Override) bool { return x.Owner == c.owner }); at >= 0 {
		return &overrides[at]
	}
	return nil
}

// isCompletion reports whether a rollout completes, or would have completed without the write. It is false if the write only moves that.
func (n *narrative) isCompletion(c cause) bool {
	was, is := overrideOf(n.future.present.write.Before, c), overrideOf(n.future.present.write.After, c)
	isMoved := was != nil && is != nil && (!c.ran[afterSide] || !c.ran[beforeSide] && was.Revision != is.Revision)
	return c.completes && !isMoved
}

// isSuperseded reports whether the write replaces the rollout of a cause with another rollout.
func (n *narrative) isSuperseded(c cause) bool {
	return slices.ContainsFunc(n.future.present.write.After.Flag(c.flag).Overrides, func(x model.Override) bool {
		return x.Owner != c.owner && x.Controls == c.rollout.Controls && strings.HasPrefix(x.Owner, model.OwnerRollout)
	})
}

// periodOf returns when the rows of a moment begin. The steps of a rollout have no time, because theirs is only an estimate.
func (n *narrative) periodOf(t *timeline, m *moment, c cause) period {
	of, start, isCancelled := ofFlag(c.flag, n.key), timeIn(m.at, c.zone), !c.ran[afterSide]
	switch {
	case c.kind == rolloutStep && (n.isCompletion(c) || c.completes && !isCancelled):
		if isCancelled && n.isSuperseded(c) {
			return period{event: "when the superseded rollout" + of + " would have completed", isCancelled: true}
		}
		if isCancelled {
			return period{event: "later, because the rollout" + of + " does not complete", isCancelled: true}
		}
		return period{event: "when the rollout" + of + " completes"}
	case c.kind == rolloutStep && !c.completes && c.rollout.Steps()[c.rollout.Step+1].SetRing != "":
		return period{event: "once the rollout" + of + " has added ring " + quote(c.rollout.Steps()[c.rollout.Step+1].SetRing)}
	case c.kind == rolloutStep:
		return period{event: "at a later step of the rollout" + of}
	case !c.recurs() && !isCancelled && m.at == n.future.start && c.due < m.at:
		return period{event: overdueEvent}
	case !c.recurs():
		return period{start: start}
	}
	cron := cronText(c.schedule)
	if isCancelled {
		return period{event: "when the schedule" + of + " would have run at " + cron}
	}
	for _, other := range t.moments {
		if slices.ContainsFunc(other.causes, func(x cause) bool { return !x.recurs() || x.target() != c.target() }) {
			return period{start: start, event: "after a run at " + cron} // other runs can have other results
		}
	}
	return period{event: "after each run at " + cron}
}
