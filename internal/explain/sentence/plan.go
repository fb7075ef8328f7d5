package sentence

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// Steps describes the weights and holds of a rollout in one line, such as "10 %, 50 %, 100 %, each for 5 min".
func Steps(r *model.Rollout) string {
	var audiences, waits, parts []string
	for _, step := range r.Steps() {
		switch {
		case step.SetWeight != nil:
			audiences, waits = append(audiences, stage{weight: max(*step.SetWeight, r.InitialWeight())}.audience()), append(waits, "")
		case step.SetRing != "":
			audiences, waits = append(audiences, stage{ring: step.SetRing}.audience()), append(waits, "")
		case len(waits) == 0:
			audiences, waits = []string{stage{weight: r.InitialWeight()}.audience()}, []string{describeWaitingStep(step)}
		default:
			waits[len(waits)-1] = strings.TrimPrefix(waits[len(waits)-1]+" and "+describeWaitingStep(step), " and ")
		}
	}
	for i, audience := range audiences {
		parts = append(parts, strings.TrimSpace(audience+" "+waits[i]))
	}
	if len(waits) > 1 && waits[0] != "" && len(slices.Compact(waits)) == 1 {
		parts = slices.Concat(audiences, []string{"each " + waits[0]})
	}
	text := strings.Join(parts, ", ")
	if r.InitialWeight() > 0 {
		text += ", keeping the users of the current " + stage{weight: r.InitialWeight()}.audience()
	}
	return text
}

func describeWaitingStep(step model.Step) string {
	switch {
	case step.Hold != nil && step.Hold.Forever():
		return "until promoted"
	case step.Hold != nil:
		return "for " + FormatDuration(step.Hold.For.Of())
	case step.Approval != nil:
		return "until approved"
	case step.Gates != nil:
		return "until its gates open"
	}
	return "until its analysis passes"
}

// Metrics names the metrics of a plan in one line.
func Metrics(p *model.Plan) string {
	var names []string
	for _, m := range p.Metrics() {
		name := m.Name
		switch {
		case p.DryRun(m.Name):
			name += " (dry run)"
		case m.Requests != nil && len(m.Requests.Allowed()) > 0:
			name += " (allows " + strings.Join(m.Requests.Allowed(), ", ") + ")"
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return "none, so no metric can roll it back"
	}
	return strings.Join(names, ", ")
}
