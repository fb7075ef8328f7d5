package impact

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/planfile"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// templateWarnings warns about each segment that a write deletes while a plan template names it.
func templateWarnings(w Write) (warnings problem.List) {
	for _, t := range w.After.Templates() {
		for _, key := range slices.Compact(slices.Sorted(slices.Values(planfile.Segments(t.Plan)))) {
			_, existed := w.Before.Segment(key)
			if _, exists := w.After.Segment(key); existed && !exists {
				warnings = append(warnings, problem.New(problem.NoMatch,
					"template %s names segment %s; without the segment, no rollout can start from that template", t.Key, key,
				).About(model.ObjectTemplate, t.Key))
			}
		}
	}
	return warnings
}
