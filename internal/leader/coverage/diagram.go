package coverage

import (
	"math"
	"slices"
)

// A diagram is a function from users to results: an ordered, reduced decision diagram. Equal functions of one builder have the same value.
// A condition is a diagram whose results are none and yes.
type diagram int32

const (
	none diagram = iota // no result for any user; as a condition, false
	yes
)

// variableKind selects how a node compares a variable with its value.
type variableKind int

const (
	keyVariable    variableKind = iota // the attribute equals the value; at most one value holds for a user
	bucketVariable                     // the user's hash is less than the value, which has ten digits
	usableVariable                     // the user has the bucketing attribute
	opaqueVariable                     // a fact that is assumed to be independent of all others
)

// variable is a property of a user.
type variable struct {
	Kind variableKind `json:"k,omitzero"`
	Name string       `json:"n"` // the attribute, or the description of an opaque fact
	Salt string       `json:"s,omitempty"`
	Hash string       `json:"h,omitempty"`

	IsAbstract bool `json:"a,omitzero"` // Salt stands for a salt that may not be final, so no user's bucket can be computed
}

// leafVariable orders leaves after all tests.
const leafVariable = math.MaxInt32

// node is a test or a leaf. Along each path, tests are in ascending order of variable and value, and high does not test the variable again.
type node struct {
	variable  int32
	value     string // of a leaf, the result
	high, low diagram
}

// operator combines two diagrams for each user.
type operator uint8

const (
	where     operator = iota // the first result, if there is a second
	unless                    // the first result, if there is no second
	orElse                    // the first result, or else the second
	differing                 // the first result, if the second is another
	agreeing                  // the first result, if the second is the same
)

type operation struct {
	operator operator
	a, b     diagram
}

// maxOperations limits the time and the memory of one builder, because a diagram can grow exponentially with the rules of a flag.
const maxOperations = 400_000

// builder makes diagrams. Variables are ordered by their first use. It is not safe for concurrent use.
type builder struct {
	nodes     []node
	implied   []diagram // by node: its result for the users who pass a test of its variable with a smaller value
	ids       map[node]diagram
	variables []variable
	orders    map[variable]int32
	computed  map[operation]diagram

	hasFailed bool // a limit was exceeded, and the diagrams are meaningless
}

func newBuilder() *builder {
	b := &builder{ids: map[node]diagram{}, orders: map[variable]int32{}, computed: map[operation]diagram{}}
	b.leaf("")
	b.leaf("yes")
	b.orderOf(variable{Kind: keyVariable, Name: targetingKey}) // isEmpty relies on this variable being the first
	return b
}

func (b *builder) orderOf(v variable) int32 {
	order, ok := b.orders[v]
	if !ok {
		order = int32(len(b.variables))
		b.orders[v], b.variables = order, append(b.variables, v)
	}
	return order
}

func (b *builder) intern(n node, implied diagram) diagram {
	id, ok := b.ids[n]
	if !ok {
		id = diagram(len(b.nodes))
		b.ids[n], b.nodes, b.implied = id, append(b.nodes, n), append(b.implied, implied)
	}
	return id
}

// leaf returns the diagram that gives one result to all users.
func (b *builder) leaf(result string) diagram {
	return b.intern(node{variable: leafVariable, value: result}, none)
}

// test returns the condition that a variable has a value.
func (b *builder) test(v variable, value string) diagram {
	return b.branch(b.orderOf(v), value, yes, none)
}

// branch returns a node, or low if the test cannot matter.
func (b *builder) branch(order int32, value string, high, low diagram) diagram {
	implied, _ := b.split(low, order, value)
	if high == implied {
		return low
	}
	if b.variables[order].Kind == bucketVariable {
		implied = high
	}
	return b.intern(node{order, value, high, low}, implied)
}

// split returns d for the users who pass a test, and for the others. d must have no earlier test.
func (b *builder) split(d diagram, order int32, value string) (high, low diagram) {
	switch n := b.nodes[d]; {
	case n.variable != order:
		return d, d
	case n.value == value:
		return n.high, n.low
	}
	return b.implied[d], d
}

func (b *builder) combine(op operator, x, y diagram) diagram {
	first, second := b.nodes[x], b.nodes[y]
	areLeaves := first.variable == leafVariable && second.variable == leafVariable
	if result, ok := op.shortcut(x, y, second.variable == leafVariable, areLeaves); ok {
		return result
	}
	key := operation{op, x, y}
	if result, ok := b.computed[key]; ok {
		return result
	}
	b.hasFailed = b.hasFailed || len(b.computed) >= maxOperations
	if b.hasFailed {
		return none
	}
	if second.variable < first.variable || second.variable == first.variable && second.value < first.value {
		first = second
	}
	xHigh, xLow := b.split(x, first.variable, first.value)
	yHigh, yLow := b.split(y, first.variable, first.value)
	result := b.branch(first.variable, first.value, b.combine(op, xHigh, yHigh), b.combine(op, xLow, yLow))
	b.computed[key] = result
	return result
}

// shortcut returns the result of an operator if that needs no descent, which is always so for two leaves.
func (op operator) shortcut(x, y diagram, yIsLeaf, areLeaves bool) (result diagram, ok bool) {
	keeps := false
	switch op {
	case orElse:
		if x == none {
			return y, true
		}
		return x, y == none || x == y || areLeaves
	case where, unless:
		keeps, ok = (y != none) == (op == where), yIsLeaf
	case differing, agreeing:
		keeps, ok = (x == y) == (op == agreeing), x == y || y == none || areLeaves
	}
	if keeps {
		return x, ok || x == none
	}
	return none, ok || x == none
}

func (b *builder) not(condition diagram) diagram { return b.combine(unless, yes, condition) }

// choose returns high for the users who meet a condition, and low for the others.
func (b *builder) choose(condition, high, low diagram) diagram {
	return b.combine(orElse, b.combine(where, high, condition), b.combine(unless, low, condition))
}

// first returns, for each user, the result of the first diagram that has one.
func (b *builder) first(list []diagram) diagram {
	switch len(list) {
	case 0:
		return none
	case 1:
		return list[0]
	}
	return b.combine(orElse, b.first(list[:len(list)/2]), b.first(list[len(list)/2:]))
}

// oneOf returns the condition that an attribute equals one of the keys.
func (b *builder) oneOf(attribute string, keys []string) (d diagram) {
	order := b.orderOf(variable{Kind: keyVariable, Name: attribute})
	for _, key := range slices.Backward(slices.Compact(slices.Sorted(slices.Values(keys)))) {
		d = b.branch(order, key, yes, d)
	}
	return d
}
