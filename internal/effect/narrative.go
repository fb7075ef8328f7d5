package effect

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// maxLaterSentences limits the later stages in the sentence of one flag.
const maxLaterSentences = 4

// mayChangeLater ends the sentence of a flag whose timelines were not compared completely.
const mayChangeLater = "Later results may change; not all pending changes were examined."

// failsUnlessResolved precedes the sentences of a request that is certain to fail at its start time.
const failsUnlessResolved = "The request will fail because of a conflict. If the conflict is resolved,"

// narrative collects the sentences about the moments at which a flag differs.
type narrative struct {
	future  *future
	pending *pending
	key     string

	parts    []string
	stages   []Stage
	stated   []string // what the sentences have stated, without their labels
	previous string   // how the flag differs at the last moment of the planned timeline, or ""

	isCut, isSampled bool // as in timeline
}

// describeFlag returns "" if no result of the flag changes, now or later.
func (f *future) describeFlag(key string) (sentence string, later []Stage) {
	flags, known := f.present.dependencies(key)
	if !known {
		return f.present.describeUnknown(key), nil
	}
	n := narrative{future: f, pending: f.pendingOf(flags), key: key}
	now, delivered := f.present.comparison().compareFlag(key, false), f.deliveryText(f.present, n.pending, key, len(flags) > 1)
	first := strings.TrimSpace(now.text() + " " + delivered)
	if n.pending == nil {
		return first, nil
	}
	if n.stated = []string{delivered}; now.differs() {
		n.previous = now.laterText()
		n.stated = append(n.stated, n.previous)
	}
	n.addPlanned(f.timelineOf(n.pending, nil))
	n.addContingencies(first != "")
	if len(n.parts) > maxLaterSentences {
		n.parts = slices.Concat(n.parts[:maxLaterSentences-2], []string{"Further steps follow."}, n.parts[len(n.parts)-1:])
	}
	if n.isCut || n.isSampled && first == "" && len(n.parts) == 0 {
		n.parts = append(n.parts, mayChangeLater)
	}
	if f.willFail && len(n.parts) > 0 {
		first, n.parts[0] = failsUnlessResolved, strings.ToLower(n.parts[0][:1])+n.parts[0][1:]
	}
	if first == "" && len(n.parts) > 0 {
		first = "Nothing changes now."
	}
	return strings.Join(append([]string{first}, n.parts...), " "), n.stages
}

// eachMoment yields the moments of a timeline from an index on, with the flag's difference at each.
func (n *narrative) eachMoment(t *timeline, from int) func(yield func(*moment, *difference) bool) {
	return func(yield func(*moment, *difference) bool) {
		n.isCut, n.isSampled = n.isCut || t.isCut, n.isSampled || t.isSampled
		for _, m := range t.moments[min(from, len(t.moments)):] {
			if !n.future.spend(1) {
				n.isCut = true
				return
			}
			diff := n.future.compareAt(m).comparison().compareFlag(n.key, false)
			if !yield(m, diff) {
				return
			}
		}
	}
}

func (n *narrative) addStage(m *moment) {
	n.stages = append(n.stages, Stage{m.sides[beforeSide].env.Snapshot(), m.sides[afterSide].env.Snapshot()})
}

func (n *narrative) add(label, text string) {
	n.parts, n.stated = append(n.parts, label+": "+text), append(n.stated, text)
}

// addDelivery states which tokens gain or lose a flag at a moment, unless that has been stated.
func (n *narrative) addDelivery(m *moment, label string) {
	if text := n.future.deliveryText(n.future.compareAt(m), n.pending, n.key, true); text != "" && !slices.Contains(n.stated, text) {
		n.parts, n.stated = append(n.parts, label+": "+strings.ToLower(text[:1])+text[1:]), append(n.stated, text)
	}
}

// addPlanned describes the timeline in which nothing unplanned happens. A sentence begins and ends each difference.
func (n *narrative) addPlanned(t *timeline) {
	var held [2]string // the label and text of a step of a rollout, which its completion makes unnecessary
	add := func(label, text string) {
		if held[0] != "" {
			n.add(held[0], held[1])
		}
		held = [2]string{}
		n.add(label, text)
	}
	mentioned := map[string]bool{} // the recurring schedules
	for m, diff := range n.eachMoment(t, 1) {
		c, text := n.mainCause(m), diff.laterText()
		label, isNew := n.label(t, m, c), !slices.Contains(n.stated, text)
		if diff.differs() {
			n.addStage(m)
		}
		switch {
		case c.kind == rolloutStep && !n.isCompletion(c):
			if diff.differs() && isNew && n.previous == "" && held[0] == "" {
				held = [2]string{label, text}
			}
			n.addDelivery(m, label)
			continue
		case c.kind == rolloutStep:
			if diff.differs() && isNew {
				held = [2]string{}
				add(label, text)
			}
		case !diff.differs():
			if n.previous != "" && n.previous != text && c.ran[afterSide] && (!c.recurs() || len(mentioned) == 0) {
				add(label, text)
			}
		case c.recurs():
			if isNew || !mentioned[c.id()] && text != n.previous && n.previous != "" {
				mentioned[c.id()] = true
				add(label, text)
			}
		case text != n.previous:
			// A window that serves the new constant anyway ends the difference for a while, but changes nothing for users.
			isRepeated := held[0] == "" && strings.HasSuffix(text, " for everyone.") && text == n.stated[len(n.stated)-1]
			if !isRepeated || !c.ran[beforeSide] || !c.ran[afterSide] {
				add(label, text)
			}
		}
		if c.recurs() && n.previous != "" && !diff.differs() {
			mentioned[c.id()] = true
		}
		n.previous = ifTrue(diff.differs(), text)
		n.addDelivery(m, label)
	}
	if held[0] != "" {
		n.add(held[0], held[1])
	}
}

// addContingencies describes the differences that only a contingency reveals. It combines contingencies only to prove that there is none.
func (n *narrative) addContingencies(differsNow bool) {
	isSilent := func() bool { return !differsNow && len(n.parts) == 0 }
	list := n.pending.contingencies
	for _, c := range list {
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
	var held [2]string // as in addPlanned
	for m, diff := range n.eachMoment(t, 0) {
		label, conditions := "", scenario
		var c cause
		if len(m.causes) == 0 {
			at := slices.IndexFunc(scenario, func(c contingency) bool { return c.flag != "" })
			if at < 0 {
				continue
			}
			label, conditions = scenario[at].startText(n.key), slices.Delete(slices.Clone(scenario), at, at+1)
		} else if c = n.mainCause(m); onlyEdits && !slices.ContainsFunc(m.causes, cause.editsDefinition) {
			continue
		} else {
			label = n.label(t, m, c)
		}
		for _, condition := range conditions {
			if condition.owner != ownerOperator || c.kind != rolloutStep {
				label += ", " + condition.conditionText(n.key)
			}
		}
		if diff.differs() {
			n.addStage(m)
			switch text := diff.laterText(); {
			case slices.Contains(n.stated, text):
			case c.kind != rolloutStep || n.isCompletion(c):
				n.add(label, text)
			case held[0] == "":
				held = [2]string{label, text}
			}
		}
		n.addDelivery(m, label)
	}
	if held[0] != "" && len(n.parts) == 0 && !slices.ContainsFunc(n.stated, func(text string) bool { return text != "" }) {
		n.add(held[0], held[1])
	}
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

// label returns the words before the colon of a sentence about a moment.
func (n *narrative) label(t *timeline, m *moment, c cause) string {
	of, when, isCancelled := ofFlag(c.flag, n.key), formatTime(m.at, c.zone, n.future.now), !c.ran[afterSide]
	switch {
	case c.kind == rolloutStep && n.isCompletion(c):
		return choose(isCancelled, "The rollout"+of+" does not complete", "When the rollout"+of+" completes")
	case c.kind == rolloutStep && !c.completes && c.rollout.Steps()[c.rollout.Step+1].SetRing != "":
		return "Once the rollout" + of + " has added ring " + quote(c.rollout.Steps()[c.rollout.Step+1].SetRing)
	case c.kind == rolloutStep:
		return "During the rollout" + of
	case c.kind == requestRun && isCancelled:
		return "The " + ownerText(c.owner) + " is no longer applied on " + when
	case c.kind == requestRun:
		return "From " + when + ifTrue(c.request != n.future.proposed, ", with "+ownerText(c.owner))
	case !c.recurs():
		return choose(isCancelled, "The schedule"+of+" does not act on "+when, "From "+when)
	}
	cron := quote(strings.TrimSpace(c.schedule.Cron + " " + c.schedule.Zone))
	if isCancelled {
		return "The schedule" + of + " no longer runs at " + cron
	}
	for _, other := range t.moments {
		if slices.ContainsFunc(other.causes, func(x cause) bool { return !x.recurs() || x.target() != c.target() }) {
			return "From " + when + ", after a run at " + cron // other runs can have other results
		}
	}
	return "After each run at " + cron
}
