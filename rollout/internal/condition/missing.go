package condition

import (
	"math"
	"slices"
	"strings"

	"github.com/expr-lang/expr"
	"github.com/expr-lang/expr/ast"
)

// comparisons are the operators that turn NaN or null into a boolean without an error.
var comparisons = []string{"<", "<=", ">", ">=", "==", "!=", "in", "contains", "startsWith", "endsWith", "matches"}

// dropsNaN are the built-in functions that can return a number although their input contains NaN.
var dropsNaN = []string{"int", "min", "max", "median", "sort"}

// missingValues observes the operands of a condition during one evaluation. A comparison with NaN, an infinity or null is false or true
// without saying anything about the candidate, wherever that operand came from: the response, a conversion or a division by zero.
type missingValues struct {
	assume *bool  // the result of every comparison with NaN or null; nil: the language's own
	first  string // describes the first such operand; empty: there was none

	hasUndefined bool // an operand was NaN or null

	sources   map[ast.Node]string // the text of each node before it was instrumented
	checked   []string            // the text of the operands that the condition tests itself, as with isNaN
	undefined []bool              // by instrumented operator or call: whether its current operands include NaN or null
}

// visitorFunc is an ast.Visitor.
type visitorFunc func(*ast.Node)

// Visit implements ast.Visitor.
func (f visitorFunc) Visit(node *ast.Node) { f(node) }

// options instrument one condition. The function names are not valid identifiers, so a plan cannot call them.
func (mv *missingValues) options() []expr.Option {
	mv.sources, mv.checked = map[ast.Node]string{}, nil
	return []expr.Option{expr.Patch(visitorFunc(mv.index)), expr.Patch(visitorFunc(mv.instrument)),
		expr.Function("<operand>", mv.operand), expr.Function("<outcome>", mv.outcome)}
}

// index is the first pass over a condition. It fills sources and checked.
func (mv *missingValues) index(node *ast.Node) {
	mv.sources[*node] = (*node).String()
	if c, ok := (*node).(*ast.CallNode); ok && len(c.Arguments) == 1 &&
		slices.Contains([]string{"isNaN", "isInf", "isNil"}, c.Callee.String()) {
		mv.checked = append(mv.checked, c.Arguments[0].String())
	}
}

// instrument is the second pass. It routes operands through operand, and the results of comparisons through outcome.
func (mv *missingValues) instrument(node *ast.Node) {
	id := &ast.IntegerNode{Value: len(mv.undefined)}
	switch n := (*node).(type) {
	case *ast.BinaryNode:
		if !slices.Contains(comparisons, n.Operator) || isNilLiteral(n.Left) || isNilLiteral(n.Right) {
			return
		}
		left, right := literalType(n.Left), literalType(n.Right)
		mv.observe(id, &n.Left, right)
		mv.observe(id, &n.Right, left)
		ast.Patch(node, call("<outcome>", id, n))
	case *ast.BuiltinNode:
		if !slices.Contains(dropsNaN, n.Name) {
			return
		}
		for i := range n.Arguments {
			mv.observe(id, &n.Arguments[i], "")
		}
	default:
		return
	}
	mv.undefined = append(mv.undefined, false)
}

// observe wraps an operand, unless it is a literal or the condition tests it. expected is the literalType of the other operand.
func (mv *missingValues) observe(id ast.Node, operand *ast.Node, expected string) {
	switch n := (*operand).(type) {
	case *ast.IntegerNode, *ast.FloatNode, *ast.StringNode, *ast.BoolNode, *ast.ArrayNode:
		return
	case *ast.BinaryNode:
		if n.Operator == ".." {
			return
		}
	}
	if source, original := mv.sources[*operand]; original && !slices.Contains(mv.checked, source) {
		ast.Patch(operand, call("<operand>", id, &ast.StringNode{Value: source}, *operand, &ast.StringNode{Value: expected}))
	}
}

// operand takes the id of an operator or call, the source text of an operand, its value and its expected type. It returns the value.
func (mv *missingValues) operand(args ...any) (any, error) {
	kind := missingKind(args[2])
	// A string never equals a number, so != would pass whatever the string is.
	if text, ok := args[2].(string); ok && args[3] == numberLiteral {
		kind = "is a string where a number is expected"
	} else if ok && args[3] != stringLiteral && strings.EqualFold(text, "NaN") {
		kind = "is NaN"
	}
	if kind != "" && mv.first == "" {
		mv.first = args[1].(string) + " " + kind
	}
	if kind != "" && kind != isInfinite { // an infinity still has an order, so it can exceed a limit
		mv.undefined[args[0].(int)], mv.hasUndefined = true, true
	}
	return args[2], nil
}

// outcome takes the id of a comparison and its result, and returns that result or the assumed one.
func (mv *missingValues) outcome(args ...any) (any, error) {
	id := args[0].(int)
	undefined := mv.undefined[id]
	mv.undefined[id] = false // a loop evaluates the comparison again
	if undefined && mv.assume != nil {
		return *mv.assume, nil
	}
	return args[1], nil
}

const isInfinite = "is infinite"

// missingKind describes a value that is not a measurement, and returns "" for all others.
func missingKind(v any) string {
	switch v := v.(type) {
	case nil:
		return "is null"
	case float64:
		if math.IsNaN(v) {
			return "is NaN"
		} else if math.IsInf(v, 0) {
			return isInfinite
		}
	case []float64:
		if slices.ContainsFunc(v, math.IsNaN) {
			return "contains NaN"
		}
	case []any:
		if slices.ContainsFunc(v, func(e any) bool { f, ok := e.(float64); return ok && math.IsNaN(f) }) {
			return "contains NaN"
		}
	}
	return ""
}

// The results of literalType.
const numberLiteral, stringLiteral = "number", "string"

// literalType returns the type of a number or string literal, or of the items of a list of them. It returns "" for other nodes.
func literalType(node ast.Node) string {
	switch n := node.(type) {
	case *ast.IntegerNode, *ast.FloatNode:
		return numberLiteral
	case *ast.StringNode:
		return stringLiteral
	case *ast.UnaryNode:
		return literalType(n.Node)
	case *ast.ArrayNode:
		hasOtherType := func(item ast.Node) bool { return literalType(item) != literalType(n.Nodes[0]) }
		if len(n.Nodes) > 0 && !slices.ContainsFunc(n.Nodes, hasOtherType) {
			return literalType(n.Nodes[0])
		}
	}
	return ""
}

func isNilLiteral(node ast.Node) bool {
	_, ok := node.(*ast.NilNode)
	return ok
}

func call(name string, arguments ...ast.Node) ast.Node {
	return &ast.CallNode{Callee: &ast.IdentifierNode{Value: name}, Arguments: arguments}
}
