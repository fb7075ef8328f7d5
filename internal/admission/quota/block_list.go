package quota

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
)

// maxExemptKeys is the number of keys that one write can add to a block list above the quota.
const maxExemptKeys = 100

// blocksFewUsers reports whether an edit only adds a few keys to a block list. That is a segment which flags use only to keep users off.
func blocksFewUsers(state *fsm.State, c fsm.EditMembers) bool {
	env, ok := state.Environment(c.Tenant, c.Environment)
	if !ok || len(c.Add) > maxExemptKeys {
		return false
	}
	search := useSearch{state: state, env: env, visited: map[segmentChange]bool{}}
	search.follow(segmentChange{c.Key, true})
	return search.blocks && !search.allows
}

// segmentChange is a segment that gains users, or that loses them.
type segmentChange struct {
	key   string
	gains bool
}

// useSearch finds what the rules of flags do with the new members of a segment.
type useSearch struct {
	state   *fsm.State
	env     *fsm.Environment
	visited map[segmentChange]bool

	blocks bool // they enter a rule that serves the off variant, or leave another rule
	allows bool // the opposite
}

func (s *useSearch) follow(change segmentChange) {
	if s.visited[change] {
		return
	}
	s.visited[change] = true
	for _, node := range s.env.Referrers(model.ObjectSegment, change.key) {
		if key, isFlag := itemnode.CutFlag(node); isFlag {
			record, _ := s.env.Flag(key) // a referrer exists
			s.addFlag(s.state.Decode(record), change)
		} else if key, isSegment := itemnode.CutSegment(node); isSegment {
			record, _ := s.env.Segment(key)
			for _, rule := range record.Segment().Rules {
				for _, gains := range gainsOf(rule.If, change) {
					s.follow(segmentChange{key, gains})
				}
			}
		}
	}
}

func (s *useSearch) addFlag(f *evaluator.Flag, change segmentChange) {
	for _, rule := range f.WithoutDisabledRules().Rules {
		servesOff := rule.Then.Split == nil && rule.Then.Variant == f.Off
		for _, gains := range gainsOf(rule.If, change) {
			s.blocks, s.allows = s.blocks || gains == servesOff, s.allows || gains != servesOff
		}
	}
}

// gainsOf returns, for each clause that names the changed segment, whether that clause matches more users.
func gainsOf(clauses []evaluator.Clause, change segmentChange) (gains []bool) {
	for _, clause := range clauses {
		if clause.Operator == evaluator.OpSegment && slices.ContainsFunc(clause.Values, evaluator.String(change.key).Equal) {
			gains = append(gains, change.gains != clause.Negate)
		}
	}
	return gains
}
