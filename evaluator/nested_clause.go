package evaluator

import (
	"iter"
	"slices"
)

// Item is the attribute name by which clauses nested in OpSome refer to the list element. /item/price selects a field of the element.
const Item = "item"

// Limits of nested clauses.
const (
	maxGroupDepth   = 8
	maxInnerClauses = 1024 // in one flag or segment
)

// AllClauses yields the clauses and their nested clauses in pre-order.
func AllClauses(clauses []Clause) iter.Seq[*Clause] {
	return func(yield func(*Clause) bool) { walkClauses(clauses, yield) }
}

func walkClauses(clauses []Clause, yield func(*Clause) bool) bool {
	for i := range clauses {
		if !yield(&clauses[i]) || !walkClauses(clauses[i].Clauses, yield) {
			return false
		}
	}
	return true
}

// Equal reports whether both clauses have identical fields.
func (c Clause) Equal(o Clause) bool {
	return c.Attribute == o.Attribute && c.Operator == o.Operator && c.Negate == o.Negate && c.IfMissing == o.IfMissing &&
		c.Coerce == o.Coerce && c.IgnoreCase == o.IgnoreCase && c.Salt == o.Salt &&
		c.Hash == o.Hash && c.As == o.As && c.Scalar == o.Scalar &&
		slices.EqualFunc(c.Values, o.Values, Value.Equal) && slices.EqualFunc(c.Clauses, o.Clauses, Clause.Equal)
}

// groupHolds evaluates any and all. any stops at the first true clause, and all at the first false one.
func (ev *evaluation) groupHolds(c *clause, depth, level int) bool {
	inner := evaluation{snapshot: ev.snapshot, context: ev.context, key: ev.key, visits: ev.visits, reached: ev.reached}
	decisive := c.operator == OpAny
	holds := !decisive
	for i := 0; i < len(c.relation.clauses) && holds != decisive; i++ {
		holds = inner.clausesMatch(c.relation.clauses[i:i+1], depth, level)
	}
	ev.visits = inner.visits
	return holds
}

// evaluateAttribute evaluates a clause that depends only on the value of its attribute.
func (c *clause) evaluateAttribute(v *Value) clauseState {
	switch {
	case c.matcher != nil:
		return c.compare(v)
	case c.relation == nil: // exists
		return hitIf(v != nil)
	case v == nil:
		return stateMissing
	case c.operator == OpType:
		return hitIf(slices.Contains(c.relation.types, typeNames[v.kind]))
	case v.kind != KindList:
		return stateUnusable
	}
	for i := range v.ref.elems { // some
		if item := &v.ref.elems[i]; item.kind != KindNull && c.holdsFor(item) {
			return stateHit
		}
	}
	return stateMiss
}

// holdsFor is groupHolds for one element of a list.
func (c *clause) holdsFor(item *Value) bool {
	decisive := c.operator == OpAny
	for i := range c.relation.clauses {
		inner := &c.relation.clauses[i]
		var s clauseState
		if inner.by == nil {
			s = hitIf(inner.holdsFor(item))
		} else {
			s = inner.evaluateAttribute(inner.by.within(item))
		}
		if inner.result(s) == decisive {
			return decisive
		}
	}
	return !decisive
}

// typeNames are the values of OpType.
var typeNames = [...]string{
	KindBool:     "boolean",
	KindNumber:   "number",
	KindString:   "string",
	KindObject:   "object",
	KindList:     "list",
	KindUnusable: "number",
}

// checkNested validates the nested clauses of a clause and enforces the nesting limits.
func (c *checker) checkNested(at fieldPath, clause *Clause) {
	before := c.nested
	c.nested += len(clause.Clauses)
	switch {
	case len(clause.Clauses) == 0:
		c.add(at, "clauses.missing", "%s needs clauses", clause.Operator)
	case c.depth == maxGroupDepth:
		c.add(at, "clauses.depth", "clauses nest at most %d levels; put a part into a segment", maxGroupDepth)
	case c.nested <= maxInnerClauses:
		inList := c.inList
		c.inList = inList || clause.Operator == OpSome
		c.depth++
		c.checkNestedClauses(at.pointer(), clause.Clauses)
		c.depth--
		c.inList = inList
	case before <= maxInnerClauses:
		c.add(at, "clauses.many", "too many nested clauses: at most %d; move some into a segment", maxInnerClauses)
	}
}

// checkNestedClauses takes the path as a string. Passing a fieldPath through the recursion would make paths escape to the heap, also for
// flags without nested clauses.
func (c *checker) checkNestedClauses(pointer string, clauses []Clause) {
	root, known := fieldPath{}, len(c.problems)
	for i := range clauses {
		c.checkClause(root.nth(i), &clauses[i])
		if c.inList {
			c.checkItemReference(root.nth(i), &clauses[i])
		}
	}
	for i := known; i < len(c.problems); i++ {
		c.problems[i].Field = pointer + c.problems[i].Field
	}
}

// checkItemReference rejects a clause nested in OpSome that refers to anything but the list element.
func (c *checker) checkItemReference(at fieldPath, clause *Clause) {
	sel, _ := parseSelector(clause.Attribute)
	if clause.Operator == OpPrerequisite || sel.name != Item && clause.Operator != OpAny && clause.Operator != OpAll {
		c.add(at.at("attribute"), "clause.item",
			"clauses inside some must refer to the list element: use item, or /item/NAME for one of its fields")
	}
}
