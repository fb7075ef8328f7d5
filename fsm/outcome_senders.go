package fsm

import (
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// chooseSenders sets [model.MetricOutcomes.ServersOnly] in the metrics of a rollout or an experiment that starts on a flag.
func (d *draft) chooseSenders(flag string, metrics []model.MetricOutcomes) {
	if d.state.version < stateversion.ServerEvents {
		return
	}
	isVisible := d.editOf(model.ObjectFlag, flag).flagDefinition().ClientVisible
	for i := range metrics {
		switch m := &metrics[i].Metric; {
		case !m.PerUser(), m.Key == rolloutrule.PageErrorsKey:
		case m.From == rolloutrule.FromServers, m.From == "" && !isVisible:
			metrics[i].ServersOnly = true
		}
	}
}
