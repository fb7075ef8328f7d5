package experiment

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/hoistflags/hoist/fsm/model"
)

// Exploratory is the verdict of every difference in a breakdown. Among many groups some differ by chance, so none is called significant.
const Exploratory Verdict = "exploratory"

// Group is the result of one metric for the users with the same value of an attribute.
type Group struct {
	model.BreakdownKey
	Arms []Arm // the control first
}

// Breakdown returns the groups of the metric with an index, by attribute in the declared order. Within an attribute the values come
// first, the largest group first, then the other values and the users without the attribute.
//
// Differences come from the sequential test on the current totals, without the covariate and the planned end. Nothing latches.
func Breakdown(x *model.Experiment, metric int) (out []Group) {
	rank := func(g model.BreakdownGroup) int64 {
		switch {
		case g.Other:
			return 1
		case g.Value == "":
			return 2
		}
		return -users(g.Arms)
	}
	groups := slices.SortedFunc(slices.Values(x.Metrics[metric].Breakdown), func(a, b model.BreakdownGroup) int {
		return cmp.Or(slices.Index(x.Breakdown, a.Attribute)-slices.Index(x.Breakdown, b.Attribute),
			cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Value, b.Value))
	})
	for _, g := range groups {
		out = append(out, Group{BreakdownKey: g.BreakdownKey, Arms: armsOf(x, metric, g.Arms, func(c comparison) *Difference {
			c.test = c.test.WithPlannedEnd(0)
			d := c.at(model.OutcomePoint{Arms: g.Arms})
			if d != nil {
				d.Verdict, d.Safe = Exploratory, false
			}
			return d
		})})
	}
	return out
}

// groupMismatch is a group of a breakdown whose users are not split as configured.
type groupMismatch struct {
	name  string // such as: browser "safari"
	users int64
	split Split
}

// breakdownMismatches returns the groups with a sample ratio mismatch. Balanced totals can hide one, such as a variant that
// crashes in one browser. The error rate is divided among the groups.
func breakdownMismatches(x *model.Experiment) (groups []groupMismatch) {
	var earliest *model.MetricOutcomes // the metric that has counted the most users
	for i := range x.Metrics {
		if m := &x.Metrics[i]; len(m.Breakdown) > 0 && (earliest == nil || users(m.Arms) > users(earliest.Arms)) {
			earliest = m
		}
	}
	if earliest == nil {
		return nil
	}
	for _, g := range earliest.Breakdown {
		counts := make([]int64, len(g.Arms))
		for i, arm := range g.Arms {
			counts[i] = arm.Users
		}
		if split := checkExposureRatio(counts, weightsOf(x)); split.P*float64(len(earliest.Breakdown)) < mismatchPValue {
			groups = append(groups, groupMismatch{g.Attribute + " " + groupText(g.BreakdownKey), users(g.Arms), split})
		}
	}
	return groups
}

// breakdownNotes returns a note for each group with a sample ratio mismatch.
func breakdownNotes(x *model.Experiment) (notes []string) {
	for _, g := range breakdownMismatches(x) {
		notes = append(notes,
			fmt.Sprintf(
				"sample ratio mismatch for %s: its %d users are split %s; check whether a variant loses exposures in this group, or changes the attribute",
				g.name,
				g.users,
				g.split,
			))
	}
	return notes
}

func groupText(g model.BreakdownKey) string {
	switch {
	case g.Other:
		return "(other)"
	case g.Value == "":
		return "(missing)"
	}
	return strconv.Quote(g.Value)
}

func users(arms []model.OutcomeCount) (sum int64) {
	for _, arm := range arms {
		sum += arm.Users
	}
	return sum
}
