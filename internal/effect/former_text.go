package effect

import (
	"slices"
	"strings"
)

// formerOutcome words what an audience got before it got one result. ok is false if only a comparison of percentages can state that.
func (d *difference) formerOutcome(s statement) (o outcome, ok bool) {
	from, is := s.from, s.to[0].keyless
	switch {
	case from == nil || s.audience.listsKeys() && !from.isConstant():
		return outcome{notes: ifTrue(!d.created, d.varyingFormerText(s))}, true
	case from.isConstant():
		return outcome{predicate: choose(from.keyless == is, ", as before", " instead of "+d.resultText(from.keyless))}, true
	case !from.servesAll() || from.sizeOf(is)%hashSpace == 0:
		return outcome{}, false
	case s.audience.percentageText() != "": // a second percentage would read as the former size of the audience
		return outcome{predicate: " instead of being split between " + joinFirst(d.resultTexts([]serve{*from}), "and")}, true
	case s.audience.buckets != nil: // the cause has percentages of another base
		return outcome{notes: " Before, they got " + d.formerSplitText(*from) + "."}, true
	}
	var parts []string
	for _, x := range shares(*from) {
		if x.result != is {
			parts = append(parts, percentText(x.size)+ifTrue(len(parts) == 0, " of them")+" got "+d.resultText(x.result))
		}
	}
	return outcome{notes: " Before, " + joinFirst(parts, "and") + "."}, true
}

// formerSplitText returns words such as "the default split (25 % `on`, 75 % `off`)".
func (d *difference) formerSplitText(split serve) string {
	last := d.before[len(d.before)-1]
	return choose(last.id == "" && last.serve.equal(split), "the default split", "a split") + " (" + d.weightsText(split) + ")"
}

// weightsText returns words such as "25 % `on`, 75 % `off`".
func (d *difference) weightsText(split serve) string {
	var parts []string
	for _, x := range shares(split) {
		parts = append(parts, percentText(x.size)+" "+d.resultText(x.result))
	}
	return choose(len(parts) > maxNamed, joinFirst(parts, "and"), strings.Join(parts, ", "))
}

// varyingFormerText returns the sentence about an audience without one known former result, after a space. It relies only on the results
// that the flag served to any user.
func (d *difference) varyingFormerText(s statement) string {
	is, isSingle := s.to[0].keyless, s.audience.isSingleUser()
	served := servedResults(d.before)
	at := slices.Index(served, is)
	if at < 0 {
		return " No user got " + d.resultText(is) + " before."
	}
	text := choose(isSingle, " This user", " Some of them") + " may have had " + d.resultText(is) + " already"
	if len(served) == 2 {
		text += choose(isSingle, ", and otherwise had ", "; the others had ") + d.resultText(served[1-at])
	}
	return text + "."
}

// servedResults returns the distinct results that the decisions can give to a user.
func servedResults(decisions []decision) (results []result) {
	add := func(r result) {
		if !r.next && !slices.Contains(results, r) {
			results = append(results, r)
		}
	}
	for _, one := range decisions {
		if one.never {
			continue
		}
		add(one.serve.keyless)
		for _, r := range one.serve.ranges {
			add(r.result)
		}
	}
	return results
}
