// Package splits compares the splits of flag files and Terraform configurations with stored ones. hoist fills in the options that a write
// omits, so a copy that omits them still equals the stored split.
package splits

import (
	"cmp"
	"maps"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// ServedWeights returns the weights above 0 by variant.
func ServedWeights(serve evaluator.Serve) map[string]int {
	weights := flagrule.WeightsOf(serve)
	maps.DeleteFunc(weights, func(_ string, weight int) bool { return weight == 0 })
	return weights
}

// SameWeights reports whether a split has the percentages of an earlier one, which may be nil.
func SameWeights(split, earlier *evaluator.Split) bool {
	return earlier != nil && maps.Equal(ServedWeights(evaluator.Serve{Split: split}), ServedWeights(evaluator.Serve{Split: earlier}))
}

// InheritBucketing gives a split the attribute and the hash of an earlier one where it omits them. A split that names its salt specifies
// its own bucketing, in which an omitted option has its default.
func InheritBucketing(split, earlier *evaluator.Split) {
	if split.Salt == "" {
		split.By, split.Hash = cmp.Or(split.By, earlier.By), cmp.Or(split.Hash, earlier.Hash)
	}
}

// InheritOptions is InheritBucketing for an earlier split with the same percentages, whose `missing` therefore applies too. A split that
// lists its ranges is a complete copy, such as a version from the history, and inherits nothing.
func InheritOptions(split, earlier *evaluator.Split) {
	InheritBucketing(split, earlier)
	if len(split.Ranges) == 0 {
		split.Missing = cmp.Or(split.Missing, earlier.Missing)
	}
}
