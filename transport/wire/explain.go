package wire

import (
	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// EncodeExplanation turns the steps of an explanation into messages, in the order in which they were taken.
func EncodeExplanation(e *evaluator.Explanation) []*hoistv1.ExplainStep {
	var out []*hoistv1.ExplainStep
	for _, step := range e.Steps {
		m := &hoistv1.ExplainStep{
			Kind:    step.Kind,
			Id:      step.ID,
			Outcome: step.Outcome,
			Why:     step.Why,
			Clauses: encodeClauseSteps(step.Clauses),
		}
		if b := step.Bucket; b != nil {
			m.Bucket = &hoistv1.ExplainBucket{
				By: b.By, Key: b.Key, Salt: b.Salt, Hash: b.Hash, Unit: int32(b.Unit), From: b.Range[0], To: b.Range[1], Variant: b.Variant,
				Profile: b.Profile,
			}
		}
		out = append(out, m)
	}
	return out
}

func encodeClauseSteps(steps []evaluator.ClauseStep) (out []*hoistv1.ExplainClause) {
	for _, c := range steps {
		m := &hoistv1.ExplainClause{
			Index: int32(c.Index), Attribute: c.Attribute, Operator: c.Operator, Negate: c.Negate, Asked: c.Asked,
			Seen: c.Seen, State: c.State, Result: c.Result, Dialect: c.Dialect, Membership: c.Membership,
		}
		if c.Clauses != nil {
			m.Clauses = encodeClauseSteps(*c.Clauses)
		}
		out = append(out, m)
	}
	return out
}
