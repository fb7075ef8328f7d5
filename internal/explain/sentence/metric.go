package sentence

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/definitions/pageerrors"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/reasons"
)

// metric is a deciding metric with its state. Dry-run metrics are never described.
type metric struct {
	spec *model.Metric
	*model.MetricState
}

type metrics []metric

func (ms metrics) with(spec *model.Metric, state *model.MetricState) metrics {
	if state.DryRun {
		return ms
	}
	return append(ms, metric{spec, state})
}

func (m metric) newest() *model.Measurement { return cmp.Or(m.Newest(), &model.Measurement{}) }

// verdictsBySeverity lists the worst verdict first. The empty verdict is that of a metric without a measurement.
var verdictsBySeverity = []model.Verdict{
	model.VerdictFailed, model.VerdictError, model.VerdictInconclusive, model.VerdictNoData, model.VerdictUndecided, "",
	model.VerdictSuccessful,
}

func (m metric) endedBadly() bool {
	return m.Phase == model.RunFailed || m.Phase == model.RunError || m.Phase == model.RunInconclusive || m.Phase == model.RunNoData
}

// verdict returns the metric's result if it has one, and otherwise the verdict of its newest measurement.
func (m metric) verdict() model.Verdict {
	if m.endedBadly() || m.Phase == model.RunSuccessful {
		return model.Verdict(m.Phase)
	}
	return m.newest().Verdict
}

// worst returns the metric that matters most: first one that has ended badly, then one whose newest measurement is bad. The list must
// not be empty.
func (ms metrics) worst() metric {
	rank := func(m metric) int {
		at := slices.Index(verdictsBySeverity, m.verdict())
		if m.endedBadly() {
			return at - len(verdictsBySeverity)
		}
		return at
	}
	return slices.MinFunc(ms, func(a, b metric) int { return rank(a) - rank(b) })
}

func (ms metrics) allPassed() bool {
	return len(ms) > 0 && ms.worst().verdict() == model.VerdictSuccessful
}

func (ms metrics) anyFailed() bool {
	return slices.ContainsFunc(ms, func(m metric) bool { return m.Phase == model.RunFailed || m.Phase == model.RunError })
}

// describe describes the worst metric. It returns "" if all are healthy.
func (ms metrics) describe() string {
	if len(ms) == 0 {
		return ""
	}
	switch m := ms.worst(); m.verdict() {
	case model.VerdictFailed:
		return cmp.Or(Failure(m.spec, m.newest()), m.Name+" did not pass often enough.")
	case model.VerdictError:
		if m.ConsecutiveErrors > 1 {
			return fmt.Sprintf("The query of %s failed %d times in a row.", m.Name, m.ConsecutiveErrors)
		}
		return "The query of " + m.Name + " failed."
	case model.VerdictInconclusive:
		if x := m.newest(); reasons.Of(x).Worsened {
			return fmt.Sprintf("%s is much worse at 100 %% than the stable variant was before: %s, against %s. "+
				"All users still get the new variant. Abort the rollout, or promote it to accept that.",
				m.Name, FormatResult(x.Value, m.spec), FormatResult(x.Stable, m.spec))
		}
		if m.spec.Outcomes != nil && m.newest().Verdict == model.VerdictInconclusive {
			return m.Name + " failed the sample ratio check (SRM), so its result cannot be trusted."
		}
		return m.Name + " neither passed nor failed."
	case model.VerdictNoData:
		return m.Name + " has no data."
	case model.VerdictUndecided:
		if m.describesItself() {
			return m.newest().Detail + "."
		}
		if m.spec.Outcomes == nil {
			return m.Name + " still includes an earlier failure."
		}
		return m.Name + " needs more users for a verdict."
	case model.VerdictSuccessful:
		if m.Errors > m.Successful {
			return "Most queries of " + m.Name + " failed."
		}
		return ""
	default:
		return m.Name + " has not been measured yet."
	}
}

// withoutData returns the names of the metrics that have no data, and the quoted explanations of the outcome metrics among them.
func (ms metrics) withoutData() (names, explanations string) {
	var silent []string
	for _, m := range ms {
		if m.verdict() != model.VerdictNoData {
			continue
		}
		switch why := reasons.Of(m.Newest()); {
		case why.Outage:
			silent = append(silent, m.Name+" (its source is unavailable)")
		case why.TooFewUsers:
			silent = append(silent, m.Name+" (too few users)")
		default:
			silent = append(silent, m.Name)
		}
		if detail := m.newest().Detail; m.spec.Outcomes != nil && detail != "" {
			explanations = join(explanations, "“"+detail+"”")
		}
	}
	return cmp.Or(strings.Join(silent, ", "), "a metric"), explanations
}

// describeWait describes the longest wait that hoist imposes on a metric. It returns "" if there is none.
func (ms metrics) describeWait() (longest string) {
	for _, m := range ms {
		if wait := reasons.Of(m.Newest()).ImposedWait; wait != "" && m.verdict() == model.VerdictUndecided {
			longest = max(longest, "Waiting until "+wait+".") // the times are in RFC 3339 and UTC, so they sort as strings
		}
	}
	return longest
}

// describeMissingUsers describes the first outcome metric that waits for users to prove its margin. It returns "" if there is none.
func (ms metrics) describeMissingUsers() string {
	for _, m := range ms {
		if users := reasons.Of(m.Newest()).MarginUsers; users != "" && m.verdict() == model.VerdictUndecided {
			return m.Name + " has " + users + "."
		}
	}
	return ""
}

// describesItself reports whether the detail of the newest measurement is a sentence for the status, without its final full stop.
func (m metric) describesItself() bool {
	if m.spec.Requests != nil { // a pass needs no words beside its table
		return m.newest().Detail != "" && (m.Table == "" || m.verdict() != model.VerdictSuccessful)
	}
	if pageerrors.Is(m.spec) {
		return m.verdict() == model.VerdictUndecided && m.newest().Detail != ""
	}
	why := reasons.Of(m.Newest())
	return m.spec.Outcomes != nil && (why.Crashes || why.Blind)
}

// describeRequests returns the comparisons of the variants' requests and pages, or what they wait for. It returns "" if there is none.
func (ms metrics) describeRequests() (text string) {
	for _, ofPages := range []bool{false, true} {
		own := slices.DeleteFunc(slices.Clone(ms), func(m metric) bool { return !m.describesItself() || pageerrors.Is(m.spec) != ofPages })
		if len(own) > 0 {
			text = join(text, own.worst().newest().Detail+".")
		}
	}
	return text
}
