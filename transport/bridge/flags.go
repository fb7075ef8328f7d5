package bridge

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// HashSpace is the number of hash values that a split divides among variants.
const HashSpace = 1 << 32

// Context attributes with special meaning.
const (
	TargetingKey = "targetingKey"
	CurrentTime  = "currentTime" // imported flags read the time from this attribute; other systems' clients use their own clock
)

// ConfigVariant is the variant name for a config's value, because clients accept a value only with a variant.
const ConfigVariant = "default"

// Constant returns a flag's result if it is the same for all contexts, and otherwise nil. It follows prerequisites, so that a kill also
// reaches the flags that depend on the killed flag.
func Constant(s *evaluator.Snapshot, flag *evaluator.Compiled) *evaluator.Result {
	if flag.Constant() != nil || len(flag.References().Flags) == 0 {
		return flag.Constant()
	}
	f, err := evaluator.FlagOf(flag.Record())
	if err != nil {
		return nil // the translator reports the same error
	}
	for _, p := range f.Prerequisites {
		other := Active(s, p.Flag)
		if other != nil {
			if r := Constant(s, other); r == nil || slices.Contains(p.Variants, r.Variant) {
				continue
			}
		}
		return s.Outcome(flag, &evaluator.Context{})
	}
	return nil
}

// Active returns a flag that can satisfy a prerequisite, or nil if it is missing, archived, disabled, killed or a config.
func Active(s *evaluator.Snapshot, key string) *evaluator.Compiled {
	flag, _, ok := s.Flag(key)
	if !ok || flag.Archived() || flag.Kind() == evaluator.KindConfig || Off(flag.Constant()) {
		return nil
	}
	return flag
}

// Off reports whether r is the result of a disabled or killed flag, or of a failed prerequisite. r may be nil.
func Off(r *evaluator.Result) bool {
	return r != nil &&
		(r.Reason == evaluator.ReasonDisabled || r.Reason == evaluator.ReasonPrerequisiteFailed || r.Label == evaluator.LabelKill)
}

// Members returns a single clause that matches the members of a segment.
func Members(s *evaluator.Snapshot, key string) (evaluator.Clause, error) {
	rules := evaluator.Clause{Operator: evaluator.OpAny}
	compiled, _, ok := s.Segment(key)
	if !ok {
		return rules, nil
	}
	segment, err := evaluator.SegmentOf(compiled.Record())
	if err != nil {
		return rules, err
	}
	for _, r := range segment.Rules {
		rules.Clauses = append(rules.Clauses, evaluator.Clause{Operator: evaluator.OpAll, Clauses: r.If})
	}
	listed := func(keys []string, not bool) evaluator.Clause {
		c := evaluator.Clause{
			Attribute: cmp.Or(segment.By, TargetingKey),
			Operator:  evaluator.OpIn,
			Coerce:    true,
			Scalar:    true,
			Negate:    not,
			IfMissing: not,
		}
		for _, key := range keys {
			c.Values = append(c.Values, evaluator.String(key))
		}
		return c
	}
	if len(segment.Exclude) > 0 {
		rules = evaluator.Clause{Operator: evaluator.OpAll, Clauses: []evaluator.Clause{listed(segment.Exclude, true), rules}}
	}
	if len(segment.Include) > 0 {
		rules = evaluator.Clause{Operator: evaluator.OpAny, Clauses: []evaluator.Clause{listed(segment.Include, false), rules}}
	}
	return rules, nil
}

// Pieces returns a split's ranges in hash order, merging adjacent ranges of the same variant.
func Pieces(split *evaluator.Split) (pieces []evaluator.Range) {
	byStart := func(a, b evaluator.Range) int { return cmp.Compare(a.From, b.From) }
	for _, r := range slices.SortedFunc(slices.Values(split.Ranges), byStart) {
		if n := len(pieces); n > 0 && pieces[n-1].Variant == r.Variant {
			pieces[n-1].To = r.To
		} else {
			pieces = append(pieces, r)
		}
	}
	return pieces
}

// maxWork limits the clauses and values of one flag after its segments and prerequisites are inlined.
const maxWork = 200_000

// Translation is the protocol-independent state for translating one flag. It keeps the first error and lets translation continue, so
// intermediate steps need no error checks.
type Translation struct {
	Snapshot *evaluator.Snapshot // resolves the flag's references
	Where    string              // the part that is being translated, such as `rule "beta"`
	Err      error               // why the flag is omitted
	work     int
}

// Reject records why the protocol cannot express the flag.
func (t *Translation) Reject(format string, args ...any) {
	if t.Err == nil {
		t.Err = fmt.Errorf("%s: %s", t.Where, fmt.Sprintf(format, args...))
	}
}

// Charge charges n clauses or values to the flag's budget. It returns false once an error is recorded, which ends the recursion.
func (t *Translation) Charge(n int) bool {
	t.work += n
	if t.work > maxWork {
		t.Reject("with its segments and prerequisites written out, the flag has more than %d clauses and values", maxWork)
	}
	return t.Err == nil
}

// Salt splits a salt into the prefix and suffix that a hash profile puts around the key.
func Salt(salt string) (prefix, suffix string) {
	if at := strings.LastIndex(salt, evaluator.KeyPlaceholder); at >= 0 {
		return salt[:at], salt[at+len(evaluator.KeyPlaceholder):]
	}
	return salt, ""
}

// Share returns the hash range for a value of the operator `share`, such as 20% or 20-45.5%.
func Share(v evaluator.Value) (from, to uint64) {
	position := func(percent string) uint64 {
		n, _ := strconv.ParseFloat(percent, 64) // the clause was validated
		return uint64(math.Ceil(math.Round(n*1000) * HashSpace / 100_000))
	}
	first, last, both := strings.Cut(strings.TrimSuffix(v.AsString(), "%"), "-")
	if !both {
		return 0, position(first)
	}
	return position(first), position(last)
}

// Text returns the string form of a value that coerce compares.
func Text(v evaluator.Value) string {
	if v.Kind() == evaluator.KindString {
		return v.AsString()
	}
	return string(v.AppendJSON(nil))
}
