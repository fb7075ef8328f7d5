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

// previousRolloutWarning reports that r repeats an aborted rollout, or supersedes one without keeping its users.
func previousRolloutWarning(before *fsm.Environment, r *model.Rollout) problem.List {
	if aborted := before.AbortedRollout(r.Plan()); aborted != nil {
		return problem.List{OfAbortedRollout(aborted)}
	}
	for _, old := range before.LiveRollouts() {
		isSameRelease := old.Flag == r.Flag && old.Controls == r.Controls && old.Plan().Target.Equal(r.Plan().Target)
		if lost := describeLostUsers(old, r); isSameRelease && old.Phase.Live() && lost != "" {
			warning := problem.New(problem.Reassigned, "this does not continue rollout %s, so %s lose its candidate", old.ID, lost)
			return problem.List{warning.About(model.ObjectRollout, old.ID)}
		}
	}
	return nil
}

// OfAbortedRollout reports that a start repeats an aborted rollout.
func OfAbortedRollout(r *model.Rollout) problem.Problem {
	end := sentence.EndEvent(r)
	return problem.New(problem.AbortedBefore, "this repeats rollout %s, which was aborted %s",
		r.ID, describeAuthor(end.Actor, r.EndedAt, end.Why)).WithTime(r.EndedAt).About(model.ObjectRollout, r.ID)
}

// DescribePause states who has paused a rollout, when and why. The rollout must have a manual pause.
func DescribePause(r *model.Rollout) string {
	waits := r.Waiting()
	pause := waits[slices.IndexFunc(waits, func(w model.Wait) bool { return w.Reason == model.ReasonManual })]
	return fmt.Sprintf("rollout %s was paused at %s %s", r.ID, r.Weight, describeAuthor(pause.By, pause.Since, pause.Why))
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
