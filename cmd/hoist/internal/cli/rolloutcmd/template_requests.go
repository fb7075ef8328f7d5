package rolloutcmd

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/planfile"
	"github.com/hoistflags/hoist/internal/leader/builtinplan"
	"github.com/hoistflags/hoist/internal/manifest"
)

const noRequestHealthOption = "no-request-health"

// editPlan applies edit to the plan of a template, and reports whether that changed it. A plan that cannot be decoded stays as it is, for
// the server to reject.
func editPlan(text string, edit func(*model.Plan) bool) (string, bool) {
	document, err := manifest.Value([]byte(text))
	if err != nil {
		return text, false
	}
	plan, problems := planfile.DecodePlan(document)
	if len(problems) > 0 || !edit(plan) {
		return text, false
	}
	return string(model.MustEncode(plan)), true
}

// removeRequestHealth removes the requests metrics of the background analysis, and reports whether there were any.
func removeRequestHealth(p *model.Plan) bool {
	b := p.Analysis.Background
	if b == nil {
		return false
	}
	before := len(b.Metrics)
	b.Metrics = slices.DeleteFunc(b.Metrics, func(m model.Metric) bool { return m.Requests != nil })
	if len(b.Metrics) == 0 {
		p.Analysis.Background = nil
	}
	return len(b.Metrics) < before
}

// applyRequestHealth adds request health to the plan of a template, or removes it.
func applyRequestHealth(text string, isWanted bool) (plan string, isAdded bool) {
	if isWanted {
		return editPlan(text, builtinplan.AddRequestHealth)
	}
	plan, _ = editPlan(text, removeRequestHealth)
	return plan, false
}

// lacksRequestHealth reports whether the author of a stored plan has left request health out.
func lacksRequestHealth(text string) bool {
	_, lacks := editPlan(text, builtinplan.LacksRequestHealth)
	return lacks
}
