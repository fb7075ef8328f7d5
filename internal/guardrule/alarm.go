package guardrule

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/querywindow"
)

// WithoutData starts the detail of a verdict that the noData setting of a metric has assigned.
const WithoutData = "without data"

// Alarms describes the new signs of harm for which a running guard does not revert its write, so that an operator has to decide: a metric
// that fails again after a repair, and one that has lost its data. A mitigation has no alarms, because it is not to be reverted.
func Alarms(env *fsm.Environment, g *model.Guard) (relapse, dataStopped string) {
	if !HasStages(g) || g.Mitigation || g.Failed > 0 {
		return "", ""
	}
	for i := range g.Metrics {
		m := &g.Metrics[i]
		if m.State.DryRun || m.State.Newest() == nil {
			continue
		}
		if m.Repaired && !g.Relapsed && g.Suspect == "" && factsOf(env, g, m).Fails {
			relapse = reasonOf(RepairStays, g, m)
		}
		if !g.DataStopped && g.Exposure.Mask == "" && hasLostData(g, m) {
			dataStopped = "metric " + m.Spec.Name + " had data, and has lost it after the write (" +
				cmp.Or(m.State.Newest().Detail, WithoutData) + "), so the guard cannot tell whether the write does harm"
		}
	}
	return withConcurrent(relapse, env, g), withConcurrent(dataStopped, env, g)
}

// withConcurrent adds the other releases that may be its cause to an alarm, which may be empty.
func withConcurrent(alarm string, env *fsm.Environment, g *model.Guard) string {
	if alarm == "" {
		return ""
	}
	if others := describeConcurrent(env, g); others != "" {
		return alarm + "; the cause may be another release: " + others
	}
	return alarm
}

// RevertWarning returns a warning if the revert of a failed write may restore the cause of the failure, and otherwise "". That is so if the
// write replaced an unguarded edit whose errors need not have been scraped yet, and the query cannot be shortened to tell the two apart.
func RevertWarning(env *fsm.Environment, g *model.Guard) string {
	isAmbiguous := func(m model.GuardMetric) bool {
		return !m.State.DryRun && m.State.Phase == model.RunFailed && m.Spec.Prometheus != nil && !hasFailingBaseline(&m) &&
			m.HealthyAfter.Of() < longestScrapeInterval && !querywindow.Of(g.Args, &m.Spec).CanShorten()
	}
	if !HasStages(g) || g.Suspect != "" || !slices.ContainsFunc(g.Metrics, isAmbiguous) {
		return ""
	}
	for _, object := range g.Objects {
		history := historyOf(env, object)
		at := slices.IndexFunc(history, func(v fsm.Version) bool { return v.Revision < g.Revision })
		if at < 0 || at == len(history)-1 { // there is no earlier edit
			continue
		}
		edit := history[at]
		isOfGuard := func(other *model.Guard) bool {
			return other.Revision == edit.Revision || other.EndRevision == edit.Revision
		}
		if age := model.Duration(g.Started - edit.At); age.Of() < longestScrapeInterval && !slices.ContainsFunc(env.Guards(), isOfGuard) {
			return fmt.Sprintf(
				"the revert restores revision %d of %s, which was written without a guard less than a minute earlier, and may "+
					"be the real cause; if the metric keeps failing, repeat the reverted write with --guard off",
				edit.Revision,
				strings.Replace(object, "/", " ", 1),
			)
		}
	}
	return ""
}

// hasLostData reports whether a metric had a value before the write or since, and now has none. One empty window is enough, because it
// has taken a window to become empty. A single gap in any other metric is not, and neither are a few errors of the provider.
func hasLostData(g *model.Guard, m *model.GuardMetric) bool {
	hadData := m.State.Successful+m.State.Failed > 0 || m.Before != nil && !isEmpty(m.Before)
	last := m.State.Newest()
	switch {
	case !hadData || last == nil || m.Spec.NoData == model.NoDataFail || m.Spec.NoData == model.NoDataPass:
		return false
	case last.Verdict == model.VerdictError:
		return m.State.ConsecutiveErrors > m.Spec.ErrorLimit()
	}
	previous := len(m.State.Last) - 2
	return isEmpty(last) && (querywindow.Of(g.Args, &m.Spec).Length > 0 || previous >= 0 && isEmpty(&m.State.Last[previous]))
}

func isEmpty(x *model.Measurement) bool {
	return x.Verdict == model.VerdictNoData || strings.HasPrefix(x.Detail, WithoutData)
}
