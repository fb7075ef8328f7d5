package evaluator

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// maxDiagnosedSegment is the size in bytes of the largest segment record that diagnoseSegments decodes.
const maxDiagnosedSegment = 1 << 20

// diagnose returns a likely cause of an unintended clause result, or "". It detects differences in type, case and white space, misspelled
// attribute names, and timestamps in the wrong unit. It works by evaluating the clause again with one option changed at a time.
func (ev *evaluation) diagnose(c *Clause) string {
	switch c.Operator {
	case OpPrerequisite:
		return ""
	case OpAny, OpAll:
		for i := range c.Clauses {
			if why := ev.diagnose(&c.Clauses[i]); why != "" {
				return why
			}
		}
		return ""
	case OpSegment:
		return ev.diagnoseSegments(c)
	}
	sel, _ := parseSelector(c.Attribute)
	v := ev.find(&sel)
	if v == nil {
		return ev.suggestAttribute(c.Attribute)
	}
	if c.Operator == OpExists || c.Operator == OpType {
		return ""
	}
	seen := truncatedJSON(*v)
	switch {
	case c.Scalar && v.kind == KindList:
		return seen + " is a list; remove scalar: true to compare its elements"
	case c.As != "" || c.Operator == OpSome:
		if compiled := compileClause(c, selectors{}); compiled.evaluateAttribute(v) == stateUnusable {
			return seen + " cannot be read as " + cmp.Or(c.As, "a list")
		}
		return ""
	case c.Operator == OpShare:
		if position, ok := newShareMatcher(c).(*shareMatcher).bucket(v); ok {
			at := float64(Unit(position)) / 1000
			return seen + " is bucketed at " + strconv.FormatFloat(at, 'f', -1, 64) +
				" % with salt " + string(String(c.Salt).AppendJSON(nil))
		}
	}
	state := func(change func(c *Clause)) clauseState {
		again := *c
		change(&again)
		compiled := compileClause(&again, selectors{})
		return compiled.compare(v)
	}
	same := state(func(*Clause) {})
	if o := findOperator(c.Operator); same != stateHit {
		coerced := state(func(c *Clause) { c.Coerce = o.accepts(optCoerce) })
		switch {
		case same == stateUnusable && coerced > stateUnusable:
			return "it expects " + o.reads + ", not " + seen + "; coerce: true accepts this value"
		case same == stateUnusable:
			return "it expects " + o.reads + ", not " + seen
		case coerced == stateHit:
			return seen + " differs from a listed value only in type; use the same type, or set coerce: true"
		case o.accepts(optIgnoreCase) && state(func(c *Clause) { c.IgnoreCase = true }) == stateHit:
			return seen + " differs only in case; set ignoreCase: true to match it"
		}
		if v.kind == KindString && strings.TrimSpace(v.text) != v.text {
			trimmed := String(strings.TrimSpace(v.text))
			if compiled := compileClause(c, selectors{}); compiled.compare(&trimmed) == stateHit {
				return seen + " has leading or trailing white space"
			}
		}
	}
	if c.Operator == OpBefore || c.Operator == OpAfter {
		for _, one := range append([]Value{*v}, c.Values...) {
			if why := c.lintValue(one); why != "" {
				return why
			}
		}
	}
	return ""
}

// diagnoseSegments diagnoses the lists and the clauses of the segments that c refers to.
func (ev *evaluation) diagnoseSegments(c *Clause) string {
	for _, key := range c.Values {
		compiled, _, ok := ev.snapshot.Segment(key.text)
		if !ok {
			return "segment not found: " + key.text
		}
		if len(compiled.record) > maxDiagnosedSegment {
			continue
		}
		segment, err := SegmentOf(compiled.Record())
		if err != nil {
			continue
		}
		if why := ev.diagnoseLists(segment); why != "" {
			return "in segment " + key.text + ", " + why
		}
		for _, r := range segment.Rules {
			for inner := range AllClauses(r.If) {
				if inner.Attribute != "" { // nested segments are not followed
					if why := ev.diagnose(inner); why != "" {
						return "in segment " + key.text + ", " + inner.Attribute + " " + inner.Operator + ": " + why
					}
				}
			}
		}
	}
	return ""
}

// diagnoseLists returns a hint if a segment's lists lack the context's key but have a similar key, or if their attribute is misspelled.
func (ev *evaluation) diagnoseLists(s *Segment) string {
	by, keys := cmp.Or(s.By, targetingKey), slices.Concat(s.Include, s.Exclude)
	if len(keys) == 0 {
		return ""
	}
	sel, _ := parseSelector(by)
	v := ev.find(&sel)
	if v == nil {
		if why := ev.suggestAttribute(by); why != "" {
			return by + " is missing: " + why
		}
		return ""
	}
	if v.kind != KindString || slices.Contains(keys, v.text) {
		return ""
	}
	for _, key := range keys {
		if strings.EqualFold(strings.TrimSpace(key), strings.TrimSpace(v.text)) {
			return by + " " + truncatedJSON(*v) + " differs from the listed key " + truncatedJSON(String(key)) +
				" only in case or white space; keys must match exactly"
		}
	}
	return ""
}

// suggestAttribute returns a hint if the context has an attribute similar to a reference that matched nothing:
//
//	user.plan   there is an object user; write /user/plan
//	userPlan    the context has "user_plan"; use the same spelling
func (ev *evaluation) suggestAttribute(reference string) string {
	if object, _, dotted := strings.Cut(reference, "."); dotted && !strings.HasPrefix(reference, "/") {
		pointer := "/" + strings.ReplaceAll(reference, ".", "/")
		if sel, ok := parseSelector(pointer); ok && ev.find(&sel) != nil {
			return "there is an object " + object + "; write " + pointer
		}
	}
	plain := func(name string) string {
		return strings.NewReplacer("_", "", "-", "", " ", "").Replace(strings.ToLower(name))
	}
	for _, a := range ev.context.Attributes {
		if plain(a.Name) == plain(reference) && a.Value.kind != KindNull {
			return "the context has " + string(String(a.Name).AppendJSON(nil)) + "; use the same spelling"
		}
	}
	return ""
}

// truncatedJSON returns v as JSON, truncated to 80 bytes.
func truncatedJSON(v Value) string {
	text := string(v.AppendJSON(nil))
	if len(text) > 80 {
		text = strings.ToValidUTF8(text[:77], "") + "..."
	}
	return text
}
