package condition

import (
	"regexp"
	"slices"

	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/parser"

	"github.com/hoistflags/hoist/fsm/model"
)

// truth is a value of three-valued logic, in which "and" is the minimum, "or" the maximum, and "not" the negation.
type truth int

const (
	alwaysFalse truth = iota - 1
	undetermined
	alwaysTrue
)

// FailsWithAnyStable reports whether a result fails the conditions of a metric whatever the value of the stable cohort is.
func FailsWithAnyStable(m *model.Metric, result any) bool {
	condition, failure := m.FailureCondition, alwaysTrue
	if condition == "" {
		condition, failure = m.SuccessCondition, alwaysFalse
	}
	tree, err := parser.Parse(condition)
	return err == nil && truthWithoutStable(tree.Node, result) == failure
}

// truthWithoutStable evaluates a condition in which every term that uses stable or a missing value is undetermined.
func truthWithoutStable(node ast.Node, result any) truth {
	of := func(part ast.Node) truth { return truthWithoutStable(part, result) }
	switch n := node.(type) {
	case *ast.UnaryNode:
		return -of(n.Node)
	case *ast.ConditionalNode:
		if test, then, otherwise := of(n.Cond), of(n.Exp1), of(n.Exp2); test == alwaysTrue || then == otherwise {
			return then
		} else if test == alwaysFalse {
			return otherwise
		}
		return undetermined
	case *ast.BinaryNode:
		switch n = expandExtremum(n); n.Operator {
		case "&&", "and":
			return min(of(n.Left), of(n.Right))
		case "||", "or":
			return max(of(n.Left), of(n.Right))
		}
	}
	if stableVariable.MatchString(node.String()) {
		return undetermined
	}
	seen := &missingValues{}
	switch holds, err := evaluateExplained(node.String(), result, nil, seen); {
	case err != nil || seen.hasUndefined:
		return undetermined
	case holds:
		return alwaysTrue
	}
	return alwaysFalse
}

// expandExtremum rewrites a comparison such as x > min(a, b) to x > a || x > b. It returns any other node unchanged.
func expandExtremum(n *ast.BinaryNode) *ast.BinaryNode {
	limit, ok := n.Right.(*ast.BuiltinNode)
	if !ok || len(limit.Arguments) != 2 || limit.Name != "min" && limit.Name != "max" ||
		!slices.Contains([]string{"<", "<=", ">", ">="}, n.Operator) {
		return n
	}
	expanded := &ast.BinaryNode{
		Operator: "&&",
		Left:     &ast.BinaryNode{Operator: n.Operator, Left: n.Left, Right: limit.Arguments[0]},
		Right:    &ast.BinaryNode{Operator: n.Operator, Left: n.Left, Right: limit.Arguments[1]},
	}
	if (n.Operator[0] == '>') == (limit.Name == "min") {
		expanded.Operator = "||"
	}
	return expanded
}

var stableVariable = regexp.MustCompile(`\bstable\b`)

// ComparesStable reports whether a condition of the metric uses the variable stable.
func ComparesStable(m *model.Metric) bool {
	return stableVariable.MatchString(m.SuccessCondition) || stableVariable.MatchString(m.FailureCondition)
}
