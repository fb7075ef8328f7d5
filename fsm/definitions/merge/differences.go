package merge

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// Difference is a part in which two definitions differ. The empty path stands for the whole definition.
type Difference struct {
	Path          string
	Label         string // names the part in a sentence
	Before, After string // JSON; empty if the part is absent
}

// FlagDifferences returns the parts that differ between two flags, sorted by path. It ignores bucket ranges.
func FlagDifferences(before, after *evaluator.Flag) []Difference {
	// The list of variant keys follows from the variants, and its path would count as their ancestor.
	return slices.DeleteFunc(differingParts(dividePair(before, after)), func(d Difference) bool { return d.Path == pathVariants })
}

// SegmentDifferences is FlagDifferences for segments.
func SegmentDifferences(before, after *evaluator.Segment) []Difference {
	all := []*evaluator.Segment{after, before}
	isRekeyed, isReshaped := segmentLayout(all)
	isCommon := commonKeys(all)
	return differingParts(divideSegment(before, isRekeyed, isReshaped, isCommon), divideSegment(after, isRekeyed, isReshaped, isCommon))
}

func differingParts(before, after parts) (differences []Difference) {
	for _, path := range slices.Sorted(slices.Values(changedPaths(before, after))) {
		if old, now := before[path], after[path]; old.value != now.value {
			differences = append(differences, Difference{path, cmp.Or(now.label, old.label), old.value, now.value})
		}
	}
	return differences
}

// PathSet relates the differences of several pairs of definitions. Each pair is divided as finely as it allows, so one pair can have
// "rules/staff" where another has "rules/staff/then". A member maps to true, and an ancestor of a member to false.
type PathSet map[string]bool

// NewPathSet returns the set of the paths of differences.
func NewPathSet(differences []Difference) PathSet {
	s := PathSet{}
	s.Add(differences)
	return s
}

// Add adds the paths of differences.
func (s PathSet) Add(differences []Difference) {
	for _, d := range differences {
		s[d.Path] = true
		for path := d.Path; path != ""; {
			if path = enclosingPath(path); !s[path] {
				s[path] = false
			}
		}
	}
}

// Covers reports whether the set has the path of d or one of its ancestors.
func (s PathSet) Covers(d Difference) bool { return s[""] || isPathWithin(s, d.Path) }

// Overlaps reports whether the set has the path of d, one of its ancestors or one of its descendants.
func (s PathSet) Overlaps(d Difference) bool {
	_, isKnown := s[d.Path]
	return isKnown || s.Covers(d)
}

func isPathWithin(s PathSet, path string) bool {
	return path != "" && (s[path] || isPathWithin(s, enclosingPath(path)))
}

func enclosingPath(path string) string { return path[:max(strings.LastIndexByte(path, '/'), 0)] }

// Intersect returns the parts that both lists have. Where a part of one list contains a part of the other, it returns the smaller part.
func Intersect(a, b []Difference) (common []Difference) {
	inA, inB := NewPathSet(a), NewPathSet(b)
	for _, d := range a {
		if inB.Covers(d) {
			common = append(common, d)
		}
	}
	for _, d := range b {
		if inA.Covers(d) && !inA[d.Path] {
			common = append(common, d)
		}
	}
	return common
}
