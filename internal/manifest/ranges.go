package manifest

import (
	"slices"
	"strconv"

	"github.com/hoistflags/hoist/evaluator"
)

// dropOutdatedRanges removes the ranges of each split whose weights were edited after an export wrote the ranges, and returns a warning
// for each. An apply then derives the ranges from the stored ones, which moves as few users as possible. problems are those of f.
func dropOutdatedRanges(f *evaluator.Flag, problems evaluator.Problems) (warnings evaluator.Problems) {
	drop := func(serve *evaluator.Serve, path string) {
		field := path + "/split/ranges"
		if slices.ContainsFunc(problems, func(p evaluator.Problem) bool { return p.Code == "flag.ranges.size" && p.Field == field }) {
			serve.Split.Ranges = nil
			warnings = append(warnings, evaluator.Problem{Field: field, Code: "flag.ranges.size",
				Message: "the ranges do not match the weights, so the weights decide; remove the ranges, or export again after the apply"})
		}
	}
	for i := range f.Rules {
		drop(&f.Rules[i].Then, "/rules/"+strconv.Itoa(i)+"/then")
	}
	drop(f.Default, "/default")
	return warnings
}
