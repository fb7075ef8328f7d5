package evaluator

import (
	"strconv"
	"strings"
)

// Explanation is an evaluation result with a trace of its steps, in evaluation order. The API returns it as JSON. It reports every clause
// of every evaluated rule, so it also shows why a rule did not match.
//
// For a user on the free plan, the example in the documentation of Flag has these steps:
//
//	rule pro   no-match   plan in is false
//	default    match      no rule matched              and the bucket of the split
type Explanation struct {
	Key      string `json:"key"`
	Revision uint64 `json:"revision"` // revision of the evaluated snapshot
	Result   Result `json:"result"`
	Steps    []Step `json:"steps"`
}

// Step is one prerequisite, rule or default, or the fact that the flag is disabled.
type Step struct {
	Kind    string       `json:"kind"`         // disabled, prerequisite, rule or default
	ID      string       `json:"id,omitempty"` // rule ID, or key of the prerequisite
	Outcome string       `json:"outcome"`      // match, no-match, skipped or not-reached
	Why     string       `json:"why"`
	Clauses []ClauseStep `json:"clauses,omitempty"`
	Bucket  *BucketStep  `json:"bucket,omitempty"`
}

// ClauseStep records the input and result of one clause.
type ClauseStep struct {
	Index     int    `json:"index"` // position of the clause in its rule, from 0
	Attribute string `json:"attribute,omitempty"`
	Operator  string `json:"operator"`
	Negate    bool   `json:"negate,omitempty"`
	Asked     string `json:"asked,omitempty"` // JSON of the clause's values, segments or variants; long lists are truncated
	Seen      string `json:"seen,omitempty"`  // JSON of the attribute (management callers only), or the variant of a prerequisite
	State     string `json:"state"`           // match, no-match, missing or unusable
	Result    bool   `json:"result"`          // after negate and ifMissing

	Membership string `json:"membership,omitempty"` // for the operator segment: the list or the rules that decided

	Dialect string        `json:"dialect,omitempty"` // non-default options of the clause, such as "as number, ifMissing"
	Clauses *[]ClauseStep `json:"clauses,omitempty"` // nested clauses of any and all; a pointer keeps the struct comparable
}

// BucketStep records how a split bucketed the context.
type BucketStep struct {
	By      string    `json:"by"`  // the attribute whose value was hashed
	Key     string    `json:"key"` // the attribute's value, as a string
	Salt    string    `json:"salt"`
	Hash    uint32    `json:"hash"`    // hash of the salt and key
	Unit    int       `json:"unit"`    // grid unit, from 0 to 99,999
	Range   [2]uint64 `json:"range"`   // [from, to) of the hash space
	Variant string    `json:"variant"` // empty: evaluation continues with the next rule

	Profile string `json:"profile,omitempty"` // hash profile; empty for the default hash
}

// The outcomes of a step.
const (
	outcomeMatch      = "match"
	outcomeNoMatch    = "no-match"
	outcomeSkipped    = "skipped"
	outcomeNotReached = "not-reached"
)

// Explain runs the same code as Evaluate and returns the same Result, together with a trace of the steps.
func (s *Snapshot) Explain(key string, c *Context) *Explanation {
	e := &Explanation{Key: key, Revision: s.revision, Result: s.Evaluate(key, c), Steps: []Step{}}
	f, _, ok := s.Flag(key)
	if !ok || f.archived {
		return e
	}
	t := &trace{}
	q := evaluation{snapshot: s, context: c, key: c.keyValue(), trace: t}
	e.Result = *q.evaluateFlag(f, 0)
	e.Result.Revision = s.revision
	e.Steps = t.steps
	// A second evaluation without a trace: the search for causes must not add steps.
	e.annotate(f.record, &evaluation{snapshot: s, context: c, key: c.keyValue()})
	return e
}

// maxExplainedValues limits the values shown per clause. A clause can have 10,000.
const maxExplainedValues = 5

// annotate adds the clauses' values and likely causes of unexpected results to the rule steps. It decodes the flag's record, because
// compiled matchers do not keep the values in a readable form.
func (e *Explanation) annotate(record []byte, q *evaluation) {
	f, err := DecodeFlag(record)
	if err != nil {
		return // the trace is still valid without annotations
	}
	rules := f.Rules
	for i := range e.Steps {
		step := &e.Steps[i]
		if step.Kind != "rule" || len(rules) == 0 {
			continue
		}
		for j := range step.Clauses {
			step.Clauses[j].describe(&rules[0].If[j], q)
		}
		step.appendCause(rules[0].If, q)
		rules = rules[1:]
	}
}

// describe fills in the fields that come from the clause's definition, and the steps of nested clauses.
func (s *ClauseStep) describe(from *Clause, q *evaluation) {
	s.Negate, s.Asked, s.Dialect = from.Negate, formatValues(from.Values), from.dialect()
	if from.Operator == OpSegment {
		s.Membership = q.describeMembership(from.Values)
	}
	if from.Operator != OpAny && from.Operator != OpAll {
		return
	}
	t := &trace{}
	inner := evaluation{snapshot: q.snapshot, context: q.context, key: q.key, trace: t}
	inner.clausesMatch(compileClauses(from.Clauses, selectors{}), 0, 0)
	for i := range t.clauses {
		t.clauses[i].describe(&from.Clauses[i], q)
	}
	s.Clauses = &t.clauses
}

func (c *Clause) dialect() string {
	var words []string
	add := func(set bool, word string) {
		if set {
			words = append(words, word)
		}
	}
	add(c.Hash != "", "hash "+c.Hash)
	add(c.As != "", "as "+c.As)
	add(c.Coerce, "coerce")
	add(c.IgnoreCase, "ignoreCase")
	add(c.Scalar, "scalar")
	add(c.IfMissing, "ifMissing")
	return strings.Join(words, ", ")
}

// appendCause appends a diagnosis to Why. For a rule that did not match, it diagnoses the first false clause. For a rule that matched, it
// uses the first clause that has a diagnosis.
func (s *Step) appendCause(clauses []Clause, q *evaluation) {
	for _, step := range s.Clauses {
		if step.Result && s.Outcome != outcomeMatch {
			continue
		}
		why := q.diagnose(&clauses[step.Index])
		if why != "" {
			s.Why += "; " + why
		}
		if why != "" || s.Outcome != outcomeMatch {
			return
		}
	}
}

func formatValues(values []Value) string {
	if len(values) == 0 {
		return ""
	}
	text := []byte{'['}
	for i := range values[:min(len(values), maxExplainedValues)] {
		if i > 0 {
			text = append(text, ',')
		}
		text = values[i].AppendJSON(text)
	}
	text = append(text, ']')
	if more := len(values) - maxExplainedValues; more > 0 {
		return string(text) + " and " + strconv.Itoa(more) + " more"
	}
	return string(text)
}

// trace collects the steps of one evaluation.
type trace struct {
	steps   []Step
	clauses []ClauseStep // of the current rule
}

func (t *trace) add(kind, id, outcome, why string) *Step {
	t.steps = append(t.steps, Step{Kind: kind, ID: id, Outcome: outcome, Why: why})
	return &t.steps[len(t.steps)-1]
}

// recordConstant records the step of a flag with a constant result.
func (t *trace) recordConstant(f *Compiled) {
	switch r := f.constant; {
	case r.Label == LabelKill:
		t.add("default", "", outcomeMatch, "the flag is killed; "+describeServed(r, "its off variant"))
	case r.Reason == ReasonDisabled:
		t.add("disabled", "", outcomeMatch, "the flag is not enabled; "+describeServed(r, "its off variant"))
	case f.kind == KindConfig:
		t.add("default", "", outcomeMatch, "a config serves its value")
	default:
		t.add("default", "", outcomeMatch, "the flag has neither enabled rules nor prerequisites; "+describeServed(r, "its default"))
	}
}

func describeServed(r *Result, what string) string {
	if r.Variant == "" {
		return "the application's own default is used"
	}
	return "this flag serves " + what + " " + r.Variant
}

// recordPrerequisite records the i-th prerequisite of f. If it is not met, it also records the remaining steps as skipped or not reached.
func (t *trace) recordPrerequisite(q *evaluation, i int, f *Compiled, met bool) {
	p := &f.prerequisites[i]
	if met {
		t.add("prerequisite", p.flag.key, outcomeMatch, "it is enabled and serves a required variant")
		return
	}
	t.add("prerequisite", p.flag.key, outcomeNoMatch, q.unmetReason(p)+"; so "+describeServed(f.failed, "its off variant"))
	for _, later := range f.prerequisites[i+1:] {
		t.add("prerequisite", later.flag.key, outcomeNotReached, "an earlier prerequisite is not met")
	}
	for j := range f.rules {
		t.add("rule", f.rules[j].id, outcomeSkipped, "a prerequisite is not met")
	}
	t.add("default", "", outcomeSkipped, "a prerequisite is not met")
}

// unmetReason returns why a prerequisite is not met.
func (ev *evaluation) unmetReason(p *prerequisite) string {
	f, _, ok := ev.snapshot.Flag(p.flag.key)
	switch {
	case !ok || f.archived:
		return "flag not found"
	case f.constant != nil && f.constant.Label == LabelKill:
		return "the flag is killed"
	case !f.enabled:
		return "the flag is not enabled"
	}
	again := evaluation{snapshot: ev.snapshot, context: ev.context, key: ev.key}
	r := again.otherFlag(p.flag, 0)
	switch {
	case r == nil:
		return "the chain of prerequisites is too deep"
	case r.ErrorCode != "":
		return "the flag returns " + string(r.ErrorCode)
	case r.Variant == "":
		return "the flag serves no variant"
	}
	return "the flag serves " + r.Variant
}

func (t *trace) openRule() { t.clauses = nil }

// recordClause records the input and result of a clause. A prerequisite clause evaluates the other flag again, because the evaluation does
// not keep that flag's variant.
func (t *trace) recordClause(i int, c *clause, q *evaluation, s clauseState, result bool) {
	step := ClauseStep{Index: i, Attribute: c.attribute, Operator: c.operator, State: s.text(), Result: result}
	switch c.operator {
	case OpSegment, OpAny, OpAll:
	case OpPrerequisite:
		again := evaluation{snapshot: q.snapshot, context: q.context, key: q.key}
		if r := again.otherFlag(c.relation.flag, 0); r != nil && r.ErrorCode == "" {
			step.Seen = r.Variant
		}
	default:
		if v := q.find(c.by); v != nil {
			step.Seen = string(v.AppendJSON(nil))
		}
	}
	t.clauses = append(t.clauses, step)
}

func (s clauseState) text() string {
	switch s {
	case stateMissing:
		return "missing"
	case stateUnusable:
		return "unusable"
	case stateHit:
		return "match"
	}
	return "no-match"
}

// closeRule records the outcome of a rule. matched reports whether all clauses were true, and result is what the rule serves, if anything.
func (t *trace) closeRule(r *rule, q *evaluation, matched bool, result *Result) {
	step := t.add("rule", r.id, outcomeNoMatch, "")
	step.Clauses = t.clauses
	switch {
	case !matched:
		step.Why = firstFalse(t.clauses)
		return
	case result == nil:
		if t.recordBucket(step, r.then.split, q); step.Bucket != nil {
			step.Why = "every clause is true, but this bucket has no variant, so evaluation continues with the next rule"
		} else {
			step.Why = "every clause is true, but " + r.then.split.missingKey(q)
		}
		return
	}
	step.Outcome, step.Why = outcomeMatch, "every clause is true"
	if len(r.clauses) == 0 {
		step.Why = "a rule without clauses always matches"
	}
	if r.then.split != nil {
		t.recordBucket(step, r.then.split, q)
	}
}

// firstFalse describes the first false clause of a rule.
func firstFalse(clauses []ClauseStep) string {
	for _, c := range clauses {
		if c.Result {
			continue
		}
		what := c.Operator
		if c.Attribute != "" {
			what = c.Attribute + " " + what
		}
		if c.State == "missing" {
			return what + " is false: the attribute or prerequisite result is missing"
		}
		return what + " is false"
	}
	return ""
}

// notReached lists the rules after the one that decided, and the default.
func (t *trace) notReached(f *Compiled, from int) {
	for i := from; i < len(f.rules); i++ {
		t.add("rule", f.rules[i].id, outcomeNotReached, "an earlier rule matched")
	}
	t.add("default", "", outcomeNotReached, "a rule matched")
}

func (t *trace) recordDefault(f *target, q *evaluation, result *Result) {
	step := t.add("default", "", outcomeMatch, "no rule matched")
	if f.split == nil {
		return
	}
	if result.ErrorCode != "" {
		step.Outcome = outcomeNoMatch
		step.Why = f.split.missingKey(q)
		return
	}
	t.recordBucket(step, f.split, q)
}

// missingKey explains why the context has no bucketing key for the split.
func (s *split) missingKey(q *evaluation) string {
	if v := q.find(s.by); v != nil {
		return "the split cannot bucket by " + s.name + " " + truncatedJSON(*v) + "; send a non-empty string"
	}
	return "the split needs " + s.name + ", which the context does not have"
}

// recordBucket records the context's bucket in a split, or that the context has no bucketing key.
func (t *trace) recordBucket(step *Step, s *split, q *evaluation) {
	var buf [numberBufferSize]byte
	key, ok := s.profile.key(q.find(s.by), &buf)
	if !ok {
		step.Why += "; the context has no usable " + s.name + ", so the split serves its variant for missing keys"
		return
	}
	hash := s.hash(key)
	i := s.piece(hash)
	to := uint64(hashSpace)
	if i+1 < len(s.pieces) {
		to = uint64(s.pieces[i+1].from)
	}
	variant := ""
	if s.pieces[i].result != nil {
		variant = s.pieces[i].result.Variant
	}
	// The key is copied because a numeric key points into the stack buffer.
	step.Bucket = &BucketStep{
		By: s.name, Key: string([]byte(key)), Salt: s.salt, Hash: hash, Unit: Unit(hash),
		Range: [2]uint64{uint64(s.pieces[i].from), to}, Variant: variant,
	}
	if s.profile != nil {
		step.Bucket.Profile = s.profile.name
	}
}
