package fsm

import (
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// auditGuardrailFailed is the verb of the audit event for a guardrail that is proven worse. No command has it.
const auditGuardrailFailed = "experiment.guardrail-failed"

// enforceGuardrails writes an audit event for the guardrail verdicts that latched between old and next, and pauses the experiment if its
// definition asks for that. next is already stored.
//
// A verdict latches once per guardrail and treatment, in the same entry. So no retry, leader change or resumption repeats the event or the
// pause. Verdicts exist only since state version 4.
func (d experimentDraft) enforceGuardrails(c RecordOutcomes, old, next *model.Experiment) error {
	var failures []string
	for i := 1; i < len(next.Metrics); i++ {
		for _, decision := range next.Metrics[i].Decisions[len(old.Metrics[i].Decisions):] {
			if decision.Worse {
				failures = append(failures,
					recordf("guardrail %q is significantly worse with %q", next.Metrics[i].Metric.Key, next.Arms[decision.Arm].Variant))
			}
		}
	}
	if len(failures) == 0 {
		return nil
	}
	reason := strings.Join(failures[:min(len(failures), 2)], "; ")
	if len(failures) > 2 {
		reason = recordf("%s; and %d more", reason, len(failures)-2)
	}
	row := d.newAuditEvent(c, next.Key, reason)
	row.Verb = auditGuardrailFailed
	d.state.audit.append(row)
	if !next.PauseOnGuardrail || next.State != model.ExperimentRunning {
		return nil
	}
	return d.transition(TransitionExperiment{Scope: c.Scope, Key: next.Key, Action: model.ExperimentPause, Reason: reason})
}
