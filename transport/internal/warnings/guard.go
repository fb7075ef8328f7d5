package warnings

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/guardrule"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// shortGuardWarnings warns of a guard that is shorter than the window of a metric: the one that the write has started or stored in a
// request, or the default guard after a write of the policy or of a template.
func (*Checker) shortGuardWarnings(_ context.Context, w *Write) problem.List {
	env, readable := w.readableEnvironment()
	if !readable || !w.Receipt.GetChanged() {
		return nil
	}
	g, _ := env.Guard(model.GuardID(w.revision()))
	if options := env.Policy().DefaultGuard(); options.For > 0 && (w.setsPolicy || w.Target.Object == model.ObjectTemplate) {
		if template, err := env.ResolveTemplate(options.Template); err == nil { // the write has checked that the guard can start
			g, _ = model.NewGuard(template.Key, template.Plan, options.For, 0)
		}
	}
	if g = cmp.Or(g, w.RequestedGuard); g == nil {
		return nil
	}
	started := *g
	started.StartVersion = w.After.ClusterVersion() // a prototype has none
	if warning := guardrule.ShortDurationWarning(&started); warning != "" {
		return OfGuard("", warning)
	}
	return nil
}

// OfGuard returns one warning for each message. id is empty if the guard does not exist yet.
func OfGuard(id string, messages ...string) (warnings problem.List) {
	for _, text := range messages {
		warning := problem.New(problem.Guard, "%s", text)
		if id != "" {
			warning = warning.About(model.ObjectGuard, id)
		}
		warnings = append(warnings, warning)
	}
	return warnings
}

// Unmeasured reports the parts of a write that its guard cannot measure.
func Unmeasured(g *model.Guard) problem.List {
	switch {
	case len(g.Unmeasured) == 0:
		return nil
	case g.EndRevision == g.Revision && g.Status != model.GuardNotMeasured: // clients take that code for a success
		return OfGuard(g.ID, fsm.Reword(g.Reason))
	case g.EndRevision == g.Revision:
		return problem.List{problem.New(problem.NotMeasured, "%s", fsm.Reword(g.Reason)).About(model.ObjectGuard, g.ID)}
	}
	first := slices.Min(slices.Collect(maps.Keys(g.Unmeasured)))
	return OfGuard(g.ID, "a part of the write is not measured, because users cannot get it yet: "+fsm.Reword(g.Unmeasured[first]))
}

// OfSimulatedGuard returns the warnings about the guard that a dry run has started.
func OfSimulatedGuard(g *model.Guard) problem.List {
	warnings := Unmeasured(g)
	if g.Suspect != "" && g.Status == model.GuardRunning {
		warning := problem.New(problem.Guard, "%s, so its guard would revert it even for a metric that is already failing",
			fsm.Reword(g.Suspect))
		warnings = append(warnings, warning.WithRemedy("to keep it, write with --guard off"))
	}
	return warnings
}
