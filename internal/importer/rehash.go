package importer

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
)

// AnnotationRehashed marks a definition that was moved to hoist's own hash, so that later imports do not restore the old hash profile.
const AnnotationRehashed = "import.rehashed"

// RehashedSplit describes one split or percentage whose users are bucketed anew.
type RehashedSplit struct {
	Object string  `json:"object"` // such as "flag checkout"
	Place  string  `json:"place"`  // such as "rule beta"
	Hash   string  `json:"hash"`   // the previous hash profile
	Share  float64 `json:"share"`  // expected fraction of the affected users who change variant, from 0 to 1
}

// Rehash switches the definitions whose AnnotationSource is in sources to hoist's own hash, in place. It returns those that changed.
func Rehash(content fsm.Content, sources map[string]bool) (changed fsm.Content, moves []RehashedSplit) {
	for _, f := range content.Flags {
		if !sources[f.Annotations[AnnotationSource]] {
			continue
		}
		r := rehasher{object: "flag " + f.Key}
		for _, rule := range f.Rules {
			r.rehashShares("rule "+rule.ID, rule.If)
			r.rehashSplit("rule "+rule.ID, rule.Then.Split)
		}
		if f.Default != nil {
			r.rehashSplit("default", f.Default.Split)
		}
		f.Annotations[AnnotationRehashed] = "true"
		if len(r.rehashed) > 0 {
			changed.Flags, moves = append(changed.Flags, f), append(moves, r.rehashed...)
		}
	}
	for _, s := range content.Segments {
		if !sources[s.Annotations[AnnotationSource]] {
			continue
		}
		r := rehasher{object: "segment " + s.Key}
		for i, rule := range s.Rules {
			r.rehashShares(fmt.Sprint("rule ", i+1), rule.If)
		}
		s.Annotations[AnnotationRehashed] = "true"
		if len(r.rehashed) > 0 {
			changed.Segments, moves = append(changed.Segments, s), append(moves, r.rehashed...)
		}
	}
	return changed, slices.Compact(moves) // a rollout may bucket by several fallback attributes
}

// rehasher changes one definition.
type rehasher struct {
	object   string
	rehashed []RehashedSplit
}

func (r *rehasher) rehashShares(location string, clauses []evaluator.Clause) {
	for c := range evaluator.AllClauses(clauses) {
		if c.Operator == evaluator.OpShare {
			in := evaluator.SelectedFraction([]evaluator.Clause{*c})
			r.rehash(location, &c.Hash, &c.Salt, []evaluator.Weight{{Weight: in}, {Weight: weightUnits - in}})
		}
	}
}

func (r *rehasher) rehashSplit(location string, s *evaluator.Split) {
	if s != nil {
		r.rehash(location, &s.Hash, &s.Salt, s.Weights)
	}
}

// rehash switches one percentage to hoist's hash. The new salt includes the old profile and salt, so percentages that selected the same
// users still do. The two hashes are independent, so the probability of keeping a variant is the sum of the squared weights.
func (r *rehasher) rehash(location string, hash, salt *string, sides []evaluator.Weight) {
	if *hash == "" || *hash == evaluator.HashMurmur3 {
		return
	}
	unchanged := 0.0
	for _, side := range sides {
		unchanged += float64(side.Weight) * float64(side.Weight)
	}
	r.rehashed = append(r.rehashed, RehashedSplit{
		Object: r.object,
		Place:  location,
		Hash:   *hash,
		Share:  (weightUnits*weightUnits - unchanged) / (weightUnits * weightUnits),
	})
	*hash, *salt = "", *hash+":"+strings.ReplaceAll(*salt, evaluator.KeyPlaceholder, "")
}
