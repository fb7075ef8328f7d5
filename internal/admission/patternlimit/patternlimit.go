// Package patternlimit limits the compiled size of the regular expressions in a new flag or segment. The limit applies before a write is
// proposed, and is not part of Flag.Check, because stored definitions and log entries may exceed it.
package patternlimit

import (
	"fmt"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/pattern"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// maxBytes is the limit for all patterns of one definition. A Unicode class such as \pL takes about 5 KiB.
const maxBytes = 128 << 10

// Check returns an INVALID error for the first flag or segment in the commands whose patterns exceed the limit. A definition may stay as
// large as it is in state, which may be nil.
func Check(state *fsm.State, commands ...fsm.Command) error {
	for _, command := range commands {
		var err error
		switch c := command.(type) {
		case fsm.Batch:
			err = Check(state, c.Commands...)
		case fsm.OpenChange:
			err = Check(state, c.Commands...)
		case fsm.EditChange:
			err = Check(state, c.Commands...)
		case fsm.PutFlag:
			err = checkSize(state, c.Scope, model.ObjectFlag, c.Flag.Key, flagBytes(c.Flag))
		case fsm.PutSegment:
			err = checkSize(state, c.Scope, model.ObjectSegment, c.Segment.Key, segmentBytes(c.Segment))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func checkSize(state *fsm.State, scope model.Scope, kind model.ObjectKind, key string, bytes int) error {
	if bytes <= maxBytes || bytes <= storedBytes(state, scope, kind, key) {
		return nil
	}
	return scope.Target(kind, key).Annotate(&model.Error{
		Kind:   model.KindInvalid,
		Op:     "write",
		Detail: "the patterns are too large",
		Problems: evaluator.Problems{{Field: "/rules", Code: string(kind) + ".patterns", Message: fmt.Sprintf(
			`the patterns take %d KiB when compiled, and the limit is %d KiB; repeat a Unicode class with a count, as in \pL{3}, or use fewer`,
			bytes>>10+1,
			maxBytes>>10,
		)}},
	})
}

// storedBytes returns the size of the patterns in a stored definition, or 0 if there is none.
func storedBytes(state *fsm.State, scope model.Scope, kind model.ObjectKind, key string) int {
	if state == nil {
		return 0
	}
	env, ok := state.Environment(scope.Tenant, scope.Environment)
	if !ok {
		return 0
	}
	if stored, ok := env.Flag(key); ok && kind == model.ObjectFlag {
		if f, err := evaluator.FlagOf(stored.Record); err == nil {
			return flagBytes(f)
		}
	}
	if stored, ok := env.Segment(key); ok && kind == model.ObjectSegment {
		if s, err := evaluator.SegmentOf(stored.Record); err == nil {
			return segmentBytes(s)
		}
	}
	return 0
}

func flagBytes(f *evaluator.Flag) int {
	var total sum
	for i := range f.Rules {
		total.add(f.Rules[i].If)
	}
	return total.bytes
}

func segmentBytes(s *evaluator.Segment) int {
	var total sum
	for _, rule := range s.Rules {
		total.add(rule.If)
	}
	return total.bytes
}

// sum adds up the patterns of one definition. It skips those that Flag.Check and Segment.Check reject.
type sum struct{ patterns, bytes int }

func (s *sum) add(clauses []evaluator.Clause) {
	for clause := range evaluator.AllClauses(clauses) {
		if clause.Operator != evaluator.OpMatches {
			continue
		}
		for _, value := range clause.Values {
			text := value.AsString()
			s.patterns++
			if s.patterns > evaluator.MaxExtendedPatterns || len(text) > evaluator.MaxPatternBytes {
				return
			}
			if clause.IgnoreCase {
				text = "(?i)" + text
			}
			if size, err := pattern.Measure(text); err == nil {
				s.bytes += size.Bytes
			}
		}
	}
}
