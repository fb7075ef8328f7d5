package evaluator

import (
	"cmp"
	"slices"
)

// maxPieces is the number of ranges above which neighbouring pieces of one variant are joined.
const maxPieces = 1024

// Reallocate computes ranges for new weights while reassigning as few keys as possible. A shrinking variant releases its newest piece
// first, from the end that was filled last. A growing variant takes the lowest free units first; the last-listed variant takes the highest
// first. So a variant whose weight does not decrease loses no users, a variant whose weight decreases gains none, and raising and then
// lowering a weight restores the original assignment. If old is empty, the whole space is free.
//
// The weights must be non-negative, sum to 100000 and name each variant once. The returned ranges cover the 2^32 space exactly and are in
// allocation order. old is not modified.
//
// In percent, with on listed before off:
//
//	on 10, off 90    on [0, 10)   off [10, 100)
//	on 50, off 50    on [0, 50)   off [50, 100)    users who had on keep it
//	on 30, off 70    on [0, 30)   off [30, 100)    users who were added last are removed first
func Reallocate(old []Range, weights []Weight) []Range {
	a := allocation{owned: make(map[string]uint64), want: make(map[string]uint64, len(weights))}
	for _, w := range weights {
		a.want[w.Variant] = uint64(w.Weight) * gridUnit
	}
	for _, r := range old {
		p := piece{variant: r.Variant, span: span{gridPosition(r.From), gridPosition(r.To)}, down: r.Down}
		a.owned[p.variant] += p.size()
		a.pieces = append(a.pieces, p)
	}
	if len(old) == 0 {
		a.free = []span{{0, gridUnits * gridUnit}}
	}
	a.releaseSurplus()
	a.mergeFree()
	a.assignFree(weights)
	if len(a.pieces) > maxPieces {
		a.join()
	}
	ranges := make([]Range, len(a.pieces))
	for i, p := range a.pieces {
		ranges[i] = Range{Variant: p.variant, From: gridHash(p.from), To: gridHash(p.to), Down: p.down}
	}
	return ranges
}

// A grid unit is 42949 or 42950 hashes wide, so sizes in hashes do not determine weights exactly. Reallocation therefore uses grid
// positions: unit k starts at k·2^32, and a hash x inside a unit (only imported ranges end there) is at x·100000. gridPosition and gridHash
// convert in both directions.
const gridUnit = hashSpace

func gridPosition(hash uint64) uint64 {
	k := hash * gridUnits >> 32
	if gridStart(int(k)) == hash {
		return k * gridUnit
	}
	return hash * gridUnits
}

func gridHash(position uint64) uint64 { return (position + gridUnits - 1) / gridUnits }

// span is [from, to) on the grid.
type span struct{ from, to uint64 }

func (s span) size() uint64 { return s.to - s.from }

// piece is a contiguous span of one variant. It records the direction in which it grew, because it shrinks in the opposite direction.
type piece struct {
	span
	variant string
	down    bool
}

// allocation is the working state of Reallocate.
type allocation struct {
	pieces []piece // in allocation order
	free   []span
	owned  map[string]uint64
	want   map[string]uint64 // target size by variant; 0 for unlisted variants
}

// surplus returns how much a variant must release. It ignores an excess of less than one unit, which imported ranges may have.
func (a *allocation) surplus(variant string) uint64 {
	owned, want := a.owned[variant], a.want[variant]
	if want == 0 {
		return owned
	}
	if owned < want+gridUnit {
		return 0
	}
	return owned - want
}

// releaseSurplus frees the surplus of shrinking variants, newest piece first.
func (a *allocation) releaseSurplus() {
	surplus := make(map[string]uint64, len(a.owned))
	for variant := range a.owned {
		surplus[variant] = a.surplus(variant)
	}
	for i := len(a.pieces) - 1; i >= 0; i-- {
		p := &a.pieces[i]
		n := min(surplus[p.variant], p.size())
		if n == 0 {
			continue
		}
		// From the end that was filled last: the upper one, unless the piece grew downwards.
		freed := span{p.to - n, p.to}
		if p.down {
			freed = span{p.from, p.from + n}
			p.from = freed.to
		} else {
			p.to = freed.from
		}
		surplus[p.variant] -= n
		a.owned[p.variant] -= n
		a.free = append(a.free, freed)
	}
	a.pieces = slices.DeleteFunc(a.pieces, func(p piece) bool { return p.size() == 0 })
}

// mergeFree joins neighbouring free spans in the order of their position.
func (a *allocation) mergeFree() {
	slices.SortFunc(a.free, func(x, y span) int { return cmp.Compare(x.from, y.from) })
	merged := a.free[:0]
	for _, s := range a.free {
		if n := len(merged); n > 0 && merged[n-1].to == s.from {
			merged[n-1].to = s.to
		} else {
			merged = append(merged, s)
		}
	}
	a.free = merged
}

// assignFree assigns the free spans to the growing variants, in list order. The last of them also gets any remainder from imported sizes.
func (a *allocation) assignFree(weights []Weight) {
	last := -1
	for i, w := range weights {
		if a.owned[w.Variant] < a.want[w.Variant] {
			last = i
		}
	}
	for i, w := range weights {
		owned, want := a.owned[w.Variant], a.want[w.Variant]
		switch {
		case i == last:
			a.take(w.Variant, gridUnits*gridUnit, i == len(weights)-1)
		case owned+gridUnit <= want:
			a.take(w.Variant, want-owned, i == len(weights)-1)
		}
	}
}

// take moves up to n from the free spans to variant: the lowest, or downwards from the highest.
func (a *allocation) take(variant string, n uint64, down bool) {
	for n > 0 && len(a.free) > 0 {
		at := 0
		if down {
			at = len(a.free) - 1
		}
		s := &a.free[at]
		got := span{s.from, s.from + min(n, s.size())}
		if down {
			got = span{s.to - min(n, s.size()), s.to}
			s.to = got.from
		} else {
			s.from = got.to
		}
		if s.size() == 0 {
			a.free = slices.Delete(a.free, at, at+1)
		}
		n -= got.size()
		a.receive(variant, got, down)
	}
}

// receive assigns a range of buckets to variant. It extends the variant's newest range if the two are adjacent and grow in the same
// direction.
func (a *allocation) receive(variant string, got span, down bool) {
	for i := len(a.pieces) - 1; i >= 0; i-- {
		p := &a.pieces[i]
		if p.variant != variant {
			continue
		}
		if down && p.down && p.from == got.to {
			p.from = got.from
			return
		}
		if !down && !p.down && p.to == got.from {
			p.to = got.to
			return
		}
		break
	}
	a.pieces = append(a.pieces, piece{span: got, variant: variant, down: down})
}

// join merges adjacent pieces of the same variant; a merged piece takes the list position of its newest part. No key changes its variant,
// but the allocation order within merged pieces is lost.
func (a *allocation) join() {
	order := make([]int, len(a.pieces)) // indexes into a.pieces, sorted by position
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(x, y int) int { return cmp.Compare(a.pieces[x].from, a.pieces[y].from) })
	kept := order[0]
	gone := make(map[int]bool)
	for _, next := range order[1:] {
		if a.pieces[kept].variant != a.pieces[next].variant {
			kept = next
			continue
		}
		whole := span{a.pieces[kept].from, a.pieces[next].to}
		older := min(kept, next)
		kept = max(kept, next)
		a.pieces[kept].span = whole
		gone[older] = true
	}
	pieces := make([]piece, 0, len(a.pieces)-len(gone))
	for i, p := range a.pieces {
		if !gone[i] {
			pieces = append(pieces, p)
		}
	}
	a.pieces = pieces
}
