package flagrule

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

func HasOffValue(f *evaluator.Flag, variant string) bool {
	return offWeight(f, evaluator.Serve{Variant: variant}) > 0
}

// offWeight returns the weight of the users to whom a serve gives the value of the off variant, under whichever key. If a kill would serve
// the caller's default, that and false count as off.
func offWeight(f *evaluator.Flag, serve evaluator.Serve) (sum int) {
	off, weights := model.KillResultOf(f).Value, WeightsOf(serve)
	for _, v := range f.Variants {
		switch {
		case v.Value == nil && off == nil,
			v.Value != nil && off != nil && v.Value.Equal(*off),
			v.Value != nil && off == nil && v.Value.Equal(evaluator.Bool(false)):
			sum += weights[v.Key]
		}
	}
	return sum
}

// IsMoreOff reports whether a serves off to more users than b. A config has no off value.
func IsMoreOff(f *evaluator.Flag, a, b evaluator.Serve) bool {
	return f.Kind != evaluator.KindConfig && offWeight(f, a) > offWeight(f, b)
}

// SameOffVariant reports whether a kill serves the same variant and value under both definitions.
func SameOffVariant(a, b *evaluator.Flag) bool { return a.Off == b.Off && SameOffValue(a, b) }

func SameOffValue(a, b *evaluator.Flag) bool {
	off := func(f *evaluator.Flag) string {
		at := slices.IndexFunc(f.Variants, func(v evaluator.Variant) bool { return v.Key == f.Off })
		if at < 0 {
			return ""
		}
		return string(model.MustEncode(f.Variants[at].Value))
	}
	return a.Archived == b.Archived && off(a) == off(b)
}
