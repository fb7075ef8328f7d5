package model

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// RouteSplit lets a proxy route every user as the flag does, without calling hoist. The proxy computes evaluator.Bucket of the salt and
// user, and selects the piece with the greatest From that does not exceed the hash.
type RouteSplit struct {
	User    string        `json:"user"`              // as in RoutePlan
	Salt    string        `json:"salt"`              // of the hash
	Nobody  string        `json:"anonymous"`         // target of requests without a user
	Pieces  []RoutePiece  `json:"ranges"`            // ascending; the first starts at 0
	Matches []TargetMatch `json:"matches,omitempty"` // take precedence over the ranges
	// the flag uses another hash, so the ranges have the right sizes but select different users
	ShareOnly bool   `json:"shareOnly,omitzero"`
	Note      string `json:"-"` // how the routing differs from the flag; empty if it does not
}

// RoutePiece is a part of the hash space, up to the next one.
type RoutePiece struct {
	From   uint32 `json:"from"`
	Target string `json:"target"`
}

// TargetMatch is a RouteMatch with the target of its variant.
type TargetMatch struct {
	On     string `json:"on"`
	Value  string `json:"value"`
	Target string `json:"target"`
}

// hashSpace is how many hashes there are.
const hashSpace = 1 << 32

// DesiredSplit returns the desired split for the snapshot, and the revision at which it last changed.
func (r *Route) DesiredSplit(now *evaluator.Snapshot) (split *RouteSplit, since uint64, err error) {
	split, err = r.Split(now)
	return split, r.splitRevision(now), err
}

func (r *Route) splitRevision(now *evaluator.Snapshot) uint64 {
	return max(r.Revision, now.ClosureRevision(r.Flag))
}

// Lacks lists the proxies that have not applied the current split, with reasons. It returns "" if all have.
func (r *Route) Lacks(now *evaluator.Snapshot) string {
	if len(r.Outputs) == 0 { // otherwise the first proxy would jump to an untested weight
		return fmt.Sprintf("route %s has no proxy yet; start an edge with --proxies-file, or delete the route", r.Key)
	}
	var all []string
	for i := range r.Outputs {
		if why := r.Outputs[i].Lacks(r.splitRevision(now)); why != "" {
			all = append(all, fmt.Sprintf("%s of route %s: %s", r.Outputs[i].Name, r.Key, why))
		}
	}
	return strings.Join(all, "; ")
}

// Split converts what the flag currently serves to a split of targets. Proxies cannot evaluate rules, so it uses the flag's default. It
// returns an error if the flag is missing, archived or unreadable; proxies then keep their last split.
func (p *RoutePlan) Split(now *evaluator.Snapshot) (*RouteSplit, error) {
	flag, _, ok := now.Flag(p.Flag)
	if !ok || flag.Archived() {
		return nil, fmt.Errorf("flag %q is %s, so the last split stays", p.Flag, ifElse(ok, "archived", "missing"))
	}
	out := &RouteSplit{User: p.User}
	// Evaluating an empty context shows whether the flag is killed, disabled, or fails a prerequisite. All users then get the off variant.
	one := now.EvaluateCompiled(flag, evaluator.NewContext(""))
	if one.Reason == evaluator.ReasonPrerequisiteFailed {
		out.Note = fmt.Sprintf("all requests go to %s, because a prerequisite of the flag fails for a request without attributes",
			p.Target(one.Variant))
		return out.routeAllTo(p.Target(one.Variant)), nil
	}
	if one.Label == evaluator.LabelKill || one.Reason == evaluator.ReasonDisabled {
		return out.routeAllTo(p.Target(one.Variant)), nil // without matches: a kill applies to all requests
	}
	for _, m := range p.Matches {
		out.Matches = append(out.Matches, TargetMatch{m.On, m.Value, p.Target(m.Variant)})
	}
	if flag.Constant() != nil {
		out.Note = strings.Join(p.untargetedNotes(&evaluator.Serve{Variant: one.Variant}), "; ")
		return out.routeAllTo(p.Target(one.Variant)), nil
	}
	definition, err := evaluator.FlagOf(flag.Record())
	if err != nil {
		return nil, fmt.Errorf("flag %q cannot be read: %w", p.Flag, err)
	}
	var notes []string
	if len(definition.Rules) > 0 {
		notes = append(notes, "the rules of the flag are not followed")
	}
	if len(definition.Prerequisites) > 0 {
		notes = append(notes, "its prerequisites are not evaluated per user")
	}
	serve := definition.Default
	if serve == nil || serve.Split == nil {
		variant := ""
		if serve != nil {
			variant = serve.Variant
		}
		out.routeAllTo(p.Target(variant))
	} else {
		if serve.Split.Hash != "" && serve.Split.Hash != evaluator.HashMurmur3 {
			out.ShareOnly = true
			notes = append(notes,
				"the percentages are correct, but not the assignment of users, because the flag uses the hash "+serve.Split.Hash)
		}
		if by := cmp.Or(serve.Split.By, "targetingKey"); by != "targetingKey" {
			notes = append(notes, fmt.Sprintf("users are bucketed by %s, so %s must contain that attribute", by, p.User))
		}
		out.copyRanges(p, serve.Split)
	}
	out.Note = strings.Join(append(notes, p.untargetedNotes(serve)...), "; ")
	return out, nil
}

// untargetedNotes returns a note for each served variant without a target. Only a write from before state version 7 can leave one.
func (p *RoutePlan) untargetedNotes(serve *evaluator.Serve) (notes []string) {
	if serve == nil {
		return nil
	}
	for _, variant := range ServedBy(*serve) {
		if variant != "" && !slices.ContainsFunc(p.Targets, func(t RouteTarget) bool { return t.Variant == variant }) {
			notes = append(notes, fmt.Sprintf("variant %s has no target, so it goes to %s", variant, p.Target(variant)))
		}
	}
	return notes
}

func (s *RouteSplit) routeAllTo(target string) *RouteSplit {
	s.Nobody, s.Pieces = target, []RoutePiece{{Target: target}}
	return s
}

// copyRanges copies the flag's stored ranges, because the weights alone do not determine which users get a variant.
func (s *RouteSplit) copyRanges(p *RoutePlan, from *evaluator.Split) {
	s.Salt = from.Salt
	ranges := slices.DeleteFunc(slices.Clone(from.Ranges), func(r evaluator.Range) bool { return r.From == r.To })
	slices.SortFunc(ranges, func(a, b evaluator.Range) int { return cmp.Compare(a.From, b.From) })
	for _, r := range ranges {
		target := p.Target(r.Variant)
		if n := len(s.Pieces); n == 0 || s.Pieces[n-1].Target != target {
			s.Pieces = append(s.Pieces, RoutePiece{uint32(r.From), target})
		}
	}
	s.Nobody = s.anonymousTarget(p, from.Missing)
}

// anonymousTarget returns the target of requests without a user: that of the variant missing, or else the first one that has traffic.
func (s *RouteSplit) anonymousTarget(p *RoutePlan, missing string) string {
	for _, t := range p.Targets {
		if missing == "" && slices.ContainsFunc(s.Pieces, func(piece RoutePiece) bool { return piece.Target == t.Target }) {
			return t.Target
		}
	}
	return p.Target(missing)
}

// Shares returns the percentage of users that each target gets, largest first.
func (s *RouteSplit) Shares() (shares []RouteShare) {
	sizes := map[string]uint64{}
	for i, piece := range s.Pieces {
		end := uint64(hashSpace)
		if i+1 < len(s.Pieces) {
			end = uint64(s.Pieces[i+1].From)
		}
		sizes[piece.Target] += end - uint64(piece.From)
	}
	for target, size := range sizes {
		shares = append(shares, RouteShare{target, Percent((size*uint64(All) + hashSpace/2) / hashSpace)})
	}
	slices.SortFunc(shares, func(a, b RouteShare) int {
		return cmp.Or(cmp.Compare(b.Share, a.Share), strings.Compare(a.Target, b.Target))
	})
	return shares
}

func ifElse(b bool, yes, no string) string {
	if b {
		return yes
	}
	return no
}
