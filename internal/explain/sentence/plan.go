package sentence

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// Steps describes the weights and holds of a rollout in one line, such as "10 %, 50 %, 100 %, each for 5 min".
func Steps(r *model.Rollout) string {
	var audiences, waits, parts []string
	stages, steps := stagesOf(r), r.Steps()
	for i, s := range stages {
		end := len(steps)
		if i+1 < len(stages) {
			end = stages[i+1].first
		}
		if s.first < end { // the last stage can be the completion
			audiences, waits = append(audiences, s.audience()), append(waits, describeWaitingSteps(stepsBetween(r, s.first, end)))
			parts = append(parts, strings.TrimSpace(s.audience()+" "+waits[i]))
		}
	}
	if len(waits) > 1 && waits[0] != "" && len(slices.Compact(waits)) == 1 {
		parts = slices.Concat(audiences, []string{"each " + waits[0]})
	}
	text := strings.Join(parts, ", ")
	if r.MinWeight() > 0 {
		text += ", keeping the users of the current " + stage{weight: r.MinWeight()}.audience()
	}
	return text
}

// describeWaitingSteps returns how long the steps of a stage last, such as "for 5 min and until approved".
func describeWaitingSteps(steps []model.Step) string {
	var held model.Duration
	var parts []string
	for _, step := range steps {
		switch {
		case step.Hold != nil && step.Hold.Forever():
			parts = append(parts, "until promoted")
		case step.Hold != nil:
			held += step.Hold.For
		case step.Approval != nil:
			parts = append(parts, "until approved")
		case step.Gates != nil:
			parts = append(parts, "until its gates open")
		case step.Analysis != nil:
			parts = append(parts, "until its analysis passes")
		}
	}
	if held > 0 {
		parts = slices.Insert(parts, 0, "for "+FormatDuration(held.Of()))
	}
	return strings.Join(slices.Compact(parts), " and ")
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
