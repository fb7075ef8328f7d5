package rollout

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/safetext"
	"github.com/hoistflags/hoist/internal/leader/builtinplan"
	"github.com/hoistflags/hoist/internal/leader/requesthealth"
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
		if e.Action == model.RolloutActionRetry {
			began = e.At
		}
	}
	scope := model.Scope{Tenant: at.tenant, Environment: at.environment}
	return clients.ReadRequestHealth(s.ctx, scope, r, s.controller.Cluster.Now().Sub(time.UnixMilli(began)))
}

// maxRequestsDetail leaves room for the rest of a notification within the limit of a transition's reason.
const maxRequestsDetail = 700

// measureRequests measures a requests metric. If it can neither pass nor fail for a lasting reason, it notifies.
func (s *session) measureRequests(q metricKey, r *model.Rollout, spec *model.Metric) model.MetricMeasured {
	now := s.controller.Cluster.Now()
	evidence := s.readRequestHealth(q.objectKey, r)
	result := requesthealth.Judge(spec.Requests, requesthealth.Rollout{
		Flag:            r.Flag,
		Candidate:       r.Candidate,
		Stable:          r.Stable,
		By:              cmp.Or(r.BucketBy(), "targetingKey"),
		Weight:          r.Weight,
		TimeAtWeight:    now.Sub(time.UnixMilli(r.RaisedAt)),
		IsStepDue:       r.StepDone(now.UnixMilli()) || r.Current().Analysis != nil,
		Reference:       requesthealth.DecodeReference(r.Reference(spec.Name)),
		BeforeVersion10: requesthealth.BeganBeforeVersion10(r),
	}, evidence)
	result.Detail = safetext.Sanitize(
		result.Detail+adviseAllow(q.objectKey, r, spec, &result)+adviseFullWeight(q.objectKey, r, &result),
		maxRequestsDetail,
	)

	if s.withholdDuringCrashes(q.objectKey, r, spec, evidence, &result.Measurement) {
		result.Progresses = false
		for i := range result.Table.Rows {
			result.Table.Rows[i].Deciding = false
		}
	} else if result.Reason != "" {
		s.notifyOfWait(q.objectKey, r, spec, result.Reason, result.Detail)
	} else if result.Frozen != "" {
		s.warnOfPass(q.objectKey, r, spec, "No request of "+result.Frozen+" was checked. A process fell silent after a flush, "+
			"which is normal for a serverless function, but also happens if a job blocks it")
	}
	return model.MetricMeasured{
		Run: q.run, Index: q.index, Measurement: result.Measurement, Reference: result.Reference.Encode(), Table: result.Table.Encode(),
		Progresses: result.Progresses && hasBuiltInPlan(r),
	}
}

// adviseAllow returns a sentence on how a release declares the difference that was found, or "" if no release can.
func adviseAllow(at objectKey, r *model.Rollout, spec *model.Metric, result *requesthealth.Result) string {
	if result.Allow == "" || requesthealth.BeganBeforeVersion10(r) {
		return ""
	}
	allow := append(slices.Clone(spec.Requests.Allowed()), result.Allow)
	options, isBuiltIn := builtinplan.OptionsOf(r)
	if !isBuiltIn {
		return requesthealth.AdvicePrefix + "set `allow: [" + strings.Join(allow, ", ") + "]` under `requests` in the plan, and start again"
	}
	options.Allow = allow
	supersede := " --supersede"
	if result.Verdict == model.VerdictFailed {
		supersede = ""
	}
	return requesthealth.AdvicePrefix +
		adviseStart(result.Detail, options.StartCommand(r, at.environment)+supersede, "--allow "+strings.Join(allow, ",")+supersede)
}

// adviseFullWeight returns the end of the sentence on a config that is only read without a key, or "".
func adviseFullWeight(at objectKey, r *model.Rollout, result *requesthealth.Result) string {
	const purpose = ", or check the value for all callers at once: "
	if result.Reason != requesthealth.NoKeys || r.Plan().Target.Value == nil {
		return ""
	}
	options, isBuiltIn := builtinplan.OptionsOf(r)
	if !isBuiltIn {
		return purpose + "start a plan whose only weight is 100, with `--supersede`"
	}
	const changed = "--steps 100 --supersede"
	options.Steps = nil
	return purpose + adviseStart(result.Detail, options.StartCommand(r, at.environment)+" "+changed, changed)
}

// adviseStart advises a command, or only its changed options if the detail cannot hold it, such as with a long value of a config.
func adviseStart(detail, command, options string) string {
	const maxIntroduction = 60
	if safetext.Sanitize(command, max(maxRequestsDetail-maxIntroduction-len(detail), 0)) != command {
		return "repeat the start with `" + options + "`"
	}
	return "run `" + command + "`"
}

func hasBuiltInPlan(r *model.Rollout) bool {
	_, isBuiltIn := builtinplan.OptionsOf(r)
	return isBuiltIn
}
