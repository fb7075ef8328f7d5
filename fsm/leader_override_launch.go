package fsm

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// This file has the rules of [State.UnderOverrides] for rollouts and experiments. An edit stops them with their own commands, so apply
// needs no rule for it.

// outcomeUnderLaunch is outcomeUnder for an edit that sets what a rollout or an experiment controls.
func (fe flagEdit) outcomeUnderLaunch(x model.Override) (editOutcome, error) {
	isLower := fe.lowersLaunch(x)
	switch {
	case fe.isRemoved(x):
		return needsNoCommand, nil
	case isLower && fe.stopOf(x) != nil:
		return stopsLaunch, nil
	case fe.changes(x) && !isLower && !fe.isDeclared(x):
		return needsNoCommand, nil // apply rejects that, with advice that depends on the edit; see rolloutDraft.checkFlagEdit
	case fe.changes(x):
	case fe.isDormant(x), fe.isDeclared(x) && !isLower:
		return needsNoCommand, nil
	case fe.experimentOf(x) != nil && fe.experimentOf(x).State == model.ExperimentPaused: // it serves the definition
		return needsNoCommand, nil
	}
	return needsNoCommand, fe.controlledError(x)
}

func (fe flagEdit) rolloutOf(x model.Override) *model.Rollout {
	id, isRollout := rolloutOf(x)
	r, _ := fe.env.Rollout(id)
	return ifElse(isRollout, r, nil)
}

func (fe flagEdit) experimentOf(x model.Override) *model.Experiment {
	key, isExperiment := strings.CutPrefix(x.Owner, model.OwnerExperiment)
	experiment, _ := fe.env.Experiment(key)
	return ifElse(isExperiment, experiment, nil)
}

// lowersLaunch reports whether the edit takes the candidate of a rollout, or the treatments of an experiment, from users.
func (fe flagEdit) lowersLaunch(x model.Override) bool {
	r, written := fe.rolloutOf(x), model.ServeAt(fe.Flag, x.Controls)
	switch {
	case written == nil: // a config
		return fe.names(x) && !fe.changes(x)
	case written.Split != nil && fe.selectsOtherUsers(x, written.Split):
		return false
	case r == nil:
		return !fe.isDeclared(x) && lowersTreatments(fe.experimentOf(x), *written)
	case fe.isDeclaredRaise(x, r.Candidate):
		return false
	case !fe.changes(x) && !flagrule.HasOffValue(fe.Flag, r.Candidate): // whatever its percentage, its rings lose the candidate
		return true
	}
	return lowersServe(fe.Flag, r.Candidate, x.Effect.Serve, *written)
}

// selectsOtherUsers reports whether the edit gives a split another attribute than both the definition and an override have.
func (fe flagEdit) selectsOtherUsers(x model.Override, written *evaluator.Split) bool {
	for _, split := range []*evaluator.Split{splitAt(fe.stored, x.Controls), x.Effect.Serve.Split} {
		if written.By == "" || split != nil && split.By == written.By {
			return false
		}
	}
	return true
}

// lowersTreatments reports whether a serve only moves users from the treatments of an experiment to its control.
func lowersTreatments(x *model.Experiment, written evaluator.Serve) bool {
	weights := flagrule.WeightsOf(written)
	for variant, weight := range weights {
		if variant != x.Control() && weight > int(x.Weight(variant)) {
			return false
		}
	}
	return weights[x.Control()] > int(x.Weight(x.Control()))
}

// stopOf returns the command that stops a rollout or an experiment for an edit that lowers it, or nil if the write cannot have one.
func (fe flagEdit) stopOf(x model.Override) Command {
	switch {
	case fe.isFixed, fe.isPromoted, fe.Then != nil:
		return nil
	case fe.stored.Enabled && !fe.Flag.Enabled && !fe.changes(x): // the policy must not reject a disable because of an abort
		return nil
	}
	reason := "an edit of the flag has lowered it"
	if fe.Proposal != nil {
		reason = cmp.Or(truncateText(fe.Proposal.Comment, maxReason), reason)
	}
	r := fe.rolloutOf(x)
	if r == nil {
		pause := TransitionExperiment{Scope: fe.Scope, Key: fe.experimentOf(x).Key, Action: model.ExperimentPause, Reason: reason}
		return ifElse[Command](fe.experimentOf(x).State == model.ExperimentRunning, pause, nil)
	}
	abort := TransitionRollout{Scope: fe.Scope, ID: r.ID, Action: model.RolloutActionAbort, Reason: reason}
	switch {
	case r.Phase.Live() && !fe.changes(x) && fe.isOnlyStop(x):
		return abort
	case !fe.canAbortTo(x):
		return nil
	case fe.Previous != nil && fe.abortNeedsApproval(): // the policy would reject the other items of the write too
		return nil
	}
	abort.To = new(model.Percent(weightAt(fe.Flag, x.Controls, r.Candidate)))
	return abort
}

// canAbortTo reports whether a rollout can end at the percentage of the edit.
func (fe flagEdit) canAbortTo(x model.Override) bool {
	if model.ServeAt(fe.Flag, x.Controls) == nil {
		return false
	}
	r := fe.rolloutOf(x)
	return partialAbortObstacle(r, model.Percent(weightAt(fe.Flag, x.Controls, r.Candidate))) == messageText{}
}

// abortNeedsApproval reports whether the policy requires a request for an abort to a percentage.
func (fe flagEdit) abortNeedsApproval() bool {
	g, _ := fe.state.Governance(fe.env.tenant, fe.env.key)
	return g.Protected || g.Rollouts != model.RolloutsDirect
}

// isOnlyStop reports whether the command that stops a launch can replace the whole write.
func (fe flagEdit) isOnlyStop(x model.Override) bool {
	own, written, r := model.ServeAt(fe.stored, x.Controls), model.ServeAt(fe.Flag, x.Controls), fe.rolloutOf(x)
	rest := fe.Flag
	if own != nil {
		rest = model.WithServe(rest, x.Controls, *own)
	}
	isOtherPartSet := func(y model.Override) bool {
		return y.Effect != nil && y.Owner != x.Owner && fe.sets(y) && !fe.agreesWith(y)
	}
	switch {
	case fe.Proposal == nil, fe.Previous != nil, !fe.changesNothing(rest), len(selectOverrides(fe.overrides, isOtherPartSet)) > 0:
		return false
	case r != nil && fe.changes(x): // a partial abort stores a split of the rollout's two variants
		weights := flagrule.WeightsOf(*written)
		return written.Split != nil && weights[r.Candidate]+weights[r.Stable] == int(model.All)
	}
	// A plain abort and a pause need no approval, but an edit does.
	d := &draft{state: fe.state, proposal: fe.Proposal}
	return !fe.env.protected() || d.policies().declaresEmergency(fe.PutFlag)
}

// withKeptUsers returns the definition to store after a launch has been stopped. A lower split continues that of the rollout. A paused
// experiment serves its control, which the definition must keep.
func (fe flagEdit) withKeptUsers(f *evaluator.Flag, x model.Override) *evaluator.Flag {
	r, written := fe.rolloutOf(x), splitAt(f, x.Controls)
	switch {
	case r == nil:
		return model.WithServe(f, x.Controls, *model.ServeAt(fe.stored, x.Controls))
	case written == nil, !fe.changes(x):
		return f
	}
	return model.WithServe(f, x.Controls, evaluator.Serve{Split: keptSplit(r, x, written.Weights)})
}

// controlledError returns the error for an edit of what a rollout or an experiment controls.
func (fe flagEdit) controlledError(x model.Override) error {
	if err := experimentControls(x); err != nil {
		return forCommand(fe.PutFlag, err)
	}
	r, action := fe.rolloutOf(x), fe.env.removalAction(x.Owner)
	detail := fmt.Sprintf("rollout %s controls its %s, so no user would get this edit", r.ID, x.Controls)
	command := "hoist rollout " + string(action) + " " + r.ID
	if !fe.canAbortTo(x) || weightAt(fe.Flag, x.Controls, r.Candidate) == 0 {
		return fe.hiddenError(x, detail, "to return its users to the flag's definition", command)
	}
	to := model.Percent(weightAt(fe.Flag, x.Controls, r.Candidate))
	option := ifElse(fe.abortNeedsApproval(), " --change TITLE", "")
	return fe.hiddenError(x, detail, "to end it at that percentage", fmt.Sprintf("%s --to %s%s", command, to, option))
}
