package warnings

import (
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// shipWarnings returns why the variants that the commands ship are not safe to ship.
func (checker *Checker) shipWarnings(state *fsm.State, env *fsm.Environment, commands []fsm.Command) (warnings problem.List) {
	for _, command := range commands {
		ship, ok := command.(fsm.TransitionExperiment)
		if !ok || ship.Action != model.ExperimentShip || checker.Analyzer == nil {
			continue
		}
		x, ok := env.Experiment(ship.Key)
		if !ok {
			continue // the request's blockers report that
		}
		var reasons []string
		for _, b := range checker.Analyzer.Results(x, state.Now(), false).GetBlockers() {
			if b.GetVariant() == ship.Variant {
				reasons = append(reasons, b.GetText())
			}
		}
		if len(reasons) > 0 {
			warnings = append(warnings, problem.New(problem.UnsafeToShip, "experiment %s: %s is not safe to ship: %s",
				x.Key, ship.Variant, strings.Join(reasons, "; ")).About(model.ObjectExperiment, x.Key))
		}
	}
	return warnings
}
