package sentence

import (
	"cmp"

	"github.com/hoistflags/hoist/fsm/model"
)

// Event describes a transition of a rollout. It returns "" for one that only begins a waiting step.
func Event(r *model.Rollout, e *model.Event) string {
	who, reason, why := actorName(e.Actor), cmp.Or(e.Added, e.Pause), e.Why
	if e.Kind == model.EventPaused && e.Action != model.RolloutActionPause {
		why = "" // at a gate step, the server appends its own message
	}
	list := evidenceOf(r, e)
	from, _ := stageAt(r, e.From)
	to, _ := stageAt(r, e.Step)
	if e.Kind == model.EventStep && e.Weight == model.All && to.weight != model.All { // the increase that precedes the completion
		to, _ = stageAt(r, len(r.Steps()))
	}
	increase := func(prefix string) string {
		if from.first == to.first {
			return ""
		}
		return prefix + "from " + from.audience() + " to " + to.audience()
	}
	if e.Kind == model.EventCompleted {
		return describeCompleted(e)
	}
	switch e.Action {
	case model.RolloutActionStart:
		return who + " started the rollout at " + to.audience() + "."
	case model.RolloutActionRetry:
		return withReason(who+" restarted the rollout at "+to.audience(), why)
	case model.RolloutActionAdvance:
		return describeAdvance(e, increase("Advanced "), list)
	case model.RolloutActionComplete: // the event before the completion
		return cmp.Or(describeAdvance(e, increase("Advanced "), list), "The last step is done.")
	case model.RolloutActionPromoteFull: // likewise
		return who + " skipped the remaining steps" + increase(", which moved the rollout ") + "."
	case model.RolloutActionPromote:
		return withReason(who+" ended the step"+increase(", which moved the rollout "), why)
	case model.RolloutActionSkip:
		return withReason(who+" skipped a step"+increase(", which moved the rollout "), why)
	case model.RolloutActionApprove:
		return withReason(who+" approved the step"+increase(" "), why)
	case model.RolloutActionPause:
		return withReason(who+" paused the rollout", why)
	case model.RolloutActionResume:
		return withReason(who+" resumed the rollout", why)
	case model.RolloutActionAbort:
		return withReason(who+" aborted the rollout", why)
	case model.RolloutActionHold, model.RolloutActionHidden:
		return "Paused automatically. " + describePause(reason, list)
	case model.RolloutActionRollback:
		return "Rolled back automatically. " + describeRollback(e.Rule, list)
	case model.RolloutActionGates:
		if e.Kind == model.EventResumed {
			return "All gates opened."
		}
		if reason != model.ReasonApproval {
			reason = model.ReasonGate
		}
		return describePause(reason, list)
	case model.RolloutActionWarn, model.RolloutActionAlarm:
		return e.Why
	case model.RolloutActionSupersede:
		return who + " replaced the rollout with a newer one."
	case model.RolloutActionDismiss:
		return who + " ended the preview."
	}
	return cmp.Or(automaticEvents[e.Action], "The state of the rollout changed.")
}

func evidenceOf(r *model.Rollout, e *model.Event) (list metrics) {
	for i := range e.Evidence {
		x := &e.Evidence[i]
		list = list.with(r.Metric(&model.Run{Kind: x.Kind, Step: x.Step}, &x.MetricState), &x.MetricState)
	}
	return list
}

// RollbackCause describes why an event has rolled a rollout back.
func RollbackCause(r *model.Rollout, e *model.Event) string {
	return describeRollback(e.Rule, evidenceOf(r, e))
}

var automaticEvents = map[model.RolloutAction]string{
	model.RolloutActionContinue: "The metrics have data again.",
	model.RolloutActionSeen:     "Users can get the new variant again.",
	model.RolloutActionStall:    "The progress deadline passed.",
	model.RolloutActionUnfreeze: "The freeze ended.",
}

func describeCompleted(e *model.Event) string {
	switch e.Action {
	case model.RolloutActionComplete:
		return "The rollout completed."
	case model.RolloutActionStart:
		return "The rollout completed at once, because this variant was rolled out recently."
	}
	return withReason(actorName(e.Actor)+" completed the rollout", e.Why)
}

// describeAdvance describes an automatic step. increase is empty if the audience stayed the same.
func describeAdvance(e *model.Event, increase string, list metrics) string {
	switch {
	case increase != "" && list.allPassed():
		return join(increase+" automatically. All metrics passed.", list.describeRequests())
	case increase != "":
		return increase + " automatically."
	case e.Kind == model.EventPaused:
		return describePause(cmp.Or(e.Added, e.Pause), list)
	}
	return ""
}

// Notification describes a transition for a reader who does not see the rollout's history. It is never empty. remaining is as for
// Outcome.
func Notification(r *model.Rollout, e *model.Event, remaining string) string {
	text := Event(r, e)
	if end := EndEvent(r); end != nil && end.Seq == e.Seq {
		if r.Phase == model.PhaseCompleted {
			return join(text, describeCompletion(r))
		}
		if r.InitialWeight() > 0 {
			return join(remaining, text, Outcome(r, ""))
		}
		return join(text, Outcome(r, remaining))
	}
	at, _ := stageAt(r, e.Step)
	return cmp.Or(text, "The rollout stays at "+at.audience()+" for its next step.")
}
