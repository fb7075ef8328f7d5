package importer

import (
	"slices"
	"strconv"

	"github.com/hoistflags/hoist/evaluator"
)

// Space is the size of the hash space, whose positions range from 0 to Space-1. The buckets of every other system are mapped onto it, so
// that one kind of split serves them all.
const Space = 1 << 32

// weightUnits is the sum of the weights of a split.
const weightUnits = 100_000

// Bucketing is a bucketing configuration: the attribute, the hash profile and the salt, as in evaluator.Split.
type Bucketing struct{ By, Hash, Salt string }

// Piece is the range of hash positions from the end of the previous piece up to End.
type Piece struct {
	Variant string // empty falls through to the next rule
	End     uint64 // exclusive
}

// Fraction returns the first position at or above k/n of the hash space. n must be below 2^32.
func Fraction(k, n int) uint64 { return (uint64(min(max(k, 0), n))*Space + uint64(n) - 1) / uint64(n) }

// Border returns a position between buckets k-1 and k of a hash with n buckets. If the buckets are wide enough, the position is exactly
// expressible as a percentage.
func Border(k, n int) uint64 {
	if n > weightUnits/2 {
		return Fraction(k, n)
	}
	return Fraction(nearestUnit(Fraction(k, n)), weightUnits)
}

// OnGrid reports whether Share can express a position exactly.
func OnGrid(position uint64) bool { return Fraction(nearestUnit(position), weightUnits) == position }

func nearestUnit(position uint64) int { return int((position*weightUnits + Space/2) / Space) }

// Share matches the positions [from, to).
func (b Bucketing) Share(from, to uint64) Condition {
	percent := func(position uint64) string {
		return strconv.FormatFloat(float64(nearestUnit(position))/1000, 'f', -1, 64)
	}
	text := percent(to) + "%"
	if from > 0 {
		text = percent(from) + "-" + text
	}
	return And(Bool(nearestUnit(from) < nearestUnit(to)),
		Condition{
			Attribute: b.By,
			Operator:  evaluator.OpShare,
			Values:    Strings(text),
			Salt:      b.Salt,
			Hash:      b.Hash,
			Scalar:    b.By != TargetingKey,
		})
}

// Split serves the pieces, and serves missing to contexts without a key. Positions after the last piece fall through to the next rule.
func (b Bucketing) Split(missing string, pieces ...Piece) evaluator.Serve {
	s := &evaluator.Split{By: b.By, Hash: b.Hash, Salt: b.Salt, Missing: missing}
	var from uint64
	sizes := map[string]uint64{}
	for _, p := range append(slices.Clip(pieces), Piece{End: Space}) {
		if p.End <= from {
			continue
		}
		if sizes[p.Variant] == 0 {
			s.Weights = append(s.Weights, evaluator.Weight{Variant: p.Variant})
		}
		if last := len(s.Ranges) - 1; last >= 0 && s.Ranges[last].Variant == p.Variant {
			s.Ranges[last].To = p.End
		} else {
			s.Ranges = append(s.Ranges, evaluator.Range{Variant: p.Variant, From: from, To: p.End})
		}
		sizes[p.Variant] += p.End - from
		from = p.End
	}
	if sizes[missing] == Space {
		return evaluator.Serve{Variant: missing}
	}
	s.Ranges[len(s.Ranges)-1].Down = true // as in a new split, so that raising the first weight later moves its boundary up
	// Rounding the running sum keeps the total exact, and each weight within one unit.
	var sum uint64
	for i, w := range s.Weights {
		s.Weights[i].Weight = nearestUnit(sum+sizes[w.Variant]) - nearestUnit(sum)
		sum += sizes[w.Variant]
	}
	return evaluator.Serve{Split: s}
}
