package experiment

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
)

// An unmatched outcome has no variant. It may belong to a user outside the experiment, or to a user of the treatment under another ID. So
// unusable outcomes are suspect only if the treatment also lacks the events that it should have.

const (
	almostNone        = 0.1 // fraction of the expected events below which a treatment has almost none
	minExpectedEvents = 5   // fewer can be absent by chance
	minBaselineEvents = 10  // fewer do not give a usable expected rate
	lateAllowance     = 2   // how many times the control's late outcomes per user the treatment may have
)

// eventTally compares the treatment's users with an event to the number that a baseline predicts.
type eventTally struct {
	users, observed         int64
	baselineUsers, baseline int64
	expected                float64
	hasEvents               bool
}

func (t *eventTally) add(baseline, treatment model.OutcomeCount) {
	t.users, t.observed, t.baseline = t.users+treatment.Users, t.observed+treatment.Events, t.baseline+baseline.Events
	t.baselineUsers += baseline.Users
	t.expected += float64(treatment.Users) * armValue(model.OutcomeRate, baseline)
	t.hasEvents = t.hasEvents || hasEvents(treatment)
}

// none reports whether users were counted and none had the event.
func (t eventTally) none() bool { return t.users > 0 && !t.hasEvents }

// farBelowExpected reports whether the users had almost none of the expected events.
func (t eventTally) farBelowExpected() bool {
	return t.baseline >= minBaselineEvents && t.expected >= minExpectedEvents && float64(t.observed) < almostNone*t.expected
}

// allWeights returns the tally of all counted users, with the control as the baseline.
func (e metricEvidence) allWeights() (t eventTally) {
	for _, arms := range append(slices.Clip(e.totals.Strata), e.totals.Arms) {
		t.add(arms[0], arms[e.arm])
	}
	return t
}

// mostlyUnusable reports whether the treatment's users had no or almost no event, while unusable outcomes outnumber matched ones. The
// control's events prove nothing here, because the treatment is the code that changed.
func (e metricEvidence) mostlyUnusable() bool {
	t, o := e.allWeights(), outcomesOf(e.intake, e.metric)
	return (t.none() || t.farBelowExpected()) && o.Unmatched+o.Rejected+e.suspectLateOutcomes() > o.Matched
}

// suspectLateOutcomes returns how many of the outcomes after their user's window are unusable. Active users of every variant keep sending
// such outcomes. So unless expected events are absent, only those count that the control's do not explain.
func (e metricEvidence) suspectLateOutcomes() int64 {
	t, o := e.allWeights(), outcomesOf(e.intake, e.metric)
	switch {
	case o.Matched == 0 && withoutEvents(e.totals) && !e.lateOutcomesAreRare():
		return o.LateTreatment + o.LateControl
	case t.farBelowExpected():
		return o.LateTreatment
	}
	explained := lateAllowance * o.LateControl * t.users / max(t.baselineUsers, 1)
	return max(o.LateTreatment-explained, 0)
}

// lateOutcomesAreRare reports whether a rollout's outcomes after the window arrive so seldom that every window can be empty by chance. They
// then show that reporting works. A fixed set of users gets no further window at its weight, so waiting would not add evidence.
func (e metricEvidence) lateOutcomesAreRare() bool {
	o, window := outcomesOf(e.intake, e.metric), e.totals.Metric.Window
	afterWindow := e.runningFor - window
	return afterWindow > 0 && float64(o.LateTreatment+o.LateControl)*float64(window)/float64(afterWindow) < minBaselineEvents
}

// mostlyUnusableAtWeight is like mostlyUnusable for a rollout's current weight alone. It ignores outcomes after the window, which returning
// users send until the weight counts them.
//
// Every weight starts without events. If most outcomes were unusable at earlier weights too, as with many users outside the rollout, a lack
// of events is therefore suspect only once they are expected.
func (e metricEvidence) mostlyUnusableAtWeight() bool {
	if e.weight == nil {
		return false
	}
	current, total := outcomesOf(e.weight.Intake, e.metric), outcomesOf(e.intake, e.metric)
	unusable := current.Unmatched + current.Rejected
	if unusable <= current.Matched {
		return false
	}
	baseline := e.totals.Arms[0]
	if e.weights[0] == 0 { // no control group is left
		all := e.allWeights()
		baseline = model.OutcomeCount{Users: all.users, Events: all.observed}
	}
	var t eventTally
	t.add(baseline, e.totals.Arms[e.arm])
	usableEarlier := total.Unmatched+total.Rejected-unusable <= total.Matched-current.Matched
	return t.none() && usableEarlier || t.farBelowExpected()
}

// unusableText explains mostlyUnusable by its main cause.
func (e metricEvidence) unusableText() string {
	if o := outcomesOf(e.intake, e.metric); e.suspectLateOutcomes() > o.Unmatched+o.Rejected {
		return fmt.Sprintf("most outcomes of %q are after their user's window, and few or no counted users of the new variant have one; "+
			"check their times, or lengthen the window", e.totals.Metric.Event)
	}
	return e.unmatchedText()
}

func (e metricEvidence) unmatchedText() string {
	return fmt.Sprintf(
		"most outcomes of %q do not match exposed users, and few or no counted users of the new variant have one; check their %s and times",
		e.totals.Metric.Event, cmp.Or(e.by, "targetingKey"))
}

const (
	floodFactor = 10  // how many times the control's late outcomes per user make a flood
	minFlood    = 100 // outcomes
)

// floodsAfterWindow reports whether the candidate's users at a rollout's current weight have far more harmful outcomes after their window
// than the control's. A fixed set of users is counted once per weight, so the tests miss harm that begins later. Outcomes are not
// independent, so this is no proof of harm.
func (e metricEvidence) floodsAfterWindow() bool {
	if !e.labelsWeights || e.totals.Metric.Good != model.GoodDown || len(e.exposed) != 2 || e.exposed[0] == 0 {
		return false
	}
	o := outcomesOf(e.weight.Intake, e.metric)
	expected := float64(o.LateControl+1) * float64(e.exposed[1]) / float64(e.exposed[0])
	return o.LateTreatment >= max(minFlood, e.exposed[1]) && float64(o.LateTreatment) > floodFactor*expected
}

func (e metricEvidence) floodText() string {
	o := outcomesOf(e.weight.Intake, e.metric)
	return fmt.Sprintf("after their window, %d users of the candidate had %d outcomes of %q, and %d of the stable variant had %d; "+
		"check the candidate, or lengthen the window", e.exposed[1], o.LateTreatment, e.totals.Metric.Event, e.exposed[0], o.LateControl)
}
