package wire

import (
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// EncodeGuard converts a guard to a message. Metrics are included only if detail is set.
func EncodeGuard(env *fsm.Environment, g *model.Guard, detail bool) *hoistv1.Guard {
	m := &hoistv1.Guard{Id: g.ID, Status: string(g.Status), Environment: env.Key(), WriteRevision: g.Revision, Author: EncodeActor(g.Actor),
		Comment: g.Comment, ChangeId: g.Change, Objects: g.Objects, ObjectCount: int32(g.Count), Template: g.Template, ByPolicy: g.ByPolicy,
		StartedAt: millis(g.Started), Until: millis(g.Until), EndedAt: optionalMillis(g.Ended), EndRevision: g.EndRevision,
		Reason: fsm.Reword(g.Reason), Conflict: g.Conflict, Summary: sentence.Guard(g), Unverified: g.Unverified(),
		Outcome: sentence.GuardOutcome(g)}
	if g.Status == model.GuardRunning {
		m.Reason = runningGuardReason(env, g)
	}
	for i := 0; detail && i < len(g.Metrics); i++ {
		m.Metrics = append(m.Metrics, encodeMetric(&g.Metrics[i].Spec, &g.Metrics[i].State))
	}
	return m
}

// runningGuardReason returns what delays a running guard's revert or would prevent its pass, or "".
func runningGuardReason(env *fsm.Environment, g *model.Guard) string {
	if wait := env.GuardWait(g.ID); wait != "" {
		return fsm.Reword(wait)
	}
	if recheck := sentence.GuardRecheck(g); recheck != "" {
		return recheck
	}
	if g.Relapsed {
		return "a metric showed no failure for a while after the write, and then failed; the write is not reverted"
	}
	if g.Exposure.Since > 0 {
		return "users do not get the write: " + fsm.Reword(g.Exposure.Reason)
	}
	for i := range g.Metrics {
		if m := &g.Metrics[i]; m.FailingBefore &&
			(m.Before == nil && !g.Mitigation || m.Before != nil && m.Before.Verdict == model.VerdictFailed) {
			state := " was already failing before the write"
			if m.Before != nil && m.Before.Value != "" {
				state += " (" + sentence.FormatResult(m.Before.Value, &m.Spec) + ")"
			}
			if m.Worsened {
				state += ", and has become clearly worse"
			}
			return "metric " + m.Spec.Name + state
		}
	}
	return ""
}

// EncodeChangeGuard describes the guard that a change request or promotion has requested or started. It returns nil if there is neither.
func EncodeChangeGuard(env *fsm.Environment, c *fsm.Change) *hoistv1.ChangeGuard {
	if g, ok := env.Guard(model.GuardID(c.Executed)); ok {
		return &hoistv1.ChangeGuard{
			Duration: g.Duration().String(),
			Template: g.Template,
			Id:       g.ID,
			Status:   string(g.Status),
			Outcome:  sentence.GuardOutcome(g),
		}
	}
	if c.Guard == nil {
		return nil
	}
	return &hoistv1.ChangeGuard{Duration: c.Guard.DurationText(), Template: c.Guard.Template}
}
