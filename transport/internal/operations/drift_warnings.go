package operations

import (
	"context"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/replay/drift"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// maxReviewedDrift limits the warnings about drift on a change request. A receipt has fewer, because REST returns them in headers.
const maxReviewedDrift = 1000

// driftWarnings compares a write, or the request that it leaves open, with the flag files. An apply has warnings of its own.
func (*writer) driftWarnings(_ context.Context, w *checkedWrite) problem.List {
	after, exists := w.environmentIn(w.after)
	before, existed := w.environmentIn(w.builtFrom)
	if !exists || !existed || !w.receipt.GetChanged() || w.request.isFromFiles {
		return nil
	}
	c, ok := w.changeRequest(after, w.receipt)
	if ok && isPending(c) {
		return w.preview.of(w.after, after, c).driftWarnings(maxFlagWarnings)
	}
	isKill := w.isUrgent && (w.target.Object != model.ObjectFlag || model.Killed(after.Overrides(w.target.Key)))
	if isKill && after.DeclaredRevision() == before.DeclaredRevision() {
		return nil // no apply undoes it, so its caller need not wait for a comparison
	}
	if !ok {
		c = nil // Opened returns the nearest request
	}
	undone, departures := w.after.DriftOf(before, after, c)
	departures = slices.DeleteFunc(departures, func(d drift.Departure) bool { // those of concurrent writes
		return d.Revision != 0 && d.Revision != w.receipt.GetRevision()
	})
	return describeDrift(&driftNamer{state: w.after, env: before}, undone, departures, maxFlagWarnings)
}

// driftWarnings compares a pending request with the flag files.
func (p *changePreview) driftWarnings(limit int) problem.List {
	if p.after == nil {
		return nil
	}
	undone, departures := p.state.DriftOf(p.before, p.after, p.change)
	return describeDrift(&driftNamer{state: p.state, env: p.before}, undone, departures, limit)
}

func describeDrift(n *driftNamer, undone []drift.Item, departures []drift.Departure, limit int) problem.List {
	var overwrites, overwritten problem.List
	for _, it := range undone {
		for _, w := range it.Overwritten {
			overwrites = append(overwrites,
				problem.New(problem.OverwritesDrift, "%s", n.describeOverwrite(it, w)).About(it.Object()).WithTime(w.At))
		}
	}
	for _, d := range departures {
		overwritten = append(overwritten, departureWarning(d))
	}
	return append(overwrites.Limit(limit, "the files overwrite %d more writes"),
		overwritten.Limit(limit, "the next apply overwrites this write in %d more items")...)
}

func departureWarning(d drift.Departure) problem.Problem {
	kind, key, _ := strings.Cut(d.Node, "/")
	warning := problem.New(problem.DiffersFromFiles,
		"%s %s comes from flag files, and their next apply without --keep-drift overwrites this write", kind, key).
		WithCommand("to update the files", "hoist export -f FOLDER")
	if d.Source != "" {
		warning = problem.New(problem.DiffersFromFiles, "%s manages %s %s, and will overwrite this write", d.Source, kind, key).
			WithRemedy("make the same edit there")
	}
	if d.Disables {
		warning = warning.WithCommand("no apply ends a kill, so in an incident", "hoist flag kill "+key)
	}
	warning.IsInformational = isInformationalDeparture(d)
	return warning.About(model.ObjectKind(kind), key)
}
