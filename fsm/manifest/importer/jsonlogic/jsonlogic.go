// Package jsonlogic turns JSONLogic, which flagd and GO Feature Flag use, into conditions.
//
// An expression is evaluated with the context left open. What comes out is a list of cases, each a condition and what the expression
// gives then. The first case that holds counts, as with the rules of a flag, and the last one always holds.
package jsonlogic

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/manifest/importer"
)

type (
	value     = importer.Value
	condition = importer.Condition
)

// Term is what an expression gives: a constant, unless one of the other fields is set.
type Term struct {
	Value          value   // the constant
	Attribute      string  // the value of this attribute
	Joined         bool    // of an Attribute: its text, between Prefix and Suffix
	Prefix, Suffix string  // see Joined
	Divisor        float64 // of an Attribute: its remainder
	Clock          bool    // whole seconds since 1970
	Split          *Split  // a constant that a hash chooses
}

// Split is a choice that a rule can serve as it is.
type Split struct {
	Serve func() evaluator.Serve // where it is the result
	Cases func() []Case          // where it is computed with
}

// IsConstant reports whether the term is its Value.
func (t Term) IsConstant() bool { return t.Attribute == "" && !t.Clock && t.Split == nil }

// IsAttribute reports whether the term is an attribute as it is.
func (t Term) IsAttribute() bool { return t.Attribute != "" && !t.Joined && t.Divisor == 0 }

// Case is what an expression gives when a condition holds.
type Case struct {
	When importer.Condition // unless an earlier case holds
	Term
}

// Always is an expression with a single case.
func Always(t Term) []Case { return []Case{{importer.Bool(true), t}} }

// Constant is Always of a value.
func Constant(v value) []Case { return Always(Term{Value: v}) }

// If is one expression where a condition holds, and another elsewhere.
func If(when condition, then, otherwise []Case) (all []Case) {
	for _, c := range then {
		if c.When = importer.And(when, c.When); !importer.IsFalse(c.When) {
			all = append(all, c)
		}
	}
	if importer.IsTrue(when) {
		return all
	}
	return append(all, otherwise...)
}

// Boolean is a condition as an expression.
func Boolean(c condition) []Case {
	return If(c, Constant(evaluator.Bool(true)), Constant(evaluator.Bool(false)))
}

// Translator translates the expressions of one flag. What it cannot say leaves the flag out.
type Translator struct {
	*importer.Item
	Builder   *importer.Builder                    // for its time
	Variables map[string]Term                      // that the system adds to every context
	Operators map[string]func(args []value) []Case // of the system's own
	Shared    map[string]value                     // the expressions that $ref names
	InWeights bool                                 // what is translated is a weight, in which the clock may stand still

	steps  int
	depth  int
	inList bool // variables are read from the element of a list
}

// Cases multiply, and references may go round in a circle. These bounds end both.
const maxSteps, maxDepth = 50_000, 64

// spend counts work, and reports whether there may be more.
func (t *Translator) spend(steps int) bool {
	if t.steps += steps; t.steps > maxSteps || t.depth > maxDepth {
		t.Refuse("its targeting is too large, or refers to itself; simplify it")
	}
	return t.Status != importer.LeftOut
}

// Unsupported leaves the flag out.
func (t *Translator) Unsupported(what string) []Case {
	t.Refuse("hoist cannot express %s; compute that in the application and send it as an attribute", what)
	return Constant(value{})
}

// operation takes an expression apart; the name is empty for one that is data.
func operation(expr value) (name string, args []value) {
	if len(expr.Members()) != 1 {
		return "", nil
	}
	m := expr.Members()[0]
	if m.Value.Kind() == evaluator.KindList {
		return m.Name, m.Value.Elems()
	}
	return m.Name, []value{m.Value}
}

// Cases translates an expression.
func (t *Translator) Cases(expr value) []Case {
	t.depth++
	defer func() { t.depth-- }()
	if !t.spend(1) {
		return Constant(value{})
	}
	return t.bounded(t.cases(expr))
}

// bounded charges every clause of the result to the budget: a short expression can expand to very many.
func (t *Translator) bounded(cases []Case) []Case {
	for _, c := range cases {
		for range evaluator.AllClauses([]condition{c.When}) {
			if !t.spend(1) {
				return Constant(value{})
			}
		}
	}
	return cases
}

func (t *Translator) cases(expr value) []Case {
	name, args := operation(expr)
	if own := t.Operators[name]; own != nil {
		return own(args)
	}
	switch name {
	case "":
		if len(expr.Members()) > 1 || slices.ContainsFunc(expr.Elems(), func(v value) bool { return len(v.Members()) > 0 }) {
			return t.Unsupported("a list or an object of expressions")
		}
		return Constant(expr)
	case "$ref":
		return t.Cases(t.shared(args))
	case "var":
		return t.variable(arg(args, 0), arg(args, 1))
	case "if", "?:":
		return t.choice(args)
	case "and", "or":
		return t.firstDecisive(name == "or", args)
	case "!", "!!":
		return Boolean(importer.NotIf(name == "!", t.Condition(arg(args, 0))))
	case "some", "all", "none":
		return t.quantified(name, args)
	}
	return t.Apply(args, func(terms []Term) []Case { return t.compute(name, terms) })
}

func (t *Translator) shared(args []value) value {
	expr, ok := t.Shared[arg(args, 0).AsString()]
	if !ok {
		t.Refuse("$ref names %s, which is not among $evaluators; add it there", importer.Text(arg(args, 0)))
	}
	if !t.spend(1) {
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

// choice translates "if", whose arguments are pairs of condition and result, with an optional else at the end.
func (t *Translator) choice(args []value) []Case {
	if len(args) < 2 {
		return t.Cases(arg(args, 0))
	}
	return If(t.Condition(args[0]), t.Cases(args[1]), t.choice(args[2:]))
}

// firstDecisive translates "or" (truth is true) and "and". As in JavaScript, they return the deciding operand, not a boolean.
func (t *Translator) firstDecisive(truth bool, args []value) []Case {
	first := t.Cases(arg(args, 0))
	if len(args) < 2 {
		return first
	}
	decides, rest := importer.NotIf(!truth, t.Where(first, t.truthy)), t.firstDecisive(truth, args[1:])
	all := t.bounded(If(decides, first, rest))
	if slices.ContainsFunc(all, func(c Case) bool { return c.Value.Kind() != evaluator.KindBool }) {
		return all
	}
	// Of booleans it is one condition, which reads better than a case for each operand.
	if truth {
		return Boolean(importer.Or(decides, t.Where(rest, t.truthy)))
	}
	return Boolean(importer.And(importer.Not(decides), t.Where(rest, t.truthy)))
}

func (t *Translator) variable(path, fallback value) []Case {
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

func (t *Translator) quantified(name string, args []value) []Case {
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

// Apply calls do for every combination of the cases of the operands. It never hands on a Split.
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
		return t.each(cases[len(chosen)], func(term Term) []Case { return combine(append(slices.Clip(chosen), term)) })
	}
	return combine(nil)
}

// each replaces the term of every case by an expression.
func (t *Translator) each(cases []Case, do func(Term) []Case) (all []Case) {
	for _, c := range slices.Backward(cases) {
		switch {
		case !t.spend(1):
			return Constant(value{})
		case c.Split != nil:
			all = If(c.When, t.each(c.Split.Cases(), do), all)
		default:
			all = If(c.When, do(c.Term), all)
		}
	}
	return all
}

// Condition holds where the expression is truthy.
func (t *Translator) Condition(expr value) condition {
	var parts []condition
	switch name, args := operation(expr); name {
	case "$ref":
		t.depth++
		defer func() { t.depth-- }()
		return t.Condition(t.shared(args))
	case "and", "or":
		for _, one := range args {
			parts = append(parts, t.Condition(one))
		}
		if name == "and" && len(args) > 0 {
			return importer.And(parts...)
		}
	case "missing":
		for _, path := range args {
			parts = append(parts, t.Where(t.variable(path, value{}), func(term Term) condition {
				return importer.And(importer.Bool(term.Attribute != ""), importer.Not(importer.Exists(term.Attribute)))
			}))
		}
	default:
		return t.Where(t.Cases(expr), t.truthy)
	}
	return importer.Or(parts...)
}

// Where holds where the case that counts passes a test.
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

// truthy differs from JavaScript in one point: in JSONLogic the empty list is false.
func (t *Translator) truthy(term Term) condition {
	of := func(name string) condition {
		empty := condition{Attribute: name, Operator: evaluator.OpIn, Values: []value{evaluator.Number(0)}, As: evaluator.AsSize}
		return importer.And(importer.Truthy(name), importer.Not(empty))
	}
	if term.Value.Kind() == evaluator.KindBool {
		return importer.Bool(term.Value.AsBool())
	}
	return t.Test(term, of)
}

// Test asks a question about an attribute, or answers it at once for a constant.
func (t *Translator) Test(term Term, about func(attribute string) condition) condition {
	if term.IsAttribute() {
		return about(term.Attribute)
	}
	if !term.IsConstant() {
		t.Unsupported("this comparison of a computed text or number")
	}
	return importer.Bool(importer.HoldsFor(t.Accepts(about(evaluator.Item)), term.Value))
}
