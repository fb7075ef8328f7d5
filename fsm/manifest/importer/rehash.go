package importer

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
)

// AnnotationRehashed marks a definition that has left its hash profile, so that later imports do not bring it back.
const AnnotationRehashed = "import.rehashed"

// Move is one percentage that is drawn anew.
type Move struct {
	Object string  `json:"object"` // such as "flag checkout"
	Place  string  `json:"place"`  // such as "rule beta"
	Hash   string  `json:"hash"`   // the profile that it had
	Share  float64 `json:"share"`  // of those who get there, the part that is expected to change sides, from 0 to 1
}

// Rehash puts the definitions with the chosen values of AnnotationSource on hoist's own hash, in place. It returns those that changed.
func Rehash(content fsm.Content, sources map[string]bool) (changed fsm.Content, moves []Move) {
	for _, f := range content.Flags {
		if !sources[f.Annotations[AnnotationSource]] {
			continue
		}
		r := rehasher{object: "flag " + f.Key}
		for _, rule := range f.Rules {
			r.shares("rule "+rule.ID, rule.If)
			r.split("rule "+rule.ID, rule.Then.Split)
		}
		if f.Default != nil {
			r.split("default", f.Default.Split)
		}
		if f.Annotations[AnnotationRehashed] = "true"; len(r.moves) > 0 {
			changed.Flags, moves = append(changed.Flags, f), append(moves, r.moves...)
		}
	}
	for _, s := range content.Segments {
		if !sources[s.Annotations[AnnotationSource]] {
			continue
		}
		r := rehasher{object: "segment " + s.Key}
		for i, rule := range s.Rules {
			r.shares(fmt.Sprint("rule ", i+1), rule.If)
		}
		if s.Annotations[AnnotationRehashed] = "true"; len(r.moves) > 0 {
			changed.Segments, moves = append(changed.Segments, s), append(moves, r.moves...)
		}
	}
	return changed, slices.Compact(moves) // a rollout may be drawn by several attributes in turn
}

// rehasher changes one definition.
type rehasher struct {
	object string
	moves  []Move
}

func (r *rehasher) shares(place string, clauses []evaluator.Clause) {
	for c := range evaluator.AllClauses(clauses) {
		if c.Operator == evaluator.OpShare {
			in := evaluator.Drawn([]evaluator.Clause{*c})
			r.draw(place, &c.Hash, &c.Salt, []evaluator.Weight{{Weight: in}, {Weight: units - in}})
		}
	}
}

func (r *rehasher) split(place string, s *evaluator.Split) {
	if s != nil {
		r.draw(place, &s.Hash, &s.Salt, s.Weights)
	}
}

// draw switches one percentage to hoist's hash. The old profile and salt go into the new salt, so percentages that chose the same users
// still do. Old and new hash are independent: the chance to keep one's variant is the sum of the squared shares.
func (r *rehasher) draw(place string, hash, salt *string, sides []evaluator.Weight) {
	if *hash == "" || *hash == evaluator.HashMurmur3 {
		return
	}
	stay := 0.0
	for _, side := range sides {
		stay += float64(side.Weight) * float64(side.Weight)
	}
	r.moves = append(r.moves, Move{Object: r.object, Place: place, Hash: *hash, Share: (units*units - stay) / (units * units)})
	*hash, *salt = "", *hash+":"+strings.ReplaceAll(*salt, evaluator.KeyMark, "")
}
