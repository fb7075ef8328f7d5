package importer

import (
	"slices"
	"strconv"

	"github.com/hoistflags/hoist/evaluator"
)

// Space is the size of the hash space. A "place" is a position in it, from 0 to Space-1. The buckets of every other system are mapped
// onto it, so that one kind of split serves them all.
const Space = 1 << 32

// units is the sum of the weights of a split.
const units = 100_000

// Draw is a way to bucket users: the attribute, the hash profile and the salt, as in evaluator.Split.
type Draw struct{ By, Hash, Salt string }

// Piece is the places from the end of the piece before it up to End.
type Piece struct {
	Variant string // empty: on to the next rule
	End     uint64 // exclusive
}

// Fraction is the first place that is not below k/n of all. n must be below 2^32.
func Fraction(k, n int) uint64 { return (uint64(min(max(k, 0), n))*Space + uint64(n) - 1) / uint64(n) }

// Border is a place between the buckets k-1 and k of a hash with n. Where buckets are wide enough, it is one that a percentage can name.
func Border(k, n int) uint64 {
	if n > units/2 {
		return Fraction(k, n)
	}
	return Fraction(nearestUnit(Fraction(k, n)), units)
}

// OnGrid reports whether Share can name a place exactly.
func OnGrid(place uint64) bool { return Fraction(nearestUnit(place), units) == place }

func nearestUnit(place uint64) int { return int((place*units + Space/2) / Space) }

// Share holds for the places [from, to).
func (d Draw) Share(from, to uint64) Condition {
	percent := func(place uint64) string { return strconv.FormatFloat(float64(nearestUnit(place))/1000, 'f', -1, 64) }
	text := percent(to) + "%"
	if from > 0 {
		text = percent(from) + "-" + text
	}
	return And(Bool(nearestUnit(from) < nearestUnit(to)),
		Condition{Attribute: d.By, Operator: evaluator.OpShare, Values: Texts(text), Salt: d.Salt, Hash: d.Hash, Scalar: d.By != TargetingKey})
}

// Split serves the pieces, and missing to contexts without a key. Places behind the last piece go on to the next rule.
func (d Draw) Split(missing string, pieces ...Piece) evaluator.Serve {
	s := &evaluator.Split{By: d.By, Hash: d.Hash, Salt: d.Salt, Missing: missing}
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
	s.Ranges[len(s.Ranges)-1].Down = true // as in a fresh layout, so that raising the first share later moves its border up
	// Rounding the running sum keeps the total exact, and each weight within one unit.
	var sum uint64
	for i, w := range s.Weights {
		s.Weights[i].Weight = nearestUnit(sum+sizes[w.Variant]) - nearestUnit(sum)
		sum += sizes[w.Variant]
	}
	return evaluator.Serve{Split: s}
}
