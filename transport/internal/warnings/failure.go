package warnings

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/leader/requesthealth"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// maxFailureWarnings limits how many objects the warnings of one write name.
const maxFailureWarnings = 5

// failureWarnings reports what a write, or the request or promotion that it leaves open, serves again after it has failed.
func (*Checker) failureWarnings(_ context.Context, w *Write) problem.List {
	if w.abortsRollout {
		return nil // the split that it may store serves no more than the rollout did
	}
	after, readable := w.readableEnvironment()
	before, existed := w.environmentIn(w.Before)
	if !readable || !existed || !w.Receipt.GetChanged() || !w.ChecksClients && w.Target.Object == model.ObjectChange {
		return nil
	}
	if c, ok := w.ChangeRequest(after, w.Receipt); ok && changereview.IsPending(c) {
		return previewFailureWarnings(w.Preview.Of(w.After, after, c))
	}
	return repeatedFailureWarnings(w.compareEnvironments(before, after).RepeatedFailures(w.After.Now()))
}

// previewFailureWarnings reports what a pending request would serve again after it has failed.
func previewFailureWarnings(p *changereview.Preview) problem.List {
	if p.After == nil {
		return nil
	}
	return repeatedFailureWarnings(p.Before.RepeatedFailures(p.After, p.State.Now()))
}

func repeatedFailureWarnings(failures []verdict.Failure) (warnings problem.List) {
	for _, f := range failures {
		warnings = append(warnings, OfFailure(f))
	}
	return warnings.Limit(maxFailureWarnings, "%d more flags and segments have failed before")
}

// OfFailure returns the warning for a write that serves a failure again.
func OfFailure(f verdict.Failure) problem.Problem {
	return problem.New(problem.FailedBefore, "%s", describeFailure(f)).About(f.Object, f.Key).WithTime(f.At)
}

func describeFailure(f verdict.Failure) string {
	object, at := string(f.Object)+" "+f.Key, problem.TimeText(f.At)
	if f.Kill != nil {
		return fmt.Sprintf("%s again has the definition that a trigger killed at %s: %s", object, at, f.Kill.Reason)
	}
	if r := f.Rollout; r != nil {
		candidate := r.Candidate
		if value := r.Plan().Target.Value; value != nil {
			candidate = fmt.Sprintf("%.60s", value.AppendJSON(nil))
		}
		cause, _, _ := strings.Cut(sentence.RollbackCause(r, f.Rollback), requesthealth.AdvicePrefix)
		return fmt.Sprintf("%s serves %s again, which rollout %s rolled back at %s: %s", object, candidate, r.ID, at,
			strings.TrimSuffix(cause, "."))
	}
	cause := strings.TrimSuffix(cmp.Or(sentence.GuardFailure(f.Guard), fsm.Reword(f.Guard.Reason)), ".")
	if f.Candidate != "" {
		return fmt.Sprintf("%s gives %.60s to more users, like the write that failed guard %s at %s: %s",
			object, f.Candidate, f.Guard.ID, at, cause)
	}
	if f.IsPartial {
		return fmt.Sprintf("%s repeats a part of the write that failed guard %s at %s, although another part may have been the cause: %s",
			object, f.Guard.ID, at, cause)
	}
	return fmt.Sprintf("%s serves again what failed guard %s at %s: %s", object, f.Guard.ID, at, cause)
}
