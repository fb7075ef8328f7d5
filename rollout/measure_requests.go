package rollout

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
	"github.com/hoistflags/hoist/internal/leader/requesthealth"
	"github.com/hoistflags/hoist/rollout/internal/safetext"
)

// requestHealthReader is implemented by Clients that collect the request counts and the crashes of SDKs.
type requestHealthReader interface {
	ReadRequestHealth(ctx context.Context, scope model.Scope, r *model.Rollout, attemptAge time.Duration) requesthealth.Evidence
}

// readRequestHealth returns what the servers know about the applications of a rollout. Without such Clients, no requests are counted.
func (s *session) readRequestHealth(at objectKey, r *model.Rollout) requesthealth.Evidence {
	clients, ok := s.controller.Clients.(requestHealthReader)
	if !ok {
		return requesthealth.Evidence{}
	}
	began := r.CreatedAt
	for _, e := range r.History() {
		if e.Move == model.RolloutActionRetry {
			began = e.At
		}
	}
	scope := model.Scope{Tenant: at.tenant, Environment: at.environment}
	return clients.ReadRequestHealth(s.ctx, scope, r, s.controller.Cluster.Now().Sub(time.UnixMilli(began)))
}

// measureRequests measures a requests metric. If it can neither pass nor fail for a lasting reason, it notifies once for each weight.
func (s *session) measureRequests(q metricKey, r *model.Rollout, spec *model.Metric) model.MetricMeasured {
	timeAtWeight := s.controller.Cluster.Now().Sub(time.UnixMilli(r.RaisedAt))
	evidence := s.readRequestHealth(q.objectKey, r)
	result := requesthealth.Judge(spec.Requests, requesthealth.Rollout{
		Candidate:    r.Candidate,
		Stable:       r.Stable,
		By:           cmp.Or(r.Plan().Target.By, "targetingKey"),
		TimeAtWeight: timeAtWeight,
		AtFullWeight: r.Weight == model.All,
		Reference:    requesthealth.DecodeReference(r.Reference(spec.Name)),
	}, evidence)
	result.Detail = safetext.Sanitize(result.Detail, maxOutcomesDetail)

	isCrashing := s.withholdDuringCrashes(q.objectKey, r, spec, evidence.Crashes, &result.Measurement)
	if result.NeedsAttention && !isCrashing {
		s.warn(q.objectKey, r, spec, fmt.Sprintf(
			"%s. The rollout waits, and continues automatically. Stop it with %s, or advance it with %s.",
			result.Detail, rolloutCommand("abort", q.objectKey), rolloutCommand("promote", q.objectKey)))
	}
	return model.MetricMeasured{Run: q.run, Index: q.index, Measurement: result.Measurement, Reference: result.Reference.Encode()}
}

// withholdDuringCrashes keeps a metric from SDKs from passing while an application keeps crashing, because a process cannot report the
// request that ended it. It raises one alarm for each application and attempt.
func (s *session) withholdDuringCrashes(
	at objectKey, r *model.Rollout, spec *model.Metric, crashes []requesthealth.Crash, m *model.Measurement,
) (withheld bool) {
	describe := func(application string) string {
		return safetext.Sanitize(fmt.Sprintf("%s%s. If the variant %s is the cause, run %s",
			phrase.Crashing, application, r.Candidate, rolloutCommand("abort", at)), maxOutcomesDetail)
	}
	alarm := func(application string) string {
		return fmt.Sprintf("%s. Otherwise it continues %g minutes after the last crash.", describe(application),
			requesthealth.CrashMemory.Minutes())
	}
	wasReported := func(application string) bool {
		return hasEventInAttempt(r, func(e model.Event) bool { return e.Move == model.RolloutActionAlarm && e.Why == alarm(application) })
	}
	application := requesthealth.CrashingApplication(crashes, wasReported)
	if application == "" || m.Verdict == model.VerdictFailed || m.Verdict == model.VerdictInconclusive {
		return false
	}
	m.Verdict, m.Detail = model.VerdictUndecided, describe(application)
	if !wasReported(application) && !r.Plan().DryRun(spec.Name) {
		s.notify(at, r, model.RolloutActionAlarm, alarm(application))
	}
	return true
}
