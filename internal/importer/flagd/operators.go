package flagd

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
	"github.com/hoistflags/hoist/internal/importer/jsonlogic"
)

type cases = []jsonlogic.Case

// invalidOperandResult returns the result of flagd's custom comparisons for invalid operands.
func (t *translator) invalidOperandResult() cases {
	if t.hash == evaluator.HashFlagdV1 {
		return jsonlogic.Constant(evaluator.Bool(false))
	}
	return nullResult()
}

func nullResult() cases { return jsonlogic.Constant(importer.Value{}) }

// customOperators are flagd's extensions of JSONLogic.
func (t *translator) customOperators() map[string]func([]importer.Value) cases {
	takes := func(n int, do func([]jsonlogic.Term) cases) func([]importer.Value) cases {
		return func(args []importer.Value) cases {
			if len(args) != n {
				return t.invalidOperandResult()
			}
			return t.Apply(args, do)
		}
	}
	return map[string]func([]importer.Value) cases{
		"starts_with": takes(2, func(x []jsonlogic.Term) cases { return t.translateAffix(evaluator.OpStartsWith, x[0], x[1]) }),
		"ends_with":   takes(2, func(x []jsonlogic.Term) cases { return t.translateAffix(evaluator.OpEndsWith, x[0], x[1]) }),
		"sem_ver":     takes(3, t.translateSemver),
		"fractional":  t.translateFractional,
		"fractionalEvaluation": func([]importer.Value) cases {
			t.Exclude("flagd has removed fractionalEvaluation; write fractional there, then import again")
			return nullResult()
		},
	}
}

// translateComparison yields true if the test matches, false if the operand is valid but does not match, and unreadable otherwise.
func (t *translator) translateComparison(operand jsonlogic.Term, holds, readable func(attribute string) importer.Condition) cases {
	return jsonlogic.If(t.Test(operand, holds), jsonlogic.Constant(evaluator.Bool(true)),
		jsonlogic.If(t.Test(operand, readable), jsonlogic.Constant(evaluator.Bool(false)), t.invalidOperandResult()))
}

func isText(attribute string) importer.Condition { return importer.HasType(attribute, "string") }

func isVersion(attribute string) importer.Condition {
	return importer.IsVersion(attribute, evaluator.AsTaggedVersion)
}

func (t *translator) translateAffix(operator string, text, part jsonlogic.Term) cases {
	if !part.IsConstant() {
		return t.Unsupported("a prefix or suffix that is an attribute")
	}
	if part.Value.Kind() != evaluator.KindString {
		return t.invalidOperandResult()
	}
	return t.translateComparison(text, func(attribute string) importer.Condition {
		return importer.AnyOf(importer.Condition{Attribute: attribute, Operator: operator, Scalar: true}, part.Value)
	}, isText)
}

var versionOperators = map[string]string{"=": evaluator.OpSemverEqual, "!=": evaluator.OpSemverEqual,
	"<": evaluator.OpSemverLess, "<=": evaluator.OpSemverLTE, ">": evaluator.OpSemverMore, ">=": evaluator.OpSemverGTE}

// sharedNumbers is the number of leading version components that must be equal for ^ and ~.
var sharedNumbers = map[string]int{"^": 1, "~": 2}

// translateSemver translates sem_ver. In flagd ^ means the same major version and ~ the same major and minor, so unlike in npm both also
// match versions below the bound.
func (t *translator) translateSemver(terms []jsonlogic.Term) cases {
	version, name, bound := terms[0], terms[1].Value.AsString(), terms[2]
	if !bound.IsConstant() {
		version, name, bound = bound, jsonlogic.Mirrored(name), version
	}
	if !bound.IsConstant() || !terms[1].IsConstant() {
		return t.Unsupported("a comparison of two attributes")
	}
	if versionOperators[name] == "" && sharedNumbers[name] == 0 || !importer.HoldsFor(isVersion(evaluator.Item), bound.Value) {
		return t.invalidOperandResult()
	}
	return t.translateComparison(version, func(attribute string) importer.Condition {
		if n := sharedNumbers[name]; n > 0 {
			return importer.And(importer.Version(attribute, evaluator.OpSemverGTE,
				evaluator.AsTaggedVersion, lowestVersion(bound.Value, n, 0)),
				importer.Version(attribute, evaluator.OpSemverLess, evaluator.AsTaggedVersion, lowestVersion(bound.Value, n, 1)))
		}
		c := importer.Version(attribute, versionOperators[name], evaluator.AsTaggedVersion, bound.Value)
		c.Negate = name == "!="
		return c
	}, isVersion)
}

// lowestVersion returns the lowest version with the first n components of v, after adding step to the last of them.
func lowestVersion(v importer.Value, n int, step uint64) importer.Value {
	numbers := []string{"0", "0", "0"}
	copy(numbers[:n], strings.Split(strings.TrimLeft(importer.Text(v), "vV"), "."))
	last, _ := strconv.ParseUint(numbers[n-1], 10, 64) // v is a version
	numbers[n-1] = strconv.FormatUint(last+step, 10)
	return evaluator.String(strings.Join(numbers, ".") + "-0")
}

// bucket is one entry of fractional.
type bucket struct {
	result cases
	end    uint64 // exclusive, in importer.Space
}

// translateFractional translates an optional expression to hash, followed by pairs of result and weight. Each may be an expression.
func (t *translator) translateFractional(args []importer.Value) cases {
	var hashed, weights []importer.Value
	if len(args) > 0 && args[0].Kind() != evaluator.KindList {
		hashed, args = args[:1], args[1:]
	}
	var results []cases
	for _, entry := range args {
		pair := append(slices.Clip(entry.Elems()), evaluator.Number(1))
		if len(pair) < 2 {
			return nullResult()
		}
		results, weights = append(results, t.Cases(pair[0])), append(weights, pair[1])
	}
	defer func(outside bool) { t.InWeights = outside }(t.InWeights)
	t.InWeights = true
	return t.Apply(append(weights, hashed...), func(terms []jsonlogic.Term) cases {
		buckets := t.parseBuckets(results, terms[:len(results)])
		switch {
		case buckets == nil:
			return nullResult()
		case hashed != nil:
			return t.translateHashedFractional(terms[len(results)], buckets)
		}
		return t.byTargetingKey(buckets)
	})
}

// byTargetingKey is fractional without an expression to hash.
func (t *translator) byTargetingKey(buckets []bucket) cases {
	draw := importer.Bucketing{By: importer.TargetingKey, Hash: t.hash, Salt: t.source.Key}
	if t.hash != evaluator.HashFlagdV3 {
		draw.Salt += evaluator.KeyPlaceholder
	}
	return t.translateSplit(draw, buckets, nullResult())
}

// parseBuckets returns nil for weights that flagd rejects.
func (t *translator) parseBuckets(results []cases, weights []jsonlogic.Term) (buckets []bucket) {
	var sums []int
	total := 0.0
	for _, term := range weights {
		if !term.IsConstant() {
			t.Unsupported("a weight that depends on an attribute or on the time")
		}
		weight := term.Value.AsNumber()
		if weight != math.Trunc(weight) && t.hash == evaluator.HashFlagdV1 {
			t.Exclude("flagd's engines disagree about the weight %v; write whole numbers", weight)
		}
		if total += max(weight, 0); term.Value.Kind() != evaluator.KindNumber || weight != math.Trunc(weight) || total > math.MaxInt32 {
			return nil
		}
		sums = append(sums, int(total))
	}
	for i, sum := range sums {
		if sum > 0 {
			buckets = append(buckets, bucket{results[i], importer.Fraction(sum, int(total))})
		}
	}
	return buckets
}

// translateHashedFractional is fractional with an expression to hash.
func (t *translator) translateHashedFractional(term jsonlogic.Term, buckets []bucket) cases {
	draw := importer.Bucketing{By: term.Attribute, Hash: t.hash, Salt: term.Prefix + evaluator.KeyPlaceholder + term.Suffix}
	position := uint64(evaluator.HashPosition(draw.Hash, draw.Salt, term.Value.AsString()))
	// The result for a constant, or for the empty string if the term is an attribute.
	fixed := buckets[slices.IndexFunc(buckets, func(b bucket) bool { return position < b.end })].result
	// Before v3, flagd treats null like an omitted expression.
	forNull := nullResult()
	if t.hash != evaluator.HashFlagdV3 && term.Attribute != importer.TargetingKey && !term.Joined {
		forNull = t.byTargetingKey(buckets)
	}
	switch {
	case term.Value.Kind() == evaluator.KindString:
		return fixed
	case term.IsConstant() && term.Value.Kind() == evaluator.KindNull:
		return forNull
	case term.Joined && !strings.Contains(term.Suffix, evaluator.KeyPlaceholder):
		return t.translateSplit(draw, buckets, fixed)
	case !term.IsAttribute():
		return t.Unsupported("fractional of anything but a string")
	case term.Attribute == importer.TargetingKey:
	case t.hash == evaluator.HashFlagdV3:
		t.Differs("%s is hashed only if it is a string; other values get the default variant", term.Attribute)
	default:
		t.Differs("without %s hoist buckets by targetingKey, as flagd does; its in-process provider for Node gives the default variant",
			term.Attribute)
		forNull = jsonlogic.If(importer.Not(importer.Exists(term.Attribute)), forNull, nullResult())
	}
	return jsonlogic.If(isText(term.Attribute), t.translateSplit(draw, buckets, fixed), forNull)
}

// translateSplit returns a split if all results are constants, and otherwise one percentage condition per result.
func (t *translator) translateSplit(draw importer.Bucketing, buckets []bucket, missing cases) cases {
	shares := func() cases {
		all := missing
		for _, b := range slices.Backward(buckets) {
			if !importer.OnGrid(b.end) {
				t.Differs("the percentages of a nested fractional are rounded to 0.001 %%")
			}
			all = jsonlogic.If(draw.Share(0, b.end), b.result, all)
		}
		return all
	}
	open := func(b bucket) bool { return len(b.result) > 1 || !b.result[0].IsConstant() }
	if slices.ContainsFunc(buckets, open) {
		return shares()
	}
	serve := func() evaluator.Serve {
		var pieces []importer.Piece
		for _, b := range buckets {
			pieces = append(pieces, importer.Piece{Variant: t.variantKey(b.result[0].Value), End: b.end})
		}
		return draw.Split(t.variantKey(missing[0].Value), pieces...)
	}
	return jsonlogic.Always(jsonlogic.Term{Split: &jsonlogic.Split{Serve: serve, Cases: shares}})
}
