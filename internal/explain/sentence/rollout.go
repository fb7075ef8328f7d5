package sentence

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/message"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

const missedDeadline = "The rollout made no progress before its deadline."

// Hindrances holds what delays a live rollout, apart from its own state.
type Hindrances struct {
	Frozen  bool
	Proxies bool // a proxy has not applied the current split
}

// Rollout returns why a rollout has ended or waits, or else what happens next.
func Rollout(r *model.Rollout, h Hindrances) string {
	list, end := currentMetrics(r), cmp.Or(EndEvent(r), &model.Event{})
	switch r.Phase {
	case model.PhaseCompleted:
		return describeCompletion(r)
	case model.PhaseRolledBack:
		return describeRollback(end.Rule, list)
	case model.PhaseAborted:
		return withReason("Aborted by "+actorName(end.Actor), end.Why)
	case model.PhaseSuperseded:
		return "A newer rollout replaced this one."
	}
	text := ""
	for _, w := range r.Waiting() {
		switch w.Reason {
		case model.ReasonManual:
			text = join(text, describeManualPause(w))
		case model.ReasonApproval:
			text = join(text, describeApprovals(r))
		default:
			text = join(text, describePause(w.Reason, list))
		}
	}
	return cmp.Or(text, join(list.describeRequests(), list.describeWait(), list.describeMissingUsers(), describeProgress(r, h, list)))
}

// describeManualPause describes the pause by an operator, or the hold after a stop.
func describeManualPause(w model.Wait) string {
	if w.Stop != 0 {
		return "Held" + strings.TrimPrefix(w.Why, "it is held") + ". It continues when someone resumes it."
	}
	return withReason("Paused by "+actorName(w.By), w.Why)
}

// EndEvent returns the event that ended a rollout, or nil for a live rollout.
func EndEvent(r *model.Rollout) *model.Event {
	if r.Phase.Live() {
		return nil
	}
	for _, e := range slices.Backward(r.History()) {
		if e.Action != model.RolloutActionDismiss { // a preview is dismissed after the end
			return &e
		}
	}
	return nil
}

// Outcome describes what users get after a rollout was stopped. remaining describes the users who still get the candidate, and may
// be empty. It returns "" for a live or completed rollout.
func Outcome(r *model.Rollout, remaining string) string {
	if r.Phase.Live() || r.Phase == model.PhaseCompleted {
		return ""
	}
	at, _ := stageAt(r, r.Step)
	text := "It stopped at " + at.audience()
	switch {
	case r.Phase == model.PhaseSuperseded:
	case r.InitialWeight() > 0 && r.Kept != nil:
		text += ", and was lowered to " + Percent(PercentOfWeight(int(*r.Kept)))
	case r.InitialWeight() > 0:
		text += ", and returned to the earlier split"
	case remaining == "":
		text += ", and no longer serves " + candidateName(r)
	}
	if len(r.Rings) > 0 {
		text += ". The preview audience keeps " + candidateName(r)
	}
	if r.InitialWeight() > 0 && remaining != "" {
		return join(remaining, "The rollout"+strings.TrimPrefix(text, "It")+".")
	}
	return join(text+".", remaining)
}

// currentMetrics returns the metrics of the runs that apply to the current step.
func currentMetrics(r *model.Rollout) (list metrics) {
	for _, kind := range []model.RunKind{model.RunInline, model.RunBackground} {
		if run := r.LastRun(kind); run != nil {
			for i := range run.Metrics {
				list = list.with(r.Metric(run, &run.Metrics[i]), &run.Metrics[i])
			}
		}
	}
	return list
}

// candidateName quotes the new variant of a flag, or the beginning of the new value of a config.
func candidateName(r *model.Rollout) string {
	const maxLength = 60
	text := r.Candidate
	if value := r.Plan().Target.Value; value != nil {
		if text = value.AsString(); value.Kind() != evaluator.KindString {
			text = string(value.AppendJSON(nil))
		}
	}
	if runes := []rune(text); len(runes) > maxLength {
		text = string(runes[:maxLength]) + "…"
	}
	return "“" + text + "”"
}

func describeCompletion(r *model.Rollout) string {
	text := r.Flag + " now serves " + candidateName(r)
	if rule, ok := strings.CutPrefix(r.Controls, model.TargetRule); ok {
		return text + " in rule " + rule + "."
	}
	if r.Plan().Target.Value == nil {
		return text + " by default."
	}
	return text + "."
}

// describeRollback describes the cause of a rollback. rule is the controller's decision rule.
func describeRollback(rule string, list metrics) string {
	switch {
	case rule == rolloutrule.Deadline:
		return join(missedDeadline, list.describeRequests())
	case list.anyFailed():
		return list.describe()
	case rule == rolloutrule.Failure:
		return "The environment's error budget burned too fast after the last increase."
	}
	return "The rollout was rolled back automatically."
}

// describePause describes a pause reason other than a manual pause.
func describePause(reason model.Reason, list metrics) string {
	silent, explanations := list.withoutData()
	switch reason {
	case model.ReasonHold:
		return "This step lasts until an operator advances the rollout."
	case model.ReasonApproval:
		return "The next step needs approval."
	case model.ReasonGate:
		return "A gate is closed. The rollout continues when all gates are open."
	case model.ReasonUnseen:
		return "No user can get the new variant: targeting is off, a prerequisite fails, an earlier rule matches all users, or the ring is empty."
	case model.ReasonNoData:
		return join("There is no data for "+silent+". The rollout continues when data arrives.", explanations)
	case model.ReasonNoDataTimeout:
		source := "query"
		if explanations != "" {
			source = "events"
		}
		return join("There was no data for "+silent+" for too long. Check the "+source+", then resume.", explanations)
	case model.ReasonDeadline:
		return join(missedDeadline, list.describeRequests(), list.describeMissingUsers())
	case model.ReasonStableUnhealthy:
		name := "A metric"
		if len(list) > 0 {
			name = list.worst().Name
		}
		return name + " also fails for the stable variant, so the cause is probably elsewhere."
	}
	return cmp.Or(list.describe(), "The metrics are inconclusive.")
}

func describeApprovals(r *model.Rollout) string {
	subject, needed, noun, given := "The completion", "approval", "approval", ""
	if _, next := stageAt(r, r.Step); next != nil {
		subject = "The step to " + next.audience()
	}
	if len(r.Approvals) > 0 {
		var names []string
		for _, a := range r.Approvals {
			names = append(names, actorName(a))
		}
		noun, given = "more approval", "Approved by "+strings.Join(names, ", ")+"."
	}
	if step := r.Current(); step != nil && step.Approval != nil && step.Approval.Needed() > len(r.Approvals) {
		needed = message.Counted(step.Approval.Needed()-len(r.Approvals), noun)
	}
	return join(subject+" needs "+needed+".", given)
}

func describeProgress(r *model.Rollout, h Hindrances, list metrics) string {
	text, end := "Next: completion", len(r.Steps())
	if _, next := stageAt(r, r.Step); next != nil {
		text, end = "Next: "+next.audience(), next.first
	}
	if h.Frozen {
		return text + ", after the freeze."
	}
	step, awaited := cmp.Or(r.Current(), &model.Step{}), r.EvidenceMissing()
	if step.Analysis != nil {
		awaited = nil
		for i := range step.Analysis.Metrics {
			awaited = append(awaited, step.Analysis.Metrics[i].Name)
		}
	}
	if step.Hold != nil && !step.Hold.Forever() {
		text += " after a wait of " + FormatDuration(step.Hold.For.Of())
		waits := slices.DeleteFunc(stepsBetween(r, r.Step+1, end), func(s model.Step) bool { return s.SetWeight != nil })
		if len(waits) > 0 {
			text += " and " + message.Counted(len(waits), "further step")
		}
	}
	switch {
	case h.Proxies:
		text += ", when the proxies have applied the current split"
	case step.Gates != nil:
		text += ", when all gates are open"
	case len(awaited) == 1:
		text += ", when the metric " + awaited[0] + " passes"
	case len(awaited) > 1:
		text += ", when the metrics " + strings.Join(awaited, ", ") + " pass"
	case len(list) > 0:
		text += ", if the metrics pass"
	}
	if r.Stalled {
		return text + ". The progress deadline has passed."
	}
	return text + "."
}
