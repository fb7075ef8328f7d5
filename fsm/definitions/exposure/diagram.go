package exposure

import (
	"math"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// Diagram is a function from users to results: an ordered, reduced decision diagram. Equal functions of one builder have the same value.
// A condition is a diagram whose results are None and Yes.
type Diagram int32

// The constant diagrams.
const (
	None Diagram = iota // no result for any user; as a condition, false
	Yes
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
	high, low Diagram
}

// Operator combines two diagrams for each user.
type Operator uint8

// The operators.
const (
	Where     Operator = iota // the first result, if there is a second
	Unless                    // the first result, if there is no second
	OrElse                    // the first result, or else the second
	Differing                 // the first result, if the second is another
	Agreeing                  // the first result, if the second is the same
)

type operation struct {
	operator Operator
	a, b     Diagram
}

// maxOperations limits the time and the memory of one builder, because a diagram can grow exponentially with the rules of a flag.
const maxOperations = 400_000

// Builder makes diagrams. Variables are ordered by their first use. It is not safe for concurrent use.
type Builder struct {
	nodes     []node
	implied   []Diagram // by node: its result for the users who pass a test of its variable with a smaller value
	ids       map[node]Diagram
	variables []variable
	orders    map[variable]int32
	computed  map[operation]Diagram

	HasFailed bool // a limit was exceeded, and the diagrams are meaningless
}

func newBuilder() *Builder {
	b := &Builder{ids: map[node]Diagram{}, orders: map[variable]int32{}, computed: map[operation]Diagram{}}
	b.Leaf("")
	b.Leaf("yes")
	b.orderOf(variable{Kind: keyVariable, Name: targetingKey}) // IsEmpty relies on this variable being the first
	return b
}

func (b *Builder) orderOf(v variable) int32 {
	order, ok := b.orders[v]
	if !ok {
		order = int32(len(b.variables))
		b.orders[v], b.variables = order, append(b.variables, v)
	}
	return order
}

func (b *Builder) intern(n node, implied Diagram) Diagram {
	id, ok := b.ids[n]
	if !ok {
		id = Diagram(len(b.nodes))
		b.ids[n], b.nodes, b.implied = id, append(b.nodes, n), append(b.implied, implied)
	}
	return id
}

// Leaf returns the diagram that gives one result to all users.
func (b *Builder) Leaf(result string) Diagram {
	return b.intern(node{variable: leafVariable, value: shortened(result)}, None)
}

// test returns the condition that a variable has a value.
func (b *Builder) test(v variable, value string) Diagram {
	return b.branch(b.orderOf(v), value, Yes, None)
}

// branch returns a node, or low if the test cannot matter.
func (b *Builder) branch(order int32, value string, high, low Diagram) Diagram {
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
func (b *Builder) split(d Diagram, order int32, value string) (high, low Diagram) {
	switch n := b.nodes[d]; {
	case n.variable != order:
		return d, d
	case n.value == value:
		return n.high, n.low
	}
	return b.implied[d], d
}

// Combine applies an operator to two diagrams.
func (b *Builder) Combine(op Operator, x, y Diagram) Diagram {
	first, second := b.nodes[x], b.nodes[y]
	areLeaves := first.variable == leafVariable && second.variable == leafVariable
	if result, ok := op.shortcut(x, y, second.variable == leafVariable, areLeaves); ok {
		return result
	}
	key := operation{op, x, y}
	if result, ok := b.computed[key]; ok {
		return result
	}
	b.HasFailed = b.HasFailed || len(b.computed) >= maxOperations
	if b.HasFailed {
		return None
	}
	if second.variable < first.variable || second.variable == first.variable && second.value < first.value {
		first = second
	}
	xHigh, xLow := b.split(x, first.variable, first.value)
	yHigh, yLow := b.split(y, first.variable, first.value)
	result := b.branch(first.variable, first.value, b.Combine(op, xHigh, yHigh), b.Combine(op, xLow, yLow))
	b.computed[key] = result
	return result
}

// shortcut returns the result of an operator if that needs no descent, which is always so for two leaves.
func (op Operator) shortcut(x, y Diagram, yIsLeaf, areLeaves bool) (result Diagram, ok bool) {
	keeps := false
	switch op {
	case OrElse:
		if x == None {
			return y, true
		}
		return x, y == None || x == y || areLeaves
	case Where, Unless:
		keeps, ok = (y != None) == (op == Where), yIsLeaf
	case Differing, Agreeing:
		keeps, ok = (x == y) == (op == Agreeing), x == y || y == None || areLeaves
	}
	if keeps {
		return x, ok || x == None
	}
	return None, ok || x == None
}

func (b *Builder) not(condition Diagram) Diagram { return b.Combine(Unless, Yes, condition) }

// choose returns high for the users who meet a condition, and low for the others.
func (b *Builder) choose(condition, high, low Diagram) Diagram {
	return b.Combine(OrElse, b.Combine(Where, high, condition), b.Combine(Unless, low, condition))
}

// First returns, for each user, the result of the first diagram that has one.
func (b *Builder) First(list []Diagram) Diagram {
	switch len(list) {
	case 0:
		return None
	case 1:
		return list[0]
	}
	return b.Combine(OrElse, b.First(list[:len(list)/2]), b.First(list[len(list)/2:]))
}

// oneOf returns the condition that an attribute equals one of the keys.
func (b *Builder) oneOf(attribute string, keys []string) (d Diagram) {
	order := b.orderOf(variable{Kind: keyVariable, Name: attribute})
	for _, key := range slices.Backward(slices.Compact(slices.Sorted(slices.Values(keys)))) {
		d = b.branch(order, key, Yes, d)
	}
	return d
}

// IsEmpty reports whether a diagram has no result for any user. It computes the buckets of the users whom the diagram lists.
func (b *Builder) IsEmpty(d Diagram) bool {
	for ; b.nodes[d].variable == 0; d = b.nodes[d].low {
		if b.hasResult(b.nodes[d].high, b.nodes[d].value, map[Diagram]bool{}) {
			return false
		}
	}
	return d == None
}

// hasResult reports whether a diagram may have a result for the user with a targeting key. It skips the nodes in visited.
func (b *Builder) hasResult(d Diagram, key string, visited map[Diagram]bool) bool {
	n := b.nodes[d]
	if n.variable == leafVariable || visited[d] {
		return n.variable == leafVariable && d != None
	}
	visited[d] = true
	mayPass, mayFail := true, true
	switch v := b.variables[n.variable]; {
	case v.Name != targetingKey || v.IsAbstract || v.Hash != evaluator.HashMurmur3 || key == "":
	case v.Kind == usableVariable:
		mayFail = false
	case v.Kind == bucketVariable:
		mayPass = hashText(uint64(evaluator.HashPosition(v.Hash, v.Salt, key))) < n.value
		mayFail = !mayPass
	}
	return mayPass && b.hasResult(n.high, key, visited) || mayFail && b.hasResult(n.low, key, visited)
}
