package evaluator

// listRule is the fast path for a flag whose only rule tests whether one attribute is in a list. This is the most common kind of targeting,
// and setting up a general evaluation costs more than the lookup. Explain uses the general path, which gives the same results.
type listRule struct {
	clause          *clause
	then, otherwise *Result
}

// singleList returns the listRule of a flag, or nil if the flag does not qualify.
func singleList(c *Compiled) *listRule {
	if len(c.prerequisites) > 0 || len(c.rules) != 1 || len(c.rules[0].clauses) != 1 {
		return nil
	}
	r := &c.rules[0]
	if r.clauses[0].texts == nil || r.then.split != nil || c.fallback.split != nil {
		return nil
	}
	return &listRule{clause: &r.clauses[0], then: r.then.result, otherwise: c.fallback.result}
}

func (l *listRule) evaluate(c *Context) *Result {
	if l.clause.result(l.compare(c)) {
		return l.then
	}
	return l.otherwise
}

func (l *listRule) compare(c *Context) clauseState {
	by := l.clause.by
	if by.key && c.TargetingKey != "" {
		return hitIf(l.clause.texts.has(c.TargetingKey))
	}
	v := by.find(c)
	if v != nil && v.kind == KindString {
		return hitIf(l.clause.texts.has(v.text))
	}
	return l.clause.compare(v)
}

// ruleTable covers consecutive rules that each test only whether the same attribute is in a list of strings. One lookup finds the first
// matching rule. Rules by country, plan or tenant typically have this shape.
//
//	rule 0   country in [de, at]      strings de  at  fr  us
//	rule 1   country in [fr, de]      rules    0   0   1   2
//	rule 2   country in [us]
type ruleTable struct {
	by     *selector
	texts  *stringSet
	rules  []uint16 // for each string of the set, the offset of the first rule that lists it
	length int
}

// A table pays off from minTableRules rules. It is not built for more than maxTableStrings strings, because it duplicates them.
const (
	minTableRules   = 3
	maxTableStrings = 256
)

// attachRuleTables builds a table for each qualifying run of rules and attaches it to the run's first rule.
func attachRuleTables(rules []rule) {
	for i := 0; i < len(rules); {
		n := 0
		for i+n < len(rules) && rules[i+n].onlyList() && rules[i+n].clauses[0].by == rules[i].clauses[0].by {
			n++
		}
		if n >= minTableRules {
			rules[i].table = newRuleTable(rules[i : i+n])
		}
		i += max(n, 1)
	}
}

// onlyList reports whether the rule matches exactly the strings of one list.
func (r *rule) onlyList() bool {
	return len(r.clauses) == 1 && r.clauses[0].texts != nil && !r.clauses[0].negate && !r.clauses[0].ifMissing
}

// newRuleTable returns the table for the rules, or nil if their lists are too long.
func newRuleTable(rules []rule) *ruleTable {
	out := &ruleTable{by: rules[0].clauses[0].by, length: len(rules)}
	var texts []string
	seen := make(map[string]bool)
	for i := range rules {
		for _, text := range rules[i].clauses[0].texts.texts {
			// If several rules list a string, the first one wins.
			if !seen[text] {
				seen[text] = true
				texts, out.rules = append(texts, text), append(out.rules, uint16(i))
			}
		}
		if len(texts) > maxTableStrings {
			return nil
		}
	}
	out.texts = newStringSet(texts)
	return out
}

// first returns the offset of the first rule that matches v, or the table's length if none does. known is false for values other than
// strings; the caller must then evaluate the rules.
func (r *ruleTable) first(v *Value) (place int, known bool) {
	if v == nil {
		return r.length, true
	}
	if v.kind != KindString {
		return 0, false
	}
	if at := r.texts.index(v.text); at >= 0 {
		return int(r.rules[at]), true
	}
	return r.length, true
}
