package cloudbees

import (
	"math"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/manifest"
)

// typeChecker runs after parsing and normalizes values in place. It needs the whole flag: the older format declares no type, and the
// meaning of a value or an incomplete split depends on the type.
type typeChecker struct {
	file *document // receives the findings
	flag *experiment
}

// check infers the flag's type and validates its values against it.
func (c typeChecker) check() {
	if c.flag.kind == "" { // the Unify format declares it
		c.flag.kind = c.typeOf()
	}
	c.flag.visitValues(func(v *value) {
		switch v.kind {
		case oneValue:
			c.checkValue(&v.single, v.at)
		case splitValue:
			for i := range v.splitEntries {
				c.checkValue(&v.splitEntries[i].option, v.splitEntries[i].at)
			}
			if !v.hasErrors {
				c.normalizeSum(v)
			}
		case levelValue:
			if c.flag.kind != evaluator.TypeBoolean {
				c.file.reject(v.at, "schedule-type", "only a boolean flag takes a schedule")
				return
			}
			c.checkValue(&v.option, v.at)
		}
	})
}

// typeOf infers the type from the available values, or from the values in use if the list is explicitly empty. With an empty list and no
// values, the flag is a string flag that serves the default in code.
func (c typeChecker) typeOf() evaluator.Type {
	list := c.flag.availableValues
	if c.flag.listedNone {
		c.flag.visitValues(func(v *value) { list = append(list, v.options()...) })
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
		c.file.report(c.flag.flagAt, manifest.SeverityInfo,
			"mixed-types", "the available values have several types: all are read as strings")
	}
	return evaluator.TypeString
}

// checkValue validates one value against the flag's type and available values. It accepts quoted booleans, which CloudBees itself writes.
func (c typeChecker) checkValue(s *scalar, at position) {
	if plain := plainScalar(s.text); c.flag.kind == evaluator.TypeBoolean && s.kind == textScalar && plain.kind == boolScalar {
		*s = plain
	}
	switch {
	case s.kind == codeScalar:
		return
	case c.flag.kind == evaluator.TypeBoolean && s.kind != boolScalar,
		c.flag.kind == evaluator.TypeNumber && (s.kind != numberScalar || math.IsInf(s.number, 0) || math.IsNaN(s.number)):
		c.file.reject(at, "value-type", "%q is not a %s, as the other values of the flag are (correct it, or list it in availableValues)",
			s.text, c.flag.kind)
		return
	case c.flag.kind == evaluator.TypeString && s.kind != textScalar:
		s.kind = textScalar
	}
	if len(c.flag.availableValues) == 0 {
		return
	}
	for _, listed := range c.flag.availableValues {
		if listed.text == s.text || c.flag.kind == evaluator.TypeBoolean && sameScalar(listed, *s) {
			return
		}
	}
	c.file.warn(at, "value-unlisted", "%q is not among the available values (add it there)", s.text)
}

// percentageTolerance is the allowed rounding error of a split, as in three times 33.33, in thousandths of a percent.
const percentageTolerance = 100

// normalizeSum handles percentages that do not add up to 100. A difference within the tolerance is added to the last entry, and a larger
// shortfall becomes the remainder. A larger excess is an error.
func (c typeChecker) normalizeSum(v *value) {
	sum := 0
	for _, s := range v.splitEntries {
		sum += s.percentage
	}
	if c.flag.kind == evaluator.TypeBoolean && len(v.splitEntries) == 1 {
		v.remainder = hundredPercent - sum
		return
	}
	last := &v.splitEntries[len(v.splitEntries)-1]
	switch {
	case sum == hundredPercent:
	case sum > hundredPercent+percentageTolerance:
		c.file.reject(v.at, "split-sum", "the percentages add up to %s %%, more than 100 %%", formatPercent(sum))
	case sum < hundredPercent-percentageTolerance:
		v.remainder = hundredPercent - sum
		to := "the value in code"
		if c.flag.kind == evaluator.TypeBoolean {
			to = "false"
		}
		c.file.warn(v.at, "split-sum", "the percentages add up to %s %%; the rest gets %s", formatPercent(sum), to)
	case last.percentage+hundredPercent-sum < 0:
		c.file.reject(v.at, "split-sum", "the percentages add up to %s %%, more than 100 %%", formatPercent(sum))
	default:
		c.file.report(v.at, manifest.SeverityInfo, "split-rounded", "the percentages add up to %s %%; the last one takes the difference",
			formatPercent(sum))
		last.percentage += hundredPercent - sum
	}
}
