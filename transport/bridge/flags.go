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

// HashSpace is the number of places that a split divides.
const HashSpace = 1 << 32

// Attributes with a meaning of their own.
const (
	TargetingKey = "targetingKey"
	CurrentTime  = "currentTime" // what imported flags ask in place of a clock; the clients of other systems have one
)

// ConfigVariant names the one value of a config: clients take a value only together with a variant.
const ConfigVariant = "default"

// Constant is the result of a flag that answers everybody alike, or nil. It sees through prerequisites, so that a kill also reaches the
// flags that depend on the killed one.
func Constant(s *evaluator.Snapshot, flag *evaluator.Compiled) *evaluator.Result {
	if flag.Constant() != nil || len(flag.References().Flags) == 0 {
		return flag.Constant()
	}
	f, err := evaluator.FlagOf(flag.Record())
	if err != nil {
		return nil // whoever translates it meets the error again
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

// Active finds a flag that others can depend on; nil if it is missing, archived, disabled or killed, or a config.
func Active(s *evaluator.Snapshot, key string) *evaluator.Compiled {
	flag, _, ok := s.Flag(key)
	if !ok || flag.Archived() || flag.Kind() == evaluator.KindConfig || Off(flag.Constant()) {
		return nil
	}
	return flag
}

// Off tells whether a result is that of a flag that is disabled or killed, or lacks a prerequisite. r may be nil.
func Off(r *evaluator.Result) bool {
	return r != nil && (r.Reason == evaluator.ReasonDisabled || r.Reason == evaluator.ReasonPrerequisiteFailed || r.Label == evaluator.LabelKill)
}

// Members is one clause that holds for the members of a segment.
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
		c := evaluator.Clause{Attribute: cmp.Or(segment.By, TargetingKey), Operator: evaluator.OpIn, Coerce: true, Scalar: true, Negate: not, IfMissing: not}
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

// Pieces are the ranges of a split in the order of their places, with neighbours of one variant joined.
func Pieces(split *evaluator.Split) (pieces []evaluator.Range) {
	for _, r := range slices.SortedFunc(slices.Values(split.Ranges), func(a, b evaluator.Range) int { return cmp.Compare(a.From, b.From) }) {
		if n := len(pieces); n > 0 && pieces[n-1].Variant == r.Variant {
			pieces[n-1].To = r.To
		} else {
			pieces = append(pieces, r)
		}
	}
	return pieces
}

// maxWork bounds the clauses and values of one flag, with its segments and prerequisites written out.
const maxWork = 200_000

// Translation is the state that all protocols share while they translate one flag. Translation goes on after a refusal, so callers need
// no error checks; the first refusal is kept.
type Translation struct {
	Snapshot *evaluator.Snapshot // has what the flag refers to
	Where    string              // the part that is being translated, such as `rule "beta"`
	Err      error               // why the flag is left out
	work     int
}

// Refuse records why the protocol cannot express the flag.
func (t *Translation) Refuse(format string, args ...any) {
	if t.Err == nil {
		t.Err = fmt.Errorf("%s: %s", t.Where, fmt.Sprintf(format, args...))
	}
}

// Afford charges n clauses or values to the flag's budget. It returns false once the flag is refused, which ends the recursion.
func (t *Translation) Afford(n int) bool {
	if t.work += n; t.work > maxWork {
		t.Refuse("with its segments and prerequisites written out, the flag has more than %d clauses and values", maxWork)
	}
	return t.Err == nil
}

// Salt is what a hash profile puts before and behind the key.
func Salt(salt string) (prefix, suffix string) {
	if at := strings.LastIndex(salt, evaluator.KeyMark); at >= 0 {
		return salt[:at], salt[at+len(evaluator.KeyMark):]
	}
	return salt, ""
}

// Share is the places that a value of the operator share names, such as 20% or 20-45.5%.
func Share(v evaluator.Value) (from, to uint64) {
	place := func(percent string) uint64 {
		n, _ := strconv.ParseFloat(percent, 64) // the clause was checked
		return uint64(math.Ceil(math.Round(n*1000) * HashSpace / 100_000))
	}
	first, last, both := strings.Cut(strings.TrimSuffix(v.AsString(), "%"), "-")
	if !both {
		return 0, place(first)
	}
	return place(first), place(last)
}

// Text is a value as coerce compares it.
func Text(v evaluator.Value) string {
	if v.Kind() == evaluator.KindString {
		return v.AsString()
	}
	return string(v.AppendJSON(nil))
}
