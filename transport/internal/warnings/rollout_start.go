package warnings

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// startWarnings compares the rollouts that a write starts on a flag with how far the flag's release has come.
func startWarnings(edit flagEdit) (warnings problem.List) {
	for _, x := range edit.after.Overrides(edit.key) {
		id := strings.TrimPrefix(x.Owner, model.OwnerRollout)
		r, isRollout := edit.after.Rollout(id)
		if _, existed := edit.before.Rollout(id); isRollout && !existed {
			warnings = append(warnings, previousRolloutWarning(edit.before, r)...)
		}
	}
	return warnings
}

// previousRolloutWarning reports that the last rollout of the same target was aborted, or that r supersedes it without keeping its users.
func previousRolloutWarning(before *fsm.Environment, r *model.Rollout) problem.List {
	var last *model.Rollout
	for _, other := range before.Rollouts() {
		isSameRelease := other.Flag == r.Flag && other.Controls == r.Controls && other.Plan().Target.Equal(r.Plan().Target)
		if isSameRelease && (last == nil || other.Revision > last.Revision) {
			last = other
		}
	}
	var warning problem.Problem
	switch {
	case last == nil:
		return nil
	case last.Phase == model.PhaseAborted && (last.Kept == nil || r.Split == nil): // otherwise it continues a partial abort
		byWhom := strings.TrimSuffix(strings.TrimPrefix(sentence.Rollout(last, sentence.Hindrances{}), "Aborted "), ".")
		warning = problem.New(problem.AbortedBefore, "this repeats rollout %s, which was aborted at %s %s",
			last.ID, problem.TimeText(last.EndedAt), byWhom).WithTime(last.EndedAt)
	case last.Phase.Live() && describeLostUsers(last, r) != "":
		warning = problem.New(problem.Reassigned, "this does not continue rollout %s, so %s lose its candidate",
			last.ID, describeLostUsers(last, r))
	default:
		return nil
	}
	return problem.List{warning.About(model.ObjectRollout, last.ID)}
}

// describeLostUsers names the users of a superseded rollout whom its successor does not serve at first, or returns "".
func describeLostUsers(old, r *model.Rollout) string {
	switch {
	case old.Weight > 0 && r.Weight < model.All && (r.Plan().Resalt || !flagrule.SameAttribute(old.BucketBy(), r.BucketBy())):
		return fmt.Sprintf("those of its %s who are not selected again", old.Weight)
	case old.Weight > r.Weight:
		return fmt.Sprintf("the users between %s and %s", r.Weight, old.Weight)
	case slices.ContainsFunc(old.Rings, func(ring string) bool { return !slices.Contains(r.Rings, ring) }):
		return "members of its rings"
	}
	return ""
}
