package rollout

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/reasons"
	"github.com/hoistflags/hoist/internal/format/safetext"
	"github.com/hoistflags/hoist/internal/leader/requesthealth"
)

// withholdDuringCrashes keeps a metric from SDKs from passing while an application keeps crashing, because a process cannot report the
// request that ended it. It raises one alarm for each application and attempt.
func (s *session) withholdDuringCrashes(
	at objectKey, r *model.Rollout, spec *model.Metric, e requesthealth.Evidence, m *model.Measurement,
) (withheld bool) {
	subject := func(application string) reasons.Subject { return reasons.CrashSubject(safetext.Clip(application)) }
	wasReported := func(application string) bool {
		return hasEventInAttempt(r, func(e model.Event) bool {
			return e.Action == model.RolloutActionAlarm && subject(application).Matches(e)
		})
	}
	application := requesthealth.CrashingApplication(e.Crashes, wasReported)
	unconfirmed := slices.IndexFunc(e.Crashes, requesthealth.Crash.IsUnconfirmed)
	switch {
	case application == "" && unconfirmed >= 0 && m.Verdict == model.VerdictSuccessful:
		m.Detail = safetext.Clip(reasons.LostProcesses + e.Crashes[unconfirmed].Application + " that have just lost their connection")
	case application == "" || m.Verdict == model.VerdictFailed || m.Verdict == model.VerdictInconclusive:
		return false
	case e.MissingServer != "" && !wasReported(application):
		m.Detail = safetext.Sanitize(fmt.Sprintf("%s%s that have ended. Server %s does not respond, and may have the reports of their exit",
			reasons.LostProcesses, application, e.MissingServer), maxOutcomesDetail)
		s.notifyOfWait(at, r, spec, requesthealth.MissingServer, m.Detail)
	default:
		m.Detail = fmt.Sprintf("%sIf the variant %s is the cause, run %s", subject(application), r.Candidate, rolloutCommand("abort", at))
		if !wasReported(application) && !r.Plan().DryRun(spec.Name) {
			s.notify(at, r, model.RolloutActionAlarm, fmt.Sprintf(
				"%s. Otherwise it continues %g minutes after the last crash. An exit without closing the client counts as a crash.",
				m.Detail, requesthealth.CrashMemory.Minutes()))
		}
	}
	m.Verdict = model.VerdictUndecided
	return true
}
