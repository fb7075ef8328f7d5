package operations

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/phrase"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// outdatedWarnings names the open change requests whose effect a write or a dry run has changed.
func (*writer) outdatedWarnings(_ context.Context, w *checkedWrite) problem.List {
	env, ok := w.readableEnvironment()
	if !ok || !w.receipt.GetChanged() {
		return nil
	}
	before, _ := w.environmentBefore()
	check := growthCheck{stateBefore: w.before, stateAfter: w.after, before: before, after: env}
	var warnings problem.List
	if w.receipt.GetItems() > 0 {
		warnings = outdatedChanges(check, w.receipt.GetRevision())
	}
	if w.changesPlans && before != nil {
		warnings = append(warnings, uncoveredByPlans(check, w.receipt.GetRevision())...)
	}
	return warnings
}

// changesPlans reports whether a command can change what is going to happen without editing a definition.
func changesPlans(cmd fsm.Command) bool {
	switch c := cmd.(type) {
	case fsm.Batch:
		return slices.ContainsFunc(c.Commands, changesPlans)
	case fsm.PutFlag, fsm.SetEnabled, fsm.SetArchived, fsm.DeleteFlag, fsm.Unkill, fsm.PutSegment, fsm.EditMembers, fsm.DeleteSegment:
		return false
	}
	return true
}

// uncoveredByPlans names the requests that lose their approvals because the write at a revision has changed a schedule, a rollout or
// another scheduled request. It omits those that the write itself has marked or changed.
func uncoveredByPlans(check growthCheck, revision uint64) (warnings problem.List) {
	check.deadline = time.Now().Add(effectWait)
	for _, c := range check.before.WatchedChanges() {
		current, ok := check.after.Change(c.ID)
		if !ok || !current.Open() || current.Revision == revision || len(c.Approvals) == 0 || time.Now().After(check.deadline) ||
			current.Footprint != nil && current.Footprint.OutdatedAt == revision ||
			check.stateBefore.EffectInputs(check.before, c) == check.stateAfter.EffectInputs(check.after, c) {
			continue
		}
		if _, losesApprovals := check.of(c.ID); losesApprovals {
			warning := problem.New(problem.OpenRequest, "this write changes the effect of %s%s", changeName(c), needsApprovalAgain)
			warnings = append(warnings, warning.About(model.ObjectChange, c.ID))
		}
	}
	return warnings
}

const needsApprovalAgain = ", which must then be approved again"

// outdatedChanges is fsm.Environment.OutdatedChanges as data, without the requests whose effect is known not to grow.
func outdatedChanges(check growthCheck, revision uint64) (warnings problem.List) {
	env := check.after
	texts := env.OutdatedChanges(revision) // oldest request first
	if len(texts) == 0 {
		return nil
	}
	outdated := slices.DeleteFunc(env.Changes(), func(c *fsm.Change) bool {
		return !c.Open() || c.Footprint == nil || c.Footprint.OutdatedAt != revision
	})
	slices.SortFunc(outdated, func(a, b *fsm.Change) int { return cmp.Compare(a.Created, b.Created) })
	check.deadline = time.Now().Add(effectWait)
	for i, c := range outdated[:min(len(outdated), len(texts))] {
		text := strings.TrimPrefix(texts[i], phrase.OpenRequest)
		if c.Shown != nil && c.Revision != revision { // otherwise the write itself has cleared its approvals
			grows, losesApprovals := check.of(c.ID)
			if !grows {
				continue
			}
			if losesApprovals {
				text += needsApprovalAgain
			}
		}
		warnings = append(warnings, problem.New(problem.OpenRequest, "%s", text).About(model.ObjectChange, c.ID))
	}
	return warnings
}

// withoutRepeatedRequests keeps the first warning about each open request. The preview of a scheduled request can name the same requests
// as the write that schedules it.
func withoutRepeatedRequests(warnings problem.List) (kept problem.List) {
	for _, p := range warnings {
		isSame := func(other problem.Problem) bool { return other.Code == p.Code && other.Object == p.Object }
		if p.Code != problem.OpenRequest || !slices.ContainsFunc(kept, isSame) {
			kept = append(kept, p)
		}
	}
	return kept
}
