package cloudbees

import (
	"math"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/manifest"
)

// typeChecker is the pass after parsing. It needs the whole flag: the older format states no type, and what a value or an incomplete
// list of shares means depends on the type. It normalizes the values in place.
type typeChecker struct {
	file *document // gets the findings
	flag *experiment
}

// check decides the type of the flag and judges its values by it.
func (c typeChecker) check() {
	if c.flag.kind == "" { // the newer form states it
		c.flag.kind = c.typeOf()
	}
	c.flag.values(func(v *value) {
		switch v.kind {
		case oneValue:
			c.fits(&v.one, v.at)
		case shareValue:
			for i := range v.shares {
				c.fits(&v.shares[i].option, v.shares[i].at)
			}
			if !v.faulty {
				c.sum(v)
			}
		case levelValue:
			if c.flag.kind != evaluator.TypeBoolean {
				c.file.refuse(v.at, "schedule-type", "only a boolean flag takes a schedule")
				return
			}
			c.fits(&v.option, v.at)
		}
	})
}

// typeOf follows the available values; a flag that lists none, but says so, follows the values it uses, and without
// any serves the value in code.
func (c typeChecker) typeOf() evaluator.Type {
	list := c.flag.available
	if c.flag.listedNone {
		c.flag.values(func(v *value) { list = append(list, v.options()...) })
	}
	switch {
	case len(list) == 0 && c.flag.listedNone:
		return evaluator.TypeString
	case len(list) == 0:
		return evaluator.TypeBoolean
	}
	kinds := map[scalarKind]bool{}
	for _, s := range list {
		kinds[s.kind] = true
	}
	switch {
	case len(kinds) == 1 && kinds[boolScalar]:
		return evaluator.TypeBoolean
	case len(kinds) == 1 && kinds[numberScalar]:
		return evaluator.TypeNumber
	}
	if len(kinds) > 1 {
		c.file.report(c.flag.flagAt, manifest.SeverityInfo, "mixed-types", "the available values have several types: all are read as text")
	}
	return evaluator.TypeString
}

// fits judges one value by the type and the list of the flag. The service itself puts the values of boolean flags in quotes.
func (c typeChecker) fits(s *scalar, at place) {
	if plain := plainScalar(s.text); c.flag.kind == evaluator.TypeBoolean && s.kind == textScalar && plain.kind == boolScalar {
		*s = plain
	}
	switch {
	case s.kind == codeScalar:
		return
	case c.flag.kind == evaluator.TypeBoolean && s.kind != boolScalar,
		c.flag.kind == evaluator.TypeNumber && (s.kind != numberScalar || math.IsInf(s.number, 0) || math.IsNaN(s.number)):
		c.file.refuse(at, "value-type", "%q is not a %s, as the other values of the flag are (correct it, or list it in availableValues)", s.text, c.flag.kind)
		return
	case c.flag.kind == evaluator.TypeString && s.kind != textScalar:
		s.kind = textScalar
	}
	if len(c.flag.available) == 0 {
		return
	}
	for _, listed := range c.flag.available {
		if listed.text == s.text || c.flag.kind == evaluator.TypeBoolean && same(listed, *s) {
			return
		}
	}
	c.file.warn(at, "value-unlisted", "%q is not among the available values (add it there)", s.text)
}

// tolerance is how far shares may miss the whole and still mean it: 33.33 three times.
const tolerance = 100

// sum settles what the shares leave over. A small difference is taken for rounding and goes to the last share, a larger one is the rest.
// Shares of more than everybody are refused.
func (c typeChecker) sum(v *value) {
	sum := 0
	for _, s := range v.shares {
		sum += s.percentage
	}
	if c.flag.kind == evaluator.TypeBoolean && len(v.shares) == 1 {
		v.rest = whole - sum
		return
	}
	last := &v.shares[len(v.shares)-1]
	switch {
	case sum == whole:
	case sum > whole+tolerance:
		c.file.refuse(v.at, "split-sum", "the shares add up to %s %%, more than 100 %%", percent(sum))
	case sum < whole-tolerance:
		v.rest = whole - sum
		to := "the value in code"
		if c.flag.kind == evaluator.TypeBoolean {
			to = "false"
		}
		c.file.warn(v.at, "split-sum", "the shares add up to %s %%; the rest gets %s", percent(sum), to)
	case last.percentage+whole-sum < 0:
		c.file.refuse(v.at, "split-sum", "the shares add up to %s %%, more than 100 %%", percent(sum))
	default:
		c.file.report(v.at, manifest.SeverityInfo, "split-rounded", "the shares add up to %s %%; the last one takes the difference", percent(sum))
		last.percentage += whole - sum
	}
}
