package model

import "github.com/hoistflags/hoist/evaluator"

// A config has no variants. While a rollout controls it, it is served as an ordinary flag with the two variants below, which every released
// SDK, edge and protocol bridge can evaluate. Its definition stays a config.

// The variants of a config during a rollout.
const (
	ConfigStable    = "stable"    // the value of the definition
	ConfigCandidate = "candidate" // the value that is rolled out
)

// Candidate returns the key of the variant that the plan rolls out.
func (t PlanTarget) Candidate() string {
	if t.Value != nil {
		return ConfigCandidate
	}
	return t.Variant
}

// Equal reports whether two targets roll out the same variant or value.
func (t PlanTarget) Equal(other PlanTarget) bool {
	if t.Value == nil || other.Value == nil {
		return t.Value == other.Value && t.Variant == other.Variant
	}
	return t.Value.Equal(*other.Value)
}

// ServedBy reports whether the definition f serves the target to all users of the given default or rule.
func (t PlanTarget) ServedBy(f *evaluator.Flag, place string) bool {
	if t.Value != nil {
		return f.Value != nil && f.Value.Equal(*t.Value)
	}
	serve := ServeAt(f, place)
	return serve != nil && serve.Variant == t.Variant
}

// Completed returns a copy of the definition f that serves the rollout's candidate to all users.
func (r *Rollout) Completed(f *evaluator.Flag) *evaluator.Flag {
	value := r.Plan().Target.Value
	if value == nil {
		return WithServe(f, r.Controls, evaluator.Serve{Variant: r.Candidate})
	}
	out := *f
	out.Value = value
	return &out
}

// configAsFlag returns the flag that is served for a config under a rollout, before the rollout's split is applied. Without such a rollout
// it returns f.
func configAsFlag(f *evaluator.Flag, overrides []Override) *evaluator.Flag {
	if f.Kind != evaluator.KindConfig {
		return f
	}
	for _, x := range overrides {
		if x.Effect == nil || x.Effect.Candidate == nil {
			continue
		}
		out := *f
		out.Kind, out.Value, out.Enabled, out.Off = "", nil, true, ConfigStable
		out.Variants = []evaluator.Variant{{Key: ConfigStable, Value: f.Value}, {Key: ConfigCandidate, Value: x.Effect.Candidate}}
		out.Default = &evaluator.Serve{Variant: ConfigStable}
		return &out
	}
	return f
}
