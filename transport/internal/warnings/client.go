package warnings

import (
	"context"
	"reflect"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/impact"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// writeCheck is the method Review or Written of an impact.Checker.
type writeCheck func(context.Context, *fsm.State, impact.Write) problem.List

const (
	// maxFlagWarnings limits the warnings of one kind, because REST returns each in a header.
	maxFlagWarnings = 10
	// maxTargetingChecks is the number of items above which the definitions of a write are not decoded for warnings.
	maxTargetingChecks = 1000

	moreUniformFlags = "%d more flags serve one variant to all users"
)

// withFlagWarnings returns a check that first reports how the write interacts with freezes, earlier rollouts and kills, and targeting
// that has no effect.
func withFlagWarnings(check writeCheck) writeCheck {
	return func(ctx context.Context, state *fsm.State, w impact.Write) problem.List {
		var starts, kills, targeting problem.List
		write := w.ItemEffect
		if write == nil {
			write = fsm.EffectBetween(w.Before, w.After)
		}
		nodes := write.WrittenNodes()
		for _, node := range nodes {
			key, isFlag := itemnode.CutFlag(node)
			if !isFlag {
				continue
			}
			kills = append(kills, killWarnings(w.Before, w.After, key)...)
			if len(nodes) <= maxTargetingChecks {
				edit := newFlagEdit(write, w.Before, w.After, key)
				targeting = slices.Concat(targeting, targetingWarning(edit), flagClauseWarnings(edit),
					lostLaunchWarning(edit, w.StartTime))
				starts = append(starts, startWarnings(edit)...)
			}
		}
		return slices.Concat(freezeWarning(w, write), starts.Limit(maxFlagWarnings, "%d more warnings about rollouts"),
			kills.Limit(maxFlagWarnings, "%d more warnings about killed flags"),
			targeting.Limit(maxFlagWarnings, moreUniformFlags), check(ctx, state, w))
	}
}

// clientWarnings checks a successful write or dry run against what clients report. If the write leaves a change request or promotion open,
// the content of that is checked instead.
func (checker *Checker) clientWarnings(ctx context.Context, w *Write) problem.List {
	if !w.Receipt.GetChanged() {
		return nil
	}
	if !w.ChecksClients {
		return w.urgentWarnings
	}
	check := withFlagWarnings(checker.Impact.Written)
	if w.Receipt.GetDryRun() {
		check = withFlagWarnings(checker.Impact.Review)
	}
	before, existed := w.EnvironmentBefore()
	after, exists := w.environmentIn(w.After)
	if !existed || !exists {
		return nil
	}
	c, ok := w.ChangeRequest(after, w.Receipt)
	intent := writeIntent{
		isFromFiles: w.IsFromFiles || ok && c.Files,
		isReviewed:  w.restores || ok && (c.Kind == fsm.ChangeEdit || c.Status == fsm.ChangeRolledBack) && w.Target.Key == c.ID,
	}
	if ok && changereview.IsPending(c) {
		return slices.Concat(
			rejectedEditWarnings(after, c),
			duplicateWarnings(after, c, w.Receipt),
			checker.shipWarnings(w.After, after, c.Commands()),
			markInformational(previewWarnings(ctx, w.Preview.Of(w.After, after, c), check, w.After), after, intent),
		)
	}
	authors := []model.Actor{w.Caller.Actor}
	var shipped problem.List
	if ok {
		if authors = c.Authors(); c.Executed > 0 && c.Executed == c.Revision { // this write applied it
			shipped = checker.shipWarnings(w.After, after, c.Commands())
		}
	} else if w.ship != nil {
		shipped = checker.shipWarnings(w.After, before, []fsm.Command{w.ship})
	}
	found := check(ctx, w.After, impact.Write{
		Before: before, After: after, Revision: w.Receipt.GetRevision(), Authors: authors, ItemEffect: w.ItemEffect(),
	})
	return append(shipped, markInformational(found, after, intent)...)
}

// duplicateWarnings names an open change request with the same diff as the one that the write opened, as a repeated job leaves it.
// Requests for different times are no duplicates.
func duplicateWarnings(env *fsm.Environment, opened *fsm.Change, receipt *hoistv1.Receipt) problem.List {
	if opened.Created != receipt.GetRevision() || opened.Kind != fsm.ChangeEdit || opened.Oversized() {
		return nil
	}
	for _, c := range env.Changes() {
		if c.ID != opened.ID && changereview.IsPending(c) && !c.Oversized() && reflect.DeepEqual(c.Commands(), opened.Commands()) &&
			(c.StartTime() == opened.StartTime() || c.StartTime() == 0 || opened.StartTime() == 0) {
			warning := problem.New(problem.Duplicate, "the open change request %s has the same diff", c.ID)
			return problem.List{warning.About(model.ObjectChange, c.ID).WithRemedy("cancel one of them")}
		}
	}
	return nil
}

// Review returns the warnings that applying a change request or promotion would cause now.
func (checker *Checker) Review(ctx context.Context, preview *changereview.Preview) (warnings problem.List) {
	state, env, c := preview.State, preview.Before, preview.Change
	if !changereview.IsPending(c) {
		return nil
	}
	if !c.Oversized() {
		apply := fsm.TransitionChange{
			Scope:  model.Scope{Tenant: env.Tenant(), Environment: env.Key()},
			ID:     c.ID,
			Action: fsm.ChangeActionApply,
		}
		warnings = slices.Concat(undoWarnings(state.UndoRisksOf(apply)), OfSeveralKills(env, c.Commands()),
			ReleasesOf(state, env, c.Author, apply).Warnings,
			OfKeepablePlans(state.KeepablePlansOf(env, c), c.KeepsPlans))
	}
	warnings = append(previewDriftWarnings(preview, maxReviewedDrift), warnings...)
	warnings = slices.Concat(
		ofUnknownLogin(state, env, c),
		previewFailureWarnings(preview),
		rejectedEditWarnings(env, c),
		warnings,
		checker.shipWarnings(state, env, c.Commands()),
		markInformational(
			previewWarnings(ctx, preview, withFlagWarnings(checker.Impact.Review), state),
			env,
			writeIntent{isFromFiles: c.Files},
		),
	)
	return deferCommands(warnings, editableID(c), c.StartTime() != 0)
}

// ReviewFiles returns the warnings that the receipt of an apply would have about its definitions and clients.
func (checker *Checker) ReviewFiles(ctx context.Context, state *fsm.State, w impact.Write) problem.List {
	found := markInformational(withFlagWarnings(checker.Impact.Review)(ctx, state, w), w.Before, writeIntent{isFromFiles: true})
	return append(willHoldWarnings(state, w.Before, w.After, nil), found...)
}

// previewWarnings checks a pending request against clients.
func previewWarnings(ctx context.Context, p *changereview.Preview, check writeCheck, state *fsm.State) problem.List {
	if p.Change.Oversized() {
		return problem.List{
			problem.New(problem.PartialData, "the change request is too large to check against clients before it is applied"),
		}
	}
	if p.After == nil {
		return nil
	}
	warnings := impact.WithoutFindings(check(ctx, state, impact.Write{
		Before:    p.Before,
		After:     p.After,
		Revision:  state.Index() + 1,
		Authors:   p.Change.Authors(),
		StartTime: p.Change.StartTime(),
	}), p.Change)
	if before, after, ok := changereview.PlannedStart(state, p.Before, p.Change); ok {
		warnings = withTargetingAtStart(warnings, before, after, p.Change)
		ofValues := replacedValueWarnings(after, p.Change)
		if len(ofValues) > 0 && state.CertainConflict(p.Before, p.Change) == nil {
			warnings = append(warnings, ofValues...)
		}
	}
	return slices.Concat(
		willHoldWarnings(state, p.Before, p.After, p.Change),
		applyWarnings(ctx, state, p.Before, p.Change),
		emptiedStepWarnings(ctx, state, p.Before, p.After, p.Change),
		warnings,
	)
}
