package evaluator

import (
	"cmp"
	"slices"
	"strings"
)

// shareMatcher is the operator `share`. Salt and attribute are hashed as in a split, so everybody has a place between 0 and 100 %,
// and keeps it. The ranges say which places are asked for.
type shareMatcher struct {
	murmur  murmur
	profile *profile    // of another hash; then murmur is not used
	ranges  []hashRange // sorted, apart from each other
}

// hashRange is the half-open piece [from, to) of the hash space.
type hashRange struct{ from, to uint64 }

func newShareMatcher(from *Clause) matcher {
	m := &shareMatcher{murmur: saltedMurmur(from.Salt)}
	m.profile, _ = newProfile(from.Hash, from.Salt) // its check has accepted it
	for _, v := range from.Values {
		first, end, _ := parseShare(v.text) // its check has accepted it
		m.ranges = append(m.ranges, hashRange{gridStart(first), gridStart(end)})
	}
	slices.SortFunc(m.ranges, func(a, b hashRange) int { return cmp.Compare(a.from, b.from) })
	joined := m.ranges[:0]
	for _, r := range m.ranges {
		if n := len(joined); n > 0 && r.from <= joined[n-1].to {
			joined[n-1].to = max(joined[n-1].to, r.to)
		} else {
			joined = append(joined, r)
		}
	}
	m.ranges = joined
	return m
}

func (m *shareMatcher) test(kind ValueKind, num float64, text string) state {
	place, ok := m.place(&Value{kind: kind, num: num, text: text})
	if !ok {
		return stateUnusable
	}
	hash := uint64(place)
	at, exact := slices.BinarySearchFunc(m.ranges, hash, func(r hashRange, hash uint64) int { return cmp.Compare(r.from, hash) })
	return hitIf(exact || at > 0 && hash < m.ranges[at-1].to)
}

// place is where v lies in the hash space; false when it is no key.
func (m *shareMatcher) place(v *Value) (uint32, bool) {
	var room [numberRoom]byte
	if m.profile != nil {
		key, ok := m.profile.key(v, &room)
		return m.profile.place(key), ok
	}
	key, ok := keyText(v, &room)
	return m.murmur.sum(key), ok
}

// Drawn is how many of all people meet the shares among clauses, in thousandths of a percent: what is asked of them besides is left out.
// Of the alternatives in a group the largest counts, because they usually draw the same people by different attributes.
func Drawn(clauses []Clause) int { return drawnBy(&Clause{Operator: OpAll, Clauses: clauses}, false) }

// drawnBy is Drawn of one clause, or of its opposite.
func drawnBy(c *Clause, opposite bool) int {
	opposite = opposite != c.Negate
	switch c.Operator {
	case OpShare:
		held := 0
		for _, r := range newShareMatcher(c).(*shareMatcher).ranges {
			held += int(r.to*gridUnits/hashSpace - r.from*gridUnits/hashSpace) // both are the first hashes of their units
		}
		if opposite {
			return gridUnits - held
		}
		return held
	case OpAll, OpAny:
		all, largest := gridUnits, 0
		for i := range c.Clauses {
			held := drawnBy(&c.Clauses[i], opposite)
			all, largest = all*held/gridUnits, max(largest, held)
		}
		if (c.Operator == OpAll) != opposite {
			return all
		}
		return largest
	}
	return gridUnits
}

// parseShare reads a part of all people, such as 20% or 20-45.5%, as units of the grid [from, to).
func parseShare(text string) (from, to int, ok bool) {
	text, ok = strings.CutSuffix(text, "%")
	if !ok {
		return 0, 0, false
	}
	if first, last, both := strings.Cut(text, "-"); both {
		if from, ok = parsePercent(first); !ok {
			return 0, 0, false
		}
		text = last
	}
	to, ok = parsePercent(text)
	return from, to, ok && from < to && to <= gridUnits
}

// parsePercent reads up to three digits, and three more behind a point, as thousandths of a percent.
func parsePercent(text string) (units int, ok bool) {
	whole, fraction, pointed := strings.Cut(text, ".")
	if whole == "" || len(whole) > 3 || len(fraction) > 3 || pointed && fraction == "" {
		return 0, false
	}
	for _, digit := range whole + (fraction + "000")[:3] {
		if digit < '0' || digit > '9' {
			return 0, false
		}
		units = units*10 + int(digit-'0')
	}
	return units, true
}
