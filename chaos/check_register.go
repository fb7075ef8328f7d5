package chaos

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/hoistflags/hoist/fsm/model"
)

// checkTimeout bounds the search for a linearization of one history. A search that times out is a violation.
const checkTimeout = 60 * time.Second

// register is the state of one flag as clients have observed it. A write with an unknown outcome may leave a value whose revision is
// revealed by the next read:
//
//	put v1: unknown    the register is unchanged, or holds v1 at an open revision
//	read: v1 at 17     so the write was applied, at revision 17
type register struct {
	revision uint64 // 0 if the flag does not exist
	open     bool   // the revision is unknown, except that it differs from all earlier ones
	value    string
}

// step is one operation on one register.
type step struct {
	kind     Kind
	value    string
	expected uint64 // of a compare-and-set
	unknown  bool   // the write may have been applied, at any time after its call
	conflict bool   // the write was rejected because the flag had another revision
	revision uint64 // the revision that the write, read or rejection returned
}

// checkRegisters searches for a linearization of each flag's writes and linearizable reads. Kills, batches and deletions are checked
// against the model instead, which needs no search.
func checkRegisters(ops []Op) (out []Violation) {
	registers, loose := groupByRegister(ops), registerModel()
	register := loose.ToModel()
	for key, history := range registers {
		if porcupine.CheckOperationsTimeout(register, history, checkTimeout) != porcupine.Ok {
			out = append(out, newViolation(Linearizable, history[len(history)-1].Call,
				"the %d operations on flag %s are not linearizable", len(history), key))
		}
	}
	return out
}

// groupByRegister returns the operations to linearize, by flag.
func groupByRegister(ops []Op) map[string][]porcupine.Operation {
	// Flags with an operation that the register model does not cover are excluded.
	mixed := map[string]bool{}
	out := map[string][]porcupine.Operation{}
	for _, op := range mergeAttempts(ops) {
		for _, part := range op.Input.Parts {
			mixed[flagOf(part)] = true
		}
		switch op.Input.Kind {
		case Delete, Enable, Disable:
			mixed[flagOf(op.Input)] = true
		case Put, CAS, Read:
			if s, ok := stepOf(op); ok {
				end := op.Return
				if s.unknown {
					end = math.MaxInt64
				}
				key := flagOf(op.Input)
				out[key] = append(out[key], porcupine.Operation{ClientId: op.Client, Input: s, Call: op.Call, Return: end})
			}
		}
	}
	for key := range mixed {
		delete(out, key)
	}
	for _, list := range out {
		slices.SortFunc(list, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	}
	return out
}

// mergeAttempts combines the attempts of each request into one operation, which took effect between the first call and the first final
// response.
func mergeAttempts(ops []Op) []Op {
	var out []Op
	at := map[string]int{}
	for _, op := range ops {
		i, again := at[op.Request]
		if op.Request == "" || !again {
			at[op.Request] = len(out)
			out = append(out, op)
			continue
		}
		call := min(out[i].Call, op.Call)
		if settledBy(out[i], op) {
			out[i] = op
		}
		out[i].Call = call
	}
	return out
}

// settledBy reports whether a later attempt supersedes the outcome of op. A response from the state machine is final. An attempt that did
// not reach the log reveals nothing about earlier attempts.
func settledBy(op, again Op) bool {
	final := func(op Op) bool {
		return op.Outcome == OK || op.Outcome == Fail && storedCode(model.Kind(op.Result.Code))
	}
	switch {
	case final(op):
		return final(again) && again.Return < op.Return
	case op.Outcome == Unknown:
		return final(again)
	}
	return true
}

func flagOf(in Input) string { return in.Environment + "/" + in.Key }

// stepOf converts an operation to a step. It returns false for an operation that reveals nothing about the register, such as a failed read.
func stepOf(op Op) (step, bool) {
	s := step{kind: op.Input.Kind, value: op.Input.Value, revision: op.Result.Object}
	if op.Input.Expected != nil {
		s.expected = *op.Input.Expected
	}
	switch {
	case op.Input.Kind == Read:
		s.value = op.Result.Value
		if op.Result.Killed {
			s.value = "" // the kill hides the value
		}
		return s, op.Outcome == OK
	case op.Outcome == Unknown:
		s.unknown = true
		return s, true
	case op.Outcome == OK:
		return s, true
	}
	s.conflict, s.revision = true, op.Result.Current
	return s, op.Result.Code == string(model.KindConflict) || op.Result.Code == string(model.KindExists)
}

func registerModel() porcupine.NondeterministicModel {
	return porcupine.NondeterministicModel{
		Init:  func() []any { return []any{register{}} },
		Step:  func(state, input, _ any) []any { return input.(step).apply(state.(register)) },
		Equal: func(a, b any) bool { return a == b },
	}
}

// apply returns the states that the register may be in after the step, or none if the step is impossible.
func (s step) apply(r register) []any {
	switch {
	case s.kind == Read:
		return r.read(s)
	case s.conflict:
		return r.conflict(s)
	}
	if s.kind == CAS && !s.unknown && !r.open && r.revision != s.expected {
		return nil
	}
	done := register{revision: s.revision, value: s.value}
	if s.unknown {
		done.open, done.revision = true, 0
		if s.kind == CAS && !r.open && r.revision != s.expected {
			return []any{r}
		}
		return []any{r, done}
	}
	return []any{done}
}

// read returns the state after a read, which may reveal the revision of an earlier unknown write. It returns none if the read is
// impossible.
func (r register) read(s step) []any {
	if s.value != "" && s.revision > 0 && r.value != s.value || (s.revision == 0) != (r.revision == 0 && !r.open) {
		return nil
	}
	if r.open {
		r.open, r.revision = false, s.revision
	}
	if r.revision != s.revision {
		return nil
	}
	return []any{r}
}

// conflict returns the state after a rejected compare-and-set, which reveals a revision like a read.
func (r register) conflict(s step) []any {
	if r.open {
		if s.revision == 0 || s.revision == s.expected {
			return nil
		}
		r.open, r.revision = false, s.revision
	}
	if r.revision == s.expected || r.revision != 0 && r.revision != s.revision {
		return nil // for a missing flag, the rejection carries the node's revision instead
	}
	return []any{r}
}
