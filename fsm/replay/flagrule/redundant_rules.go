package flagrule

import (
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// WithoutRedundantRules returns a flag without the last rules that serve the only variant of its default.
func WithoutRedundantRules(f *evaluator.Flag) *evaluator.Flag {
	if f.Default == nil {
		return f
	}
	out := *f.WithoutDisabledRules()
	for variant, weight := range WeightsOf(*f.Default) {
		for n := len(out.Rules); weight == int(model.All) && n > 0 && WeightsOf(out.Rules[n-1].Then)[variant] == weight; n-- {
			out.Rules = out.Rules[:n-1]
		}
	}
	return &out
}
