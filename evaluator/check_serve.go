package evaluator

import (
	"cmp"
	"slices"
	"strconv"
)

// checkServe validates the serve of a rule or of the default.
func (c *checker) checkServe(at fieldPath, s *Serve) {
	switch {
	case s.Variant == "" && s.Split == nil:
		c.add(at, "serve.missing", "name a variant or give a split")
	case s.Variant != "" && s.Split != nil:
		c.add(at, "serve.both", "give either a variant or a split, not both")
	case s.Variant != "":
		c.checkVariantKey(at.at("variant"), s.Variant)
	}
	if s.Split != nil {
		c.checkSplit(at.at("split"), s.Split)
	}
}

func (c *checker) checkSplit(at fieldPath, s *Split) {
	if s.By != "" {
		c.checkAttribute(at.at("by"), s.By)
	}
	if s.Missing != "" {
		c.checkVariantKey(at.at("missing"), s.Missing)
	}
	c.checkHash(at.at("hash"), s.Hash)
	c.checkText(at.at("salt"), s.Salt, "")
	if c.checkWeights(at.at("weights"), s.Weights) {
		c.checkRanges(at.at("ranges"), s)
	}
}

func (c *checker) checkHash(at fieldPath, name string) {
	if !ValidHash(name) {
		c.add(at, "split.hash", "hash %q is unknown; use %s or %s, or the profile of another system as hoist import writes it, such as %s",
			name, HashMurmur3, HashRoxMD5, HashLaunchDarkly)
	}
}

// checkWeights validates the weights and reports whether they are valid. Ranges are validated only if they are.
func (c *checker) checkWeights(at fieldPath, weights []Weight) bool {
	before := len(c.problems)
	seen := make(map[string]bool, len(weights))
	sum := 0
	for i, w := range weights {
		one := at.nth(i)
		if w.Variant != "" {
			c.checkVariantKey(one.at("variant"), w.Variant)
		} else if !c.inRule || len(weights) == 1 {
			c.add(one.at("variant"), "weights.variant",
				"a variant is required; only a rule with several weights may omit one, and those users continue with the next rule")
		}
		if seen[w.Variant] {
			c.add(one.at("variant"), "weights.duplicate", "variant %q has two weights; add them", w.Variant)
		}
		seen[w.Variant] = true
		if w.Weight < 0 || w.Weight > gridUnits {
			c.add(one.at("weight"), "weights.range", "a weight is 0 to %d (thousandths of a percent)", gridUnits)
			continue
		}
		sum += w.Weight
	}
	if len(c.problems) == before && sum != gridUnits {
		c.wrongSum(at, sum)
	}
	return len(c.problems) == before
}

// wrongSum reports weights that do not add up to 100 %. The stored wording formats the first two arguments.
func (c *checker) wrongSum(at fieldPath, sum int) {
	percent := func(weight int) string { return strconv.FormatFloat(float64(weight)/1000, 'f', -1, 64) }
	if sum > gridUnits {
		c.add(at, "weights.sum", "the weights add up to %[3]s %%, not 100 %%; subtract %[4]s %% (weight %[5]d) from one of them",
			sum, gridUnits, percent(sum), percent(sum-gridUnits), sum-gridUnits)
	} else if sum > 0 {
		c.add(at, "weights.sum", "the weights add up to %[3]s %%, not 100 %%; add %[4]s %% (weight %[5]d) to one of them",
			sum, gridUnits, percent(sum), percent(gridUnits-sum), gridUnits-sum)
	} else {
		c.add(at, "weights.sum", "the weights add up to %[1]d %%, not 100 %%; assign a percentage to each variant", sum, gridUnits)
	}
}

// checkRanges validates explicit ranges. They must cover the hash space exactly, and each variant's total must match its weight within one
// unit.
func (c *checker) checkRanges(at fieldPath, s *Split) {
	if len(s.Ranges) == 0 {
		return
	}
	want := make(map[string]uint64, len(s.Weights))
	for _, w := range s.Weights {
		want[w.Variant] = uint64(w.Weight) * gridUnit
	}
	owned := make(map[string]uint64, len(s.Weights))
	for i, r := range s.Ranges {
		one := at.nth(i)
		if _, listed := want[r.Variant]; !listed {
			c.add(one.at("variant"), "ranges.variant", "variant %q has a range but no weight", r.Variant)
			return
		}
		if r.From >= r.To || r.To > hashSpace {
			c.add(one, "ranges.order", "a range is [from, to) within [0, %d)", uint64(hashSpace))
			return
		}
		owned[r.Variant] += gridPosition(r.To) - gridPosition(r.From)
	}
	// Ranges are stored in allocation order. Sort them by position to find gaps and overlaps.
	sorted := slices.SortedFunc(slices.Values(s.Ranges), func(a, b Range) int { return cmp.Compare(a.From, b.From) })
	end := uint64(0)
	for _, r := range sorted {
		if r.From != end {
			c.add(at, "ranges.cover", "the ranges must cover [0, %d) without gap or overlap; look at %d",
				uint64(hashSpace), min(r.From, end))
			return
		}
		end = r.To
	}
	if end != hashSpace {
		c.add(at, "ranges.cover", "the ranges end at %d instead of %d", end, uint64(hashSpace))
		return
	}
	for _, w := range s.Weights {
		// Imported ranges may end inside a unit, so a size may differ from its weight by up to one unit.
		if size := owned[w.Variant]; size > want[w.Variant]+gridUnit || size+gridUnit < want[w.Variant] {
			c.add(at, "ranges.size", "the ranges of %q hold %d units, its weight is %d", w.Variant, size/gridUnit, w.Weight)
		}
	}
}
