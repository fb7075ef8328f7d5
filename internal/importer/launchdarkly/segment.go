package launchdarkly

import (
	"slices"

	"github.com/hoistflags/hoist/internal/importer"
)

type segment struct {
	Deleted, Unbounded                 bool // Unbounded: a big segment, whose members are stored elsewhere
	Salt                               string
	Included, Excluded                 []string
	IncludedContexts, ExcludedContexts []target
	Rules                              []struct {
		Clauses                      []clause
		Weight                       *int // out of totalWeight; nil means all matching contexts
		BucketBy, RolloutContextKind string
	}
}

// translateSegment keeps LaunchDarkly's order: included of any kind, excluded of any kind, rules.
func (d *document) translateSegment(out *importer.Segment, key string, s *segment) {
	if s.Unbounded {
		out.Exclude("the members of a big segment are not exported; list them under 'included' in the file, and remove 'unbounded'")
	}
	out.Def.Include = s.Included
	included := slices.Sorted(slices.Values(s.Included))
	out.Def.Exclude = slices.DeleteFunc(s.Excluded, func(key string) bool {
		_, found := slices.BinarySearch(included, key)
		return found
	})
	for _, t := range s.IncludedContexts {
		out.Rule(t.condition())
	}
	admitted := importer.Bool(true)
	if len(out.Def.Rules) > 0 { // hoist would check its exclude list before these rules
		admitted, out.Def.Exclude = importer.Not(target{Values: out.Def.Exclude}.condition()), nil
	}
	for _, t := range s.ExcludedContexts {
		admitted = importer.And(admitted, importer.Not(t.condition()))
	}
	for _, r := range s.Rules {
		when := importer.And(admitted, d.translateClauses(out.Item, r.Clauses))
		if r.Weight != nil {
			share := newBucketing(r.RolloutContextKind, r.BucketBy, key+"."+s.Salt).Share(0, importer.Fraction(*r.Weight, totalWeight))
			if key := keyOf(r.RolloutContextKind); !importer.IsFalse(share) && share.Attribute != key {
				share.IfMissing = true // bucket 0, provided that the context has this kind
				share = importer.And(importer.Exists(key), share)
			}
			when = importer.And(when, share)
		}
		out.Rule(when)
	}
}
