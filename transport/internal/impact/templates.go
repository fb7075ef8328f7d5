package impact

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/internal/format/planfile"
)

// templateWarnings warns about each segment that a write deletes while a plan template names it.
func templateWarnings(w Write) (warnings []string) {
	for _, t := range w.After.Templates() {
		for _, key := range slices.Compact(slices.Sorted(slices.Values(planfile.Segments(t.Plan)))) {
			_, existed := w.Before.Segment(key)
			if _, exists := w.After.Segment(key); existed && !exists {
				warnings = append(warnings,
					fmt.Sprintf("template %s names segment %s; without the segment, no rollout can start from that template", t.Key, key))
			}
		}
	}
	return warnings
}
