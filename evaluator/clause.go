package evaluator

// clauseState is the outcome of a comparison, before negate and ifMissing. clause.result maps it to a boolean in the same way for every
// operator:
//
//	stateMissing    the attribute is absent or null           ifMissing
//	stateUnusable   the operator cannot read the attribute    ifMissing
//	stateMiss       no value matches                          false, true with negate
//	stateHit        at least one value matches                true, false with negate
//
// The order matters: a list attribute gets the highest state of its elements, and a state below stateMiss means that nothing was compared.
type clauseState uint8

const (
	stateMissing  clauseState = iota // no attribute, or null
	stateUnusable                    // an attribute the operator cannot read
	stateMiss
	stateHit
)

func hitIf(b bool) clauseState {
	if b {
		return stateHit
	}
	return stateMiss
}

// clause is a compiled Clause.
type clause struct {
	matcher      matcher    // nil for the operators that do not compare an attribute
	texts        *stringSet // the matcher's set, for a case-sensitive `in`; used as a fast path for strings
	by           *selector
	operator     string
	attribute    string
	negate       bool
	ifMissing    bool
	scalar       bool      // a list is unusable
	coerce       bool      // a long integer is read as its decimal string
	shares       bool      // the operator is share, for which a long integer is a key
	comparesSize bool      // the length of a list is compared instead of its elements
	relation     *relation // set for clauses without a matcher, except exists
}

// relation holds the operands of clauses that have no matcher. It is a separate allocation to keep the common clauses small.
type relation struct {
	flag     reference // for prerequisite
	variants []string
	segments []reference // for segment
	clauses  []clause    // for any, all and some
	types    []string    // for type
}

// matcher compares one scalar of the context with the values of a clause. It returns stateUnusable if the scalar has the wrong type or
// syntax for the operator, and otherwise stateHit or stateMiss. Matchers do not allocate. The scalar is passed as separate arguments (num
// for numbers and booleans, text for strings) because they fit in registers, whereas a pointer would escape to the heap.
type matcher interface {
	test(kind ValueKind, num float64, text string) clauseState
}

// selectors deduplicates the attribute references of one flag or segment. Clauses on the same attribute share a selector, so an evaluation
// can reuse its last lookup by comparing pointers.
type selectors map[string]*selector

// get returns the selector for a reference. It prefers an interned selector, so that common attributes are stored once for all flags.
func (s selectors) get(reference string) *selector {
	if s[reference] == nil {
		if common := internSelector(reference); common != nil {
			s[reference] = common
			return common
		}
		sel, _ := parseSelector(reference) // validated by Check
		s[reference] = &sel
	}
	return s[reference]
}

func compileClauses(from []Clause, names selectors) []clause {
	if len(from) == 0 {
		return nil
	}
	clauses := make([]clause, len(from))
	for i := range from {
		clauses[i] = compileClause(&from[i], names)
	}
	return clauses
}

// compileClause compiles a clause that has passed Check.
func compileClause(from *Clause, names selectors) clause {
	c := clause{operator: from.Operator, attribute: from.Attribute, negate: from.Negate, ifMissing: from.IfMissing}
	switch from.Operator {
	case OpSegment:
		c.relation = &relation{}
		for _, v := range from.Values {
			c.relation.segments = append(c.relation.segments, newReference(v.text))
		}
		return c
	case OpPrerequisite:
		c.relation = &relation{flag: newReference(from.Attribute), variants: textsOf(from.Values)}
		return c
	case OpAny, OpAll:
		c.relation = &relation{clauses: compileClauses(from.Clauses, names)}
		return c
	case OpSome, OpType:
		c.relation = &relation{clauses: compileClauses(from.Clauses, names), types: textsOf(from.Values)}
	}
	c.scalar, c.comparesSize = from.Scalar, from.As == AsSize
	c.coerce, c.shares = from.Coerce, from.Operator == OpShare
	c.by = names.get(from.Attribute)
	c.matcher = newMatcher(from)
	if in, ok := c.matcher.(*inMatcher); ok && !in.fold {
		c.texts = &in.texts
	}
	return c
}

func newMatcher(from *Clause) matcher {
	if from.As != "" {
		return newAsMatcher(from)
	}
	if o := findOperator(from.Operator); o.newMatcher != nil {
		return o.newMatcher(from)
	}
	return nil // exists, type, some
}

func textsOf(values []Value) []string {
	texts := make([]string, len(values))
	for i, v := range values {
		texts[i] = v.text
	}
	return texts
}

// compare applies the matcher to an attribute. For a list, it returns stateHit if any element matches, stateMiss if some elements are
// usable but none matches, and stateUnusable if no element is usable.
func (c *clause) compare(v *Value) clauseState {
	if v == nil {
		return stateMissing
	}
	switch v.kind {
	case KindBool, KindNumber, KindString:
		return c.matcher.test(v.kind, v.num, v.text)
	case KindList:
		if c.comparesSize {
			return c.matcher.test(KindList, float64(len(v.ref.elems)), "")
		}
		if c.scalar {
			return stateUnusable
		}
		found := stateUnusable
		for i := range v.ref.elems {
			e := &v.ref.elems[i]
			if e.kind == KindBool || e.kind == KindNumber || e.kind == KindString {
				found = max(found, c.matcher.test(e.kind, e.num, e.text))
			} else if c.coerce && e.isLongInteger() {
				found = max(found, c.matcher.test(KindString, 0, e.text))
			}
			if found == stateHit {
				return stateHit
			}
		}
		return found
	case KindUnusable:
		if c.shares {
			return c.matcher.test(v.kind, 0, v.text)
		}
		if c.coerce && v.isLongInteger() {
			return c.matcher.test(KindString, 0, v.text)
		}
	}
	return stateUnusable // objects, and numbers that float64 cannot hold
}

// result applies negation and ifMissing: only a comparison that took place can be negated.
func (c *clause) result(s clauseState) bool {
	if s < stateMiss {
		return c.ifMissing
	}
	return (s == stateHit) != c.negate
}
