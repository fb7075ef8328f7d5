package rollout

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// guardRun is the run ID in the metricKey of a guard's metric. The runs of rollouts count from 1.
const guardRun = 0

// reconcileGuards ends the guards that have a result, newest first, and starts the measurements that are due for the others.
func (s *session) reconcileGuards(now time.Time, env *fsm.Environment) time.Time {
	next, guards := now.Add(idle), env.RunningGuards()
	if len(guards) == 0 {
		return next
	}
	if again := s.storeObservations(now, env, guards); !again.IsZero() {
		maps.Copy(s.guardQueries, s.lastGuardQueries)
		return again
	}
	next = earliest(next, s.checkGuardDelivery(now, env, guards))
	for _, g := range slices.Backward(guards) {
		if s.ctx.Err() != nil {
			break
		}
		at := objectKey{env.Tenant(), env.Key(), g.ID}
		switch canEnd := env.GuardCanEnd(g.ID, now.UnixMilli()); {
		case canEnd && !s.awaitsDelivery(g):
			next = earliest(next, s.endGuard(now, at))
			continue
		case canEnd || g.Failed > 0: // the wait for clients or for later guards is limited
			next = earliest(next, now.Add(time.Second))
		default:
			next = earliest(next, time.UnixMilli(g.Deadline()))
		}
		for i := range g.Metrics {
			next = earliest(next, s.measureGuardIfDue(now, metricKey{at, guardRun, i}, g))
		}
	}
	return next
}

// endGuard proposes the end of a guard. The state machine derives the result, and rejects a second attempt.
func (s *session) endGuard(now time.Time, at objectKey) time.Time {
	end := fsm.EndGuard{Scope: model.Scope{Tenant: at.tenant, Environment: at.environment}, ID: at.id}
	if err := s.controller.propose(s.ctx, s.term, nil, end); err != nil {
		if !isExpectedRejection(err) {
			s.controller.Logger.Warn("cannot end a guard; trying again", "guard", at.id, "error", err)
		}
		return now.Add(retryAfter)
	}
	if _, g, ok := s.controller.Store.State().Guard(at.tenant, at.id); ok {
		log := s.controller.Logger.Warn
		if g.Status == model.GuardPassed {
			log = s.controller.Logger.Info
		}
		log("guard ended", "guard", g.ID, "tenant", at.tenant, "environment", at.environment,
			"status", g.Status, "why", g.Reason, "conflict", g.Conflict)
	}
	return now
}

// measureGuardIfDue starts a measurement that is due. Otherwise it returns when the next one is due, or the zero time.
func (s *session) measureGuardIfDue(now time.Time, q metricKey, g *model.Guard) time.Time {
	m := &g.Metrics[q.index]
	if !g.Measuring(m, now.UnixMilli()) {
		return time.Time{}
	}
	began, known := s.lastGuardQueries[q]
	if known {
		s.guardQueries[q] = began
	}
	if s.inFlight[q] {
		return time.Time{}
	}
	due := time.UnixMilli(g.Started).Add(m.Spec.InitialDelay.Of())
	if last := m.State.Newest(); last != nil {
		// Count from the start of the query if it is known. The time of the commit would add the latency to every interval.
		if !known {
			began = time.UnixMilli(last.At)
		}
		due = began.Add(m.Spec.Interval.Of())
		if last.Verdict == model.VerdictError {
			due = earliest(due, began.Add(errorRetry))
		}
	}
	if due = earliest(due, time.UnixMilli(g.Until)); now.Before(due) {
		return due
	}
	s.guardQueries[q] = now
	s.startQuery(q, &m.Spec, 0, func() model.MetricMeasured {
		return s.controller.Sources.measureGuard(s.ctx, q.environment, g, q.index)
	})
	return time.Time{}
}

// measureGuard takes one measurement of a guard's metric. Guards are not replayed, so it drops the raw response.
func (s Sources) measureGuard(ctx context.Context, environment string, g *model.Guard, index int) model.MetricMeasured {
	args := newArgumentReplacer(map[string]string{"environment": environment}, g.Args)
	out := model.MetricMeasured{Run: guardRun, Index: index}
	s.queryMetric(ctx, &g.Metrics[index].Spec, args, args, 0, &out)
	countThrottlingOnce(&g.Metrics[index].State, &out.Measurement)
	out.Raw = nil
	return out
}

// failsGuard reports whether the measurement may revert a write. It is committed without waiting for others.
func (p pendingMeasurement) failsGuard() bool {
	return p.run == guardRun && p.failed()
}

// guardProbeTimeout limits how long ProbeGuard delays a write.
const guardProbeTimeout = 5 * time.Second

// ProbeGuard measures each metric of a guard once, before its write. It returns model.Problems for the deciding metrics that cannot be
// measured, and a warning for each metric that is not healthy. For the started guard of a suspect write, it only warns of failing metrics.
func (s Sources) ProbeGuard(ctx context.Context, environment string, g *model.Guard) (warnings []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, guardProbeTimeout)
	defer cancel()
	results := make([]model.Measurement, len(g.Metrics))
	var queries sync.WaitGroup
	for i := range g.Metrics {
		queries.Go(func() { results[i] = s.measureGuard(ctx, environment, g, i).Measurement })
	}
	queries.Wait()
	var problems model.Problems
	for i, x := range results {
		m := &g.Metrics[i].State
		name := fmt.Sprintf("metric %s of template %q", m.Name, g.Template)
		switch {
		case g.Suspect != "" && x.Verdict == model.VerdictFailed && !m.DryRun:
			warnings = append(warnings, fmt.Sprintf(
				"%s fails with %s, and %s, so guard %s reverts the write unless the metric recovers; to keep it, write with --guard off",
				name, formatMeasurement(&x), fsm.Reword(g.Suspect), g.ID))
		case g.Suspect != "":
		case x.Verdict == model.VerdictError && !m.DryRun:
			problems = append(problems, model.Problems{{Field: "/guard", Code: "guard.source",
				Message: fmt.Sprintf("%s cannot be measured: %s; fix the metric or its source, or write with the guard off",
					name, x.Detail)}}...)
		case x.Verdict == model.VerdictNoData:
			warnings = append(warnings, name+" has no data; the guard cannot pass until it has")
		case x.Verdict == model.VerdictFailed && !m.DryRun:
			warnings = append(
				warnings,
				fmt.Sprintf(
					"%s already fails with %s; the guard reverts the write unless it recovers, or you write with --guard off",
					name,
					formatMeasurement(&x),
				),
			)
		case x.Verdict != model.VerdictSuccessful:
			warnings = append(warnings, fmt.Sprintf("%s is not healthy: %s", name, formatMeasurement(&x)))
		}
	}
	if len(problems) > 0 {
		return nil, problems
	}
	return warnings, nil
}

func isGuardEvent(r *model.Audit) bool {
	return strings.HasPrefix(r.Target, string(model.ObjectGuard)+"/")
}

// notificationsForGuard returns the notification for a guard's audit event. It omits the receivers that the template names, because the
// state machine has already notified them.
func (n *changeNotifier) notificationsForGuard(state *fsm.State, row *model.Audit) []fsm.AddressedNotification {
	_, id, _ := strings.Cut(row.Target, "/")
	env, g, ok := state.Guard(row.Tenant, id)
	if !ok {
		return nil
	}
	notification := fsm.GuardNotification(g, row)
	listeners := n.listeners(state, row, &Event{
		Type:        notification.Kind,
		Subject:     notification.Subject,
		Tenant:      row.Tenant,
		Environment: row.Environment,
		Tags: func() (tags []string) {
			for _, object := range g.Objects {
				if key, ok := strings.CutPrefix(object, string(model.ObjectFlag)+"/"); ok {
					tags = append(tags, tagsOf(env, key)...)
				}
			}
			return tags
		},
	})
	if listeners = slices.DeleteFunc(listeners, func(name string) bool { return slices.Contains(g.Notify, name) }); len(listeners) == 0 {
		return nil
	}
	return []fsm.AddressedNotification{{To: listeners, Notice: notification}}
}
