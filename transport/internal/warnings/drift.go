package warnings

import (
	"context"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// maxReviewedDrift limits the warnings about drift on a change request. A receipt has fewer, because REST returns them in headers.
const maxReviewedDrift = 1000

// driftWarnings compares a write, or the request that it leaves open, with the flag files. An apply has warnings of its own.
func (*Checker) driftWarnings(_ context.Context, w *Write) problem.List {
	after, exists := w.environmentIn(w.After)
	before, existed := w.environmentIn(w.Before)
	if !exists || !existed || !w.Receipt.GetChanged() || w.IsFromFiles {
		return nil
	}
	c, ok := w.ChangeRequest(after, w.Receipt)
	if !ok {
		return w.appliedDriftWarnings(before, after, nil)
	}
	if changereview.IsPending(c) {
		return previewDriftWarnings(w.Preview.Of(w.After, after, c), maxFlagWarnings)
	}
	return w.appliedDriftWarnings(before, after, c)
}

// appliedDriftWarnings compares a write that has taken effect with the flag files. c is its request, or nil.
func (w *Write) appliedDriftWarnings(before, after *fsm.Environment, c *fsm.Change) problem.List {
	isKill := w.IsUrgent && (w.Target.Object != model.ObjectFlag || model.Killed(after.Overrides(w.Target.Key)))
	if isKill && after.DeclaredRevision() == before.DeclaredRevision() {
		return nil // no apply undoes it, so its caller need not wait for a comparison
	}
	undone, departures := w.After.DriftOfEffect(w.compareEnvironments(before, after), c)
	departures = slices.DeleteFunc(departures, func(d drift.Departure) bool { // those of concurrent writes
		return d.Revision != 0 && d.Revision != w.Receipt.GetRevision()
	})
	return describeDrift(&driftNamer{state: w.After, env: before}, undone, departures, maxFlagWarnings)
}

// previewDriftWarnings compares a pending request with the flag files.
func previewDriftWarnings(p *changereview.Preview, limit int) problem.List {
	if p.After == nil {
		return nil
	}
	undone, departures := p.State.DriftOf(p.Before, p.After, p.Change)
	return describeDrift(&driftNamer{state: p.State, env: p.Before}, undone, departures, limit)
}

func describeDrift(n *driftNamer, undone []drift.Item, departures []drift.Departure, limit int) problem.List {
	var emergencies, overwrites, overwritten problem.List
	for _, it := range undone {
		for _, w := range it.Overwritten {
			text, group := n.describeOverwrite(it, w)
			warning := problem.Problem{Code: problem.OverwritesDrift, Message: text, At: w.At, Group: group}.About(it.Object())
			if group.GetEmergency() { // these come first, so that the limit omits other writes
				emergencies = append(emergencies, warning)
			} else {
				overwrites = append(overwrites, warning)
			}
		}
	}
	for _, d := range departures {
		overwritten = append(overwritten, departureWarning(d))
	}
	return append(slices.Concat(emergencies, overwrites).Limit(limit, "the files overwrite %d more writes"),
		overwritten.Limit(limit, "the next apply overwrites this write in %d more items")...)
}

func departureWarning(d drift.Departure) problem.Problem {
	kind, key, _ := strings.Cut(d.Node, "/")
	warning := problem.New(problem.DiffersFromFiles, "%s manages %s %s, and will overwrite this write", d.Source, kind, key).
		WithRemedy("make the same edit there")
	if d.Disables {
		warning = warning.WithCommand("no apply ends a kill, so in an incident", "hoist flag kill "+key)
	}
	return warning.About(model.ObjectKind(kind), key)
}
