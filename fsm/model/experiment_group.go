package model

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// The experiments of a group are mutually exclusive. Users are bucketed with the group's name as the salt, and each live experiment
// reserves ranges of those buckets.

// BucketRange is a half-open range [From, To) of a group's buckets, which run from 0 to 100%.
type BucketRange struct {
	From Percent `json:"from"`
	To   Percent `json:"to"`
}

// String formats the range as a value for the operator share.
func (r BucketRange) String() string { return r.From.number() + "-" + r.To.String() }

// FreeBuckets returns the ranges that taken does not cover, in ascending order.
func FreeBuckets(taken []BucketRange) (free []BucketRange) {
	taken = slices.SortedFunc(slices.Values(taken), func(a, b BucketRange) int { return cmp.Compare(a.From, b.From) })
	from := Percent(0)
	for _, p := range append(taken, BucketRange{From: All, To: All}) {
		if p.From > from {
			free = append(free, BucketRange{from, p.From})
		}
		from = max(from, p.To)
	}
	return free
}

// BucketsSize returns the total percentage of users in the ranges.
func BucketsSize(ranges []BucketRange) (sum Percent) {
	for _, p := range ranges {
		sum += p.To - p.From
	}
	return sum
}

// FirstBuckets returns the leading part of the ranges whose total size is share, or all of them if they are smaller.
func FirstBuckets(ranges []BucketRange, share Percent) (first []BucketRange) {
	for _, p := range ranges {
		p.To = min(p.To, p.From+share)
		if p.To > p.From {
			first = append(first, p)
		}
		share -= p.To - p.From
	}
	return first
}

// audienceClause returns the clause that matches the users in the experiment's ranges of its group.
func (e *Experiment) audienceClause() *evaluator.Clause {
	c := &evaluator.Clause{Attribute: cmp.Or(e.SplitBy, "targetingKey"), Operator: evaluator.OpShare, Salt: e.Group}
	for _, p := range e.Ranges {
		c.Values = append(c.Values, evaluator.String(p.String()))
	}
	return c
}
