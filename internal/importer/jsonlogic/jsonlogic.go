// Package jsonlogic translates JSONLogic, which flagd and GO Feature Flag use, to conditions.
//
// It evaluates an expression symbolically, with an unknown context. The result is a list of cases, each a condition and the expression's
// value under it. As with a flag's rules, the first matching case wins, and the last case always matches.
package jsonlogic

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
)

type (
	value     = importer.Value
	condition = importer.Condition
)

// Term is the value of an expression. It is a constant unless one of the other fields is set.
type Term struct {
	Value          value   // the constant
	Attribute      string  // the value of this attribute
	Joined         bool    // with Attribute: its string form between Prefix and Suffix
	Prefix, Suffix string  // see Joined
	Divisor        float64 // with Attribute: the remainder after dividing by this
	Clock          bool    // the current Unix time in seconds
	Split          *Split  // a constant selected by a hash
}

// Split is a hash-based choice that a rule can serve directly.
type Split struct {
	Serve func() evaluator.Serve // used if the split is the final result
	Cases func() []Case          // used if the split is an operand
}

// IsConstant reports whether the term is its Value.
func (t Term) IsConstant() bool { return t.Attribute == "" && !t.Clock && t.Split == nil }

// IsAttribute reports whether the term is an unmodified attribute.
func (t Term) IsAttribute() bool { return t.Attribute != "" && !t.Joined && t.Divisor == 0 }

// Case is the value of an expression when a condition matches.
type Case struct {
	When importer.Condition // applies only if no earlier case matches
	Term
}

// Always returns an expression with a single case.
func Always(t Term) []Case { return []Case{{importer.Bool(true), t}} }

// Constant returns an expression with a constant value.
func Constant(v value) []Case { return Always(Term{Value: v}) }

// If returns an expression that selects then or otherwise, depending on the condition.
func If(when condition, then, otherwise []Case) (all []Case) {
	for _, c := range then {
		c.When = importer.And(when, c.When)
		if !importer.IsFalse(c.When) {
			all = append(all, c)
		}
	}
	if importer.IsTrue(when) {
		return all
	}
	return append(all, otherwise...)
}

// Boolean converts a condition to an expression.
func Boolean(c condition) []Case {
	return If(c, Constant(evaluator.Bool(true)), Constant(evaluator.Bool(false)))
}

// Translator translates the expressions of one flag. An unsupported expression excludes the flag.
type Translator struct {
	*importer.Item
	Builder   *importer.Builder                    // provides the import time
	Variables map[string]Term                      // variables that the system adds to every context
	Operators map[string]func(args []value) []Case // the system's custom operators
	Shared    map[string]value                     // the expressions that $ref names
	InWeights bool                                 // translating a weight, in which the clock may be frozen

	steps  int
	depth  int
	inList bool // variables are read from the element of a list
}

// These limits stop exponential growth of cases and reference cycles.
const maxSteps, maxDepth = 50_000, 64

// chargeBudget charges work to the budget and reports whether translation may continue.
func (t *Translator) chargeBudget(steps int) bool {
	t.steps += steps
	if t.steps > maxSteps || t.depth > maxDepth {
		t.Exclude("its targeting is too large, or refers to itself; simplify it")
	}
	return t.Status != importer.LeftOut
}

// Unsupported excludes the flag.
func (t *Translator) Unsupported(what string) []Case {
	t.Exclude("hoist cannot express %s; compute that in the application and send it as an attribute", what)
	return Constant(value{})
}

// splitOperation splits an expression into operator and arguments. The name is empty for a literal.
func splitOperation(expr value) (name string, args []value) {
	if len(expr.Fields()) != 1 {
		return "", nil
	}
	m := expr.Fields()[0]
	if m.Value.Kind() == evaluator.KindList {
		return m.Name, m.Value.Elems()
	}
	return m.Name, []value{m.Value}
}

// Cases translates a JsonLogic expression into its possible results and their conditions.
func (t *Translator) Cases(expr value) []Case {
	t.depth++
	defer func() { t.depth-- }()
	if !t.chargeBudget(1) {
		return Constant(value{})
	}
	return t.chargeClauses(t.translateCases(expr))
}

// chargeClauses charges every clause of the result to the budget: a short expression can expand to very many.
func (t *Translator) chargeClauses(cases []Case) []Case {
	for _, c := range cases {
		for range evaluator.AllClauses([]condition{c.When}) {
			if !t.chargeBudget(1) {
				return Constant(value{})
			}
		}
	}
	return cases
}

func (t *Translator) translateCases(expr value) []Case {
	name, args := splitOperation(expr)
	if own := t.Operators[name]; own != nil {
		return own(args)
	}
	switch name {
	case "":
		if len(expr.Fields()) > 1 || slices.ContainsFunc(expr.Elems(), func(v value) bool { return len(v.Fields()) > 0 }) {
			return t.Unsupported("a list or an object of expressions")
		}
		return Constant(expr)
	case "$ref":
		return t.Cases(t.resolveSharedEvaluator(args))
	case "var":
		return t.translateVar(arg(args, 0), arg(args, 1))
	case "if", "?:":
		return t.translateIf(args)
	case "and", "or":
		return t.firstDecisive(name == "or", args)
	case "!", "!!":
		return Boolean(importer.NotIf(name == "!", t.Condition(arg(args, 0))))
	case "some", "all", "none":
		return t.translateQuantifier(name, args)
	}
	return t.Apply(args, func(terms []Term) []Case { return t.applyOperator(name, terms) })
}

func (t *Translator) resolveSharedEvaluator(args []value) value {
	expr, ok := t.Shared[arg(args, 0).AsString()]
	if !ok {
		t.Exclude("$ref names %s, which is not among $evaluators; add it there", importer.Text(arg(args, 0)))
	}
	if !t.chargeBudget(1) {
		return value{}
	}
	return expr
}

func arg(args []value, i int) value {
	if i < len(args) {
		return args[i]
	}
	return value{}
}

// translateIf translates "if", whose arguments are pairs of condition and result, with an optional else at the end.
func (t *Translator) translateIf(args []value) []Case {
	if len(args) < 2 {
		return t.Cases(arg(args, 0))
	}
	return If(t.Condition(args[0]), t.Cases(args[1]), t.translateIf(args[2:]))
}

// firstDecisive translates "or" (truth is true) and "and". As in JavaScript, they return the deciding operand, not a boolean.
func (t *Translator) firstDecisive(truth bool, args []value) []Case {
	first := t.Cases(arg(args, 0))
	if len(args) < 2 {
		return first
	}
	decides, rest := importer.NotIf(!truth, t.Where(first, t.truthyCondition)), t.firstDecisive(truth, args[1:])
	all := t.chargeClauses(If(decides, first, rest))
	if slices.ContainsFunc(all, func(c Case) bool { return c.Value.Kind() != evaluator.KindBool }) {
		return all
	}
	// For boolean operands, one condition is more readable than a case per operand.
	if truth {
		return Boolean(importer.Or(decides, t.Where(rest, t.truthyCondition)))
	}
	return Boolean(importer.And(importer.Not(decides), t.Where(rest, t.truthyCondition)))
}

func (t *Translator) translateVar(path, fallback value) []Case {
	name := importer.Text(path)
	own, known := t.Variables[name]
	switch {
	case !importer.IsScalar(path) || name == "" && !t.inList:
		return t.Unsupported("a var whose name is computed or empty")
	case name == "":
		own = Term{Attribute: evaluator.Item}
	case t.inList:
		own = Term{Attribute: t.Path(evaluator.Item + "." + name)}
	case !known:
		own = Term{Attribute: t.Path(name)}
	}
	if fallback.Kind() == evaluator.KindNull || own.Attribute == "" {
		return Always(own)
	}
	return If(importer.Exists(own.Attribute), Always(own), t.Cases(fallback))
}

func (t *Translator) translateQuantifier(name string, args []value) []Case {
	outside := t.inList
	t.inList = true
	holds := t.Condition(arg(args, 1))
	t.inList = outside
	return t.Apply([]value{arg(args, 0)}, func(terms []Term) []Case {
		switch list := terms[0].Attribute; {
		case !terms[0].IsAttribute():
			return t.Unsupported(name + " of anything but a var")
		case name == "all": // false for an empty list
			return Boolean(importer.And(importer.Some(list, holds), importer.Not(importer.Some(list, importer.Not(holds)))))
		default:
			return Boolean(importer.NotIf(name == "none", importer.Some(list, holds)))
		}
	})
}

// Apply calls do for every combination of the operands' cases. It never passes a Split.
func (t *Translator) Apply(operands []value, do func([]Term) []Case) []Case {
	cases := make([][]Case, len(operands))
	for i, operand := range operands {
		cases[i] = t.Cases(operand)
	}
	var combine func(chosen []Term) []Case
	combine = func(chosen []Term) []Case {
		if len(chosen) == len(cases) {
			return do(chosen)
		}
		return t.mapCases(cases[len(chosen)], func(term Term) []Case { return combine(append(slices.Clip(chosen), term)) })
	}
	return combine(nil)
}

// mapCases replaces the term of every case by an expression.
func (t *Translator) mapCases(cases []Case, do func(Term) []Case) (all []Case) {
	for _, c := range slices.Backward(cases) {
		switch {
		case !t.chargeBudget(1):
			return Constant(value{})
		case c.Split != nil:
			all = If(c.When, t.mapCases(c.Split.Cases(), do), all)
		default:
			all = If(c.When, do(c.Term), all)
		}
	}
	return all
}

// Condition matches if the expression is truthy.
func (t *Translator) Condition(expr value) condition {
	var parts []condition
	switch name, args := splitOperation(expr); name {
	case "$ref":
		t.depth++
		defer func() { t.depth-- }()
		return t.Condition(t.resolveSharedEvaluator(args))
	case "and", "or":
		for _, one := range args {
			parts = append(parts, t.Condition(one))
		}
		if name == "and" && len(args) > 0 {
			return importer.And(parts...)
		}
	case "missing":
		for _, path := range args {
			parts = append(parts, t.Where(t.translateVar(path, value{}), func(term Term) condition {
				return importer.And(importer.Bool(term.Attribute != ""), importer.Not(importer.Exists(term.Attribute)))
			}))
		}
	default:
		return t.Where(t.Cases(expr), t.truthyCondition)
	}
	return importer.Or(parts...)
}

// Where matches if the term of the first matching case passes test.
func (t *Translator) Where(cases []Case, test func(Term) condition) condition {
	rest := importer.Bool(false)
	for _, c := range slices.Backward(cases) {
		var holds condition
		if c.Split != nil {
			holds = t.Where(c.Split.Cases(), test)
		} else {
			holds = test(c.Term)
		}
		if !importer.IsTrue(holds) {
			rest = importer.And(importer.Not(c.When), rest)
		}
		rest = importer.Or(importer.And(c.When, holds), rest)
	}
	return rest
}

// truthyCondition differs from JavaScript in one point: in JSONLogic the empty list is false.
func (t *Translator) truthyCondition(term Term) condition {
	of := func(name string) condition {
		empty := condition{Attribute: name, Operator: evaluator.OpIn, Values: []value{evaluator.Number(0)}, As: evaluator.AsSize}
		return importer.And(importer.Truthy(name), importer.Not(empty))
	}
	if term.Value.Kind() == evaluator.KindBool {
		return importer.Bool(term.Value.AsBool())
	}
	return t.Test(term, of)
}

// Test returns a condition on an attribute, or evaluates it immediately for a constant.
func (t *Translator) Test(term Term, about func(attribute string) condition) condition {
	if term.IsAttribute() {
		return about(term.Attribute)
	}
	if !term.IsConstant() {
		t.Unsupported("this comparison of a computed string or number")
	}
	return importer.Bool(importer.HoldsFor(t.Accepts(about(evaluator.Item)), term.Value))
}
