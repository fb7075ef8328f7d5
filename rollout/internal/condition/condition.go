// Package condition evaluates the success and failure conditions of metrics. It also reads the JSON paths and the PromQL queries that
// provide their values.
package condition

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/expr-lang/expr"
	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/file"
	"github.com/expr-lang/expr/vm"
)

// maxCondition is the maximum length of a condition in bytes. It bounds the cost, because each variable may refer to a megabyte.
const maxCondition = 1 << 10

// Compile compiles an expression over the variables result and stable. It rejects constructs whose time or memory is unbounded.
func Compile(text string) (*vm.Program, error) {
	if len(text) > maxCondition {
		return nil, fmt.Errorf("a condition has at most %d bytes", maxCondition)
	}
	program, err := expr.Compile(text, expr.Env(newConditionEnv(nil, nil)), expr.Timezone("UTC"))
	if err != nil {
		return nil, err
	}
	whole := &costChecker{}
	node := program.Node()
	ast.Walk(&node, whole)
	for _, p := range predicates(node) {
		if len(predicates(p.Node)) > 0 {
			return nil, errNested
		}
		body := &costChecker{loop: true}
		ast.Walk(&p.Node, body)
		whole.err = cmp.Or(whole.err, body.err)
	}
	return program, whole.err
}

// errNested rejects quadratic run time: a result may be a list of 500,000 numbers, and an evaluation cannot be interrupted.
var errNested = errors.New(
	"a loop inside a loop, such as any(result, any(result, …)), is too expensive: compare with max, min, mean or len instead")

// errVariableInLoop rejects implicit nested loops, such as any(result, max(result) > #).
var errVariableInLoop = errors.New("inside a loop, only the current element # can be used: move other comparisons outside the loop")

// allowedFunctions are the built-in functions whose time and memory are proportional to their input. Other functions, and let, can expand a
// kilobyte to terabytes and crash the server.
var allowedFunctions = []string{
	"all", "none", "any", "one", "filter", "map", "find", "findIndex", "findLast", "findLastIndex", "count", "sum", "len", "type",
	"abs", "ceil", "floor", "round", "int", "float", "string", "trim", "upper", "lower",
	"hasPrefix", "hasSuffix", "max", "min", "mean", "median",
	"first", "last", "get", "take", "keys", "values", "sort", "reverse",
}

// costChecker is an ast.Visitor that finds constructs with unbounded time or memory.
type costChecker struct {
	loop bool // the visited nodes are in the body of a loop
	err  error
}

// Visit implements ast.Visitor.
func (c *costChecker) Visit(node *ast.Node) {
	var err error
	switch n := (*node).(type) {
	case *ast.VariableDeclaratorNode:
		err = errors.New("let is not allowed in a condition; repeat the expression instead")
	case *ast.BuiltinNode:
		if !slices.Contains(allowedFunctions, n.Name) {
			err = fmt.Errorf("%s is not allowed in a condition; the available functions are %s",
				n.Name, strings.Join(allowedFunctions, ", "))
		}
	case *ast.BinaryNode:
		if pattern, plain := n.Right.(*ast.StringNode); n.Operator == "matches" && (!plain || strings.Contains(pattern.Value, "{")) {
			err = errors.New("matches requires a quoted pattern without counts in braces")
		}
	case *ast.IdentifierNode:
		if c.loop && (n.Value == "result" || n.Value == "stable" || n.Value == "$env") {
			err = errVariableInLoop
		}
	}
	c.err = cmp.Or(c.err, err)
}

// predicates returns the bodies of all loops below a node.
func predicates(below ast.Node) []*ast.PredicateNode {
	found := &predicateFinder{}
	ast.Walk(&below, found)
	return found.list
}

type predicateFinder struct{ list []*ast.PredicateNode }

// Visit implements ast.Visitor.
func (f *predicateFinder) Visit(node *ast.Node) {
	if p, ok := (*node).(*ast.PredicateNode); ok {
		f.list = append(f.list, p)
	}
}

// conditionEnv declares the variables and functions of a condition. Its fields have static types, so conditions compile before any
// measurement.
type conditionEnv struct {
	Result  any                        `expr:"result"`
	Stable  any                        `expr:"stable"`
	IsNaN   func(any) bool             `expr:"isNaN"`
	IsInf   func(any) bool             `expr:"isInf"`
	IsNil   func(any) bool             `expr:"isNil"`
	Default func(v, fallback any) any  `expr:"default"`
	AsInt   func(any) (int64, error)   `expr:"asInt"`
	AsFloat func(any) (float64, error) `expr:"asFloat"`
}

// newConditionEnv returns the environment for one measurement. Compilation passes nil values.
func newConditionEnv(result, stable any) conditionEnv {
	return conditionEnv{
		Result: result, Stable: stable, AsInt: asInt, AsFloat: asFloat,
		IsNaN: func(v any) bool { f, ok := number(v); return ok && math.IsNaN(f) },
		IsInf: func(v any) bool { f, ok := number(v); return ok && math.IsInf(f, 0) },
		IsNil: func(v any) bool { return v == nil },
		Default: func(v, fallback any) any {
			if v == nil {
				return fallback
			}
			return v
		},
	}
}

func number(v any) (float64, bool) {
	switch v := v.(type) {
	case float64:
		return v, true
	case int:
		return float64(v), true
	case int64:
		return float64(v), true
	}
	return 0, false
}

func asFloat(v any) (float64, error) {
	if f, ok := number(v); ok {
		return f, nil
	}
	if text, ok := v.(string); ok {
		return strconv.ParseFloat(text, 64)
	}
	return 0, fmt.Errorf("%v is not a number", v)
}

func asInt(v any) (int64, error) {
	f, err := asFloat(v)
	if err != nil || math.IsNaN(f) || math.IsInf(f, 0) {
		return 0, fmt.Errorf("%v is not a finite number", v)
	}
	return int64(f), nil
}

// evaluateExplained evaluates a condition. Its error states the cause of a failed evaluation and, if known, the remedy. If missing is not
// nil, it records the missing operands.
func evaluateExplained(condition string, result, stable any, missing *missingValues) (bool, error) {
	yes, err := Evaluate(condition, result, stable)
	if err == nil && missing != nil {
		yes, err = evaluateObserved(condition, result, stable, missing)
	}
	if err != nil {
		return false, fmt.Errorf("%s does not evaluate to a boolean: %s", condition, explainConditionError(condition, err, result, stable))
	}
	return yes, nil
}

// evaluateObserved runs a condition that Compile has accepted, with instrumentation.
func evaluateObserved(condition string, result, stable any, missing *missingValues) (bool, error) {
	program, err := expr.Compile(condition, append(missing.options(), expr.Env(newConditionEnv(nil, nil)), expr.Timezone("UTC"))...)
	if err != nil {
		return false, err
	}
	return runCondition(program, result, stable)
}

// Evaluate compiles and runs a condition. A result that is not a boolean is an error and never counts as false.
func Evaluate(condition string, result, stable any) (bool, error) {
	program, err := Compile(condition)
	if err != nil {
		return false, err
	}
	return runCondition(program, result, stable)
}

func runCondition(program *vm.Program, result, stable any) (bool, error) {
	value, err := expr.Run(program, newConditionEnv(result, stable))
	if err != nil {
		return false, err
	}
	yes, ok := value.(bool)
	if !ok {
		return false, fmt.Errorf("it returns %s", FormatValue(value))
	}
	return yes, nil
}

// explainConditionError describes why a condition could not be evaluated. If it evaluates after its variables are converted to numbers, the
// description suggests that conversion.
func explainConditionError(condition string, err error, result, stable any) string {
	var hints []string
	number := func(name string, v any) any {
		n, hint := coerceToNumber(name, v)
		if hint != "" && regexp.MustCompile(`\b`+name+`\b`).MatchString(condition) {
			hints = append(hints, hint)
		}
		return n
	}
	if _, still := Evaluate(condition, number("result", result), number("stable", stable)); still == nil && len(hints) > 0 {
		return strings.Join(hints, "; ")
	}
	why := err.Error()
	if at := (*file.Error)(nil); errors.As(err, &at) {
		why = at.Message // omit the source excerpt with its position marker
	}
	return fmt.Sprintf("%s; result is %s", why, cmp.Or(FormatValue(result), "null"))
}

// coerceToNumber extracts a number from a list or a string, and returns a hint on how a condition can do the same. Other values are
// returned unchanged, without a hint.
func coerceToNumber(name string, v any) (any, string) {
	switch v := v.(type) {
	case []float64:
		if len(v) > 0 {
			return v[0], fmt.Sprintf("%s is a list of %s, %s; write %s[0]", name, formatNumberCount(len(v)), FormatValue(v), name)
		}
	case []any:
		if len(v) > 0 {
			return v[0], fmt.Sprintf("%s is a list of length %d, %s; write %s[0]", name, len(v), FormatValue(v), name)
		}
	case string:
		if f, err := asFloat(v); err == nil {
			return f, fmt.Sprintf("%s is a string, %s; write asFloat(%s)", name, FormatValue(v), name)
		}
	}
	return v, ""
}

func formatNumberCount(n int) string {
	if n == 1 {
		return "1 number"
	}
	return fmt.Sprintf("%d numbers", n)
}
