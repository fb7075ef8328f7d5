package flagrule

import (
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// FavorsSafeVariant reports whether only the safe variant gains weight in an edit. The safe variant is the off variant or, if neither
// side serves that, the variant with the largest weight. For example, a 50/50 split may become all off, but on may not grow.
func FavorsSafeVariant(f *evaluator.Flag, previous, current evaluator.Serve) bool {
	before, after := WeightsOf(previous), WeightsOf(current)
	// The only variant whose weight may grow.
	safe := f.Off
	if _, served := before[safe]; !served && current.Variant != safe {
		safe = ""
		for _, key := range model.ServedBy(previous) {
			if key != "" && (safe == "" || before[key] > before[safe]) { // users who fall through to the next rule may get any variant
				safe = key
			}
		}
	}
	for key, weight := range after {
		if weight > before[key] && key != safe {
			return false
		}
	}
	return true
}
