package requesthealth

import (
	"fmt"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

// measure selects the bad requests of a Tally. Stored references depend on its values.
type measure int

const (
	failed measure = iota
	hanging
	abandoned
	clientErrors
	redirects
	slow // above the first bucket; slow+1 is above the second, and so on

	measures = slow + Buckets - 1

	firstMuchSlower = slow + 3 // above 200 ms
)

// measureNames describes the measures up to slow.
var measureNames = [...]struct{ id, label, predicate, allow string }{
	failed:       {"failed", "Failed", "failed", ""},
	hanging:      {"hanging", "Hanging", "had no response after 30 s", ""},
	abandoned:    {"abandoned", "Abandoned", "were abandoned", rolloutrule.AllowAbandoned},
	clientErrors: {"4xx", "4xx", "got a 4xx status", rolloutrule.AllowClientErrors},
	redirects:    {"redirects", "Redirects", "were redirected", rolloutrule.AllowRedirects},
	slow:         {"slow", "Over ", "took over ", rolloutrule.AllowSlow},
}

func (m measure) id() string        { return measureNames[min(m, slow)].id }
func (m measure) label() string     { return measureNames[min(m, slow)].label + m.bound() }
func (m measure) predicate() string { return measureNames[min(m, slow)].predicate + m.bound() }

// logKind returns the kind under which SDKs log such a request.
func (m measure) logKind() string {
	if m == redirects {
		return "redirect"
	}
	return m.id()
}

// allowedBy returns the item of the setting "allow" that turns the measure off, or "".
func (m measure) allowedBy() string { return measureNames[min(m, slow)].allow }

// bound returns the duration above which a request is bad, or "" if the measure is not one of slowness.
func (m measure) bound() string {
	if m < slow {
		return ""
	}
	bound := firstBound << (m - slow)
	if bound < time.Second {
		return fmt.Sprintf("%d ms", bound.Milliseconds())
	}
	return fmt.Sprintf("%g s", float64(bound.Milliseconds())/1000)
}

// isFailure reports whether such a request is bad for any user. In the other measures, healthy users differ.
func (m measure) isFailure() bool { return m <= hanging }

// isStatus reports whether the measure counts a status that some healthy clients always get, such as monitors and crawlers.
func (m measure) isStatus() bool { return m == clientErrors || m == redirects }

func (m measure) rateOf(t *Tally) rate {
	switch m {
	case failed:
		return newRate(t.Failed, t.Requests())
	case hanging:
		return newRate(t.Hanging, t.Requests())
	case abandoned:
		return newRate(t.Abandoned, t.Classified)
	case clientErrors:
		return newRate(t.ClientErrors, t.Classified)
	case redirects:
		return newRate(t.Redirects, t.Classified)
	}
	return newRate(t.slowerThan(int(m-slow)), t.timed())
}

func (m measure) ratesOf(groups *ByGroup) (rates groupRates) {
	for group := range groups {
		rates[group] = m.rateOf(&groups[group])
	}
	return rates
}

// The margins that a plan does not set.
const (
	defaultFailureMargin    = 0.01
	defaultSlowMargin       = 0.05
	defaultMuchSlowerMargin = 0.01
	statusMargin            = 0.05
)

// symptom is a way in which the candidate can be worse.
type symptom struct {
	measure       measure
	stableMeasure measure // differs from measure only for a much slower candidate
	margin        float64
}

// allowanceOver returns the highest rate that is acceptable beside a rate of the other variant.
func (s symptom) allowanceOver(other rate) float64 {
	fraction := other.fraction()
	return fraction + min(fraction, 1-fraction)/2 + s.margin
}

// symptoms returns the symptoms that are checked against the given stable requests, in the order in which they are reported.
func (j *judge) symptoms(stable *Tally) []symptom {
	failureMargin := valueOr(j.settings.FailureMargin, defaultFailureMargin)
	list := []symptom{
		{failed, failed, failureMargin}, {hanging, hanging, failureMargin}, {abandoned, abandoned, failureMargin},
		{clientErrors, clientErrors, statusMargin},
	}
	if !j.atFullWeight() { // load causes no redirects, but a crawler that has arrived since the previous weight does
		list = append(list, symptom{redirects, redirects, statusMargin})
	}
	for m := measures - 1; m >= firstMuchSlower && !j.BeforeVersion10; m-- {
		list = append(list, symptom{m, m - 1, valueOr(j.settings.SlowMargin, defaultMuchSlowerMargin)})
	}
	// At 100 %, the stable durations are from another time, so only a large difference counts.
	if m := slow + measure(stable.percentile(95)); m < measures && (!j.atFullWeight() || j.BeforeVersion10) {
		list = append(list, symptom{m, m, valueOr(j.settings.SlowMargin, defaultSlowMargin)})
	}
	return slices.DeleteFunc(list, func(s symptom) bool {
		return !s.measure.isFailure() && (allows(j.settings, s.measure.allowedBy()) || s.stableMeasure.rateOf(stable).all == 0)
	})
}

// allows reports whether a plan intends a difference.
func allows(settings *model.Requests, difference string) bool {
	return slices.Contains(settings.Allowed(), difference) || difference == rolloutrule.AllowSlow && valueOr(settings.SlowMargin, 0) == 1
}

func valueOr[T any](setting *T, otherwise T) T {
	if setting == nil {
		return otherwise
	}
	return *setting
}
