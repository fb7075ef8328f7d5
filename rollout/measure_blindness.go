package rollout

import (
	"fmt"
	"time"

	"github.com/hoistflags/hoist/fsm/definitions/pageerrors"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
	"github.com/hoistflags/hoist/internal/format/reasons"
	"github.com/hoistflags/hoist/internal/format/safetext"
	"github.com/hoistflags/hoist/internal/leader/requesthealth"
	"github.com/hoistflags/hoist/rollout/internal/condition"
)

// The reasons for which a broken candidate would look like a healthy one.
const (
	mutedPages     requesthealth.Reason = "muted pages"
	saturatedPages requesthealth.Reason = "saturated pages"
	saturatedRate  requesthealth.Reason = "saturated"
	missingSeries  requesthealth.Reason = "missing series"
)

const (
	maxMutedPages    = 0.1 // fraction of the candidate's users
	maxPageErrorRate = 0.5 // of the stable variant; a user with an unrelated error hides an error of the candidate
	minRoomBelowAll  = 0.1 // between the stable rate of a harmful event and 100 %, even without a margin
)

// blindness is why an outcomes metric must not pass. The reason is empty if it may.
type blindness struct {
	reason requesthealth.Reason
	text   string // completes reasons.Blind, without a final full stop
}

// findBlindness checks whether an outcomes metric could fail at the current weight.
func findBlindness(r *model.Rollout, spec *model.Metric) blindness {
	if r.AtWeight == nil || r.Weight == model.All || r.Weight == 0 {
		return blindness{}
	}
	at := r.ComparedIndex(spec.Outcomes.Metric)
	metric, test := &r.Compared[at].Metric, sequential.ForWeight(r, at)
	isOfPages := metric.Event == rolloutrule.PageErrorsEvent
	if text := describeMutedPages(r); isOfPages && text != "" {
		return blindness{mutedPages, text}
	}
	totals := sequential.Strata(nil, r.AtWeight.Metrics[at].Arms, 1)[0]
	result, tested := test.Compare(totals)
	stable := fmt.Sprintf("%s of users with %s", formatPercentage(totals.Control), r.Stable)
	switch {
	case !tested || result.Significant: // a difference was seen
	case isOfPages && errorRateOf(totals.Control) > maxPageErrorRate:
		return blindness{saturatedPages, stable + " have a page error too, on this page or another, which would hide a new one. " +
			"Fix that error or list it in the SDK's ignoreErrors, and start again with `--supersede`"}
	case leavesNoRoom(metric, totals.Control) && !failsAtWorst(spec, metric, test, totals):
		return blindness{saturatedRate, fmt.Sprintf("%s have the event %q, which leaves no room for a worse result. "+
			"Use a smaller margin or another metric", stable, metric.Event)}
	}
	return blindness{}
}

// leavesNoRoom reports whether the stable rate is so near the worst possible one that even that is within the margin, or barely differs.
func leavesNoRoom(metric *model.OutcomeMetric, stable model.OutcomeCount) bool {
	margin := float64(metric.Margin) / float64(model.All)
	if metric.Good == model.GoodDown {
		return 1-errorRateOf(stable) <= max(margin, minRoomBelowAll)
	}
	return errorRateOf(stable) <= margin
}

// failsAtWorst reports whether the metric would fail if all counted users of the candidate had the worst outcome.
func failsAtWorst(spec *model.Metric, metric *model.OutcomeMetric, test sequential.Test, totals sequential.Stratum) bool {
	worst := model.OutcomeCount{Users: totals.Treatment.Users}
	if metric.Good == model.GoodDown {
		worst.Events = worst.Users
	}
	if spec.FailureCondition+spec.SuccessCondition != "" {
		if verdict, _ := condition.Verdict(spec, errorRateOf(worst), nil); verdict != model.VerdictSuccessful {
			return true
		}
	}
	result, _ := test.Compare(sequential.Stratum{Control: totals.Control, Treatment: worst})
	return result.Significant && result.Worse
}

// describeMutedPages returns why too many of the candidate's pages cannot report their errors, or "". It divides page views by users, and
// so errs towards waiting. A third party's script is added for both variants alike.
func describeMutedPages(r *model.Rollout) string {
	if r.Intake == nil || len(r.Intake.Exposed) != 2 || len(r.AtWeight.Exposed) != 2 {
		return ""
	}
	users := func(arm int) int64 { return max(r.Intake.Exposed[arm], r.AtWeight.Exposed[arm]) }
	if min(users(0), users(1)) < sequential.MinUsers { // no metric passes yet
		return ""
	}
	fraction := func(kind pageerrors.Muted, arm int) float64 {
		for _, count := range r.Intake.Rejected {
			if count.Reason == kind.IntakeReason(arm) {
				return float64(count.Events) / float64(users(arm))
			}
		}
		return 0
	}
	addsScripts := fraction(pageerrors.MutedAdded, 1) > maxMutedPages+2*fraction(pageerrors.MutedAdded, 0)
	switch {
	case addsScripts || fraction(pageerrors.MutedOwn, 1) > maxMutedPages:
		return "browsers hide errors of " + r.Candidate + ": its pages load scripts from another origin without crossorigin. " +
			"Add that attribute, also for chunks, and start again with `--supersede`"
	case fraction(pageerrors.MutedHook, 1) > maxMutedPages:
		return "the browser SDK cannot see the errors that the pages' version of React, Vue or their router catches. " +
			"Update the SDK, keep console.error in the build, and start again with `--supersede`, or check the feature yourself"
	}
	return ""
}

// withholdIfBlind keeps a measurement from passing if it could not have failed. A small sample can look saturated, so a rate is only
// called that when it would otherwise pass.
func withholdIfBlind(b blindness, m *model.Measurement) {
	switch {
	case b.reason == "" || m.Verdict == model.VerdictFailed || m.Verdict == model.VerdictInconclusive:
		return
	case m.Verdict == model.VerdictSuccessful:
		m.Verdict = model.VerdictUndecided
	case b.reason == saturatedRate:
		return
	}
	m.Detail = safetext.Sanitize(reasons.Blind+b.text, maxOutcomesDetail)
}

// notifyOfBlindness notifies of the wait that withholdIfBlind or withholdIfSeriesMissing has caused. More users can end that of a rate, so
// it has until the end of the wait.
func (s *session) notifyOfBlindness(at objectKey, r *model.Rollout, spec *model.Metric, m *model.Measurement) {
	if !reasons.Of(m).Blind {
		return
	}
	if spec.Outcomes == nil {
		s.notifyOfWait(at, r, spec, missingSeries, m.Detail)
		return
	}
	reason, step := findBlindness(r, spec).reason, r.Current()
	if reason != saturatedRate || step == nil || step.Hold == nil || r.StepDone(time.Now().UnixMilli()) {
		s.notifyOfWait(at, r, spec, reason, m.Detail)
	}
}
