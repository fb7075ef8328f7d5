package experiment

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/definitions/pageerrors"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/outcomes"
)

// outcomesOf returns the intake of the metric with an index. in may be nil.
func outcomesOf(in *model.Intake, metric int) model.OutcomeIntake {
	if in == nil || metric >= len(in.Outcomes) {
		return model.OutcomeIntake{}
	}
	return in.Outcomes[metric]
}

// intakeText summarises what arrived for a metric, such as `0 outcomes matched, 12 unmatched; rejected: 3 no_unit`.
func intakeText(in *model.Intake, metric int) string {
	o := outcomesOf(in, metric)
	text := fmt.Sprintf("%d outcomes matched, %d unmatched", o.Matched, o.Unmatched)
	if o.BelowThreshold > 0 {
		text += fmt.Sprintf(", %d below the threshold", o.BelowThreshold)
	}
	var reasons []string
	for _, r := range in.Rejected {
		if pageerrors.IsMutedReason(r.Reason) {
			continue
		}
		reason := fmt.Sprintf("%d %s", r.Events, r.Reason)
		if r.Event != "" {
			reason += fmt.Sprintf(" (of all their names, %q is nearest to %q)", r.Event, r.Nearest)
		}
		reasons = append(reasons, reason)
	}
	if len(reasons) > 0 {
		text += "; rejected: " + strings.Join(reasons, ", ")
	}
	return text
}

// onlyUnusable reports whether events arrived, but no outcome of a metric could be used.
func onlyUnusable(in *model.Intake, metric int) bool {
	o := outcomesOf(in, metric)
	return in != nil && o.Matched+o.BelowThreshold == 0 && (o.Unmatched > 0 || len(in.Rejected) > 0)
}

// rolloutIntakeText returns a suffix for the summary of a rollout's metric; empty before any event has arrived.
func rolloutIntakeText(r *model.Rollout, metric int, withExposures bool) string {
	in := r.Intake
	if in == nil {
		return ""
	}
	text := ""
	if withExposures {
		label, exposed := "exposed", in.Exposed
		if r.AtWeight != nil { // in.Exposed counts each user at the weight of their first exposure
			label, exposed = "exposed at this weight", r.AtWeight.Exposed
		}
		exposed = slices.Concat(exposed, []int64{0, 0})
		text = fmt.Sprintf("; %s: %d stable, %d candidate", label, exposed[0], exposed[1])
	}
	if in.TwoVariants > 0 {
		text += fmt.Sprintf("; users in two variants: %d", in.TwoVariants)
	}
	return text + "; " + intakeText(in, metric)
}

// countingCaveats returns what limits the counts of an experiment or a rollout as a whole. in may be nil.
func countingCaveats(in *model.Intake) (caveats []string) {
	if in == nil {
		return nil
	}
	if in.UsersLostAt > 0 {
		caveats = append(caveats,
			fmt.Sprintf("returning users count twice since %s, because the servers lack the earlier events, as after a restore; "+
				"later verdicts are unreliable", time.UnixMilli(in.UsersLostAt).UTC().Format(time.RFC3339)))
	}
	if in.Halvings > 0 {
		caveats = append(caveats,
			fmt.Sprintf("only 1 in %.0f users is counted, because of a memory limit; the sample is random, so results stay valid",
				math.Ldexp(1, in.Halvings)))
	}
	if slices.ContainsFunc(in.Rejected, func(r model.Rejection) bool { return r.Reason == "no_unit" }) {
		caveats = append(caveats, "some events lacked the ID by which users are split: add that attribute to the context, "+
			"and to the SDK's option units if the sender is a browser or cannot read the flag")
	}
	return caveats
}

// countingDelay returns how long after the first exposure a metric counts a user.
func countingDelay(m *model.OutcomeMetric) time.Duration {
	return outcomes.Metric{Window: m.Window.Of(), Grace: m.Grace.Of()}.Delay()
}
