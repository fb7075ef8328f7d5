package model

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// RouteSplit is what a proxy needs to know to send everybody where the flag says, without asking. It computes evaluator.Bucket of salt and
// user and takes the piece with the greatest From that is not above it.
type RouteSplit struct {
	User      string        `json:"user"`               // as in RoutePlan
	Salt      string        `json:"salt"`               // of the hash
	Nobody    string        `json:"anonymous"`          // target of requests that name no user
	Pieces    []RoutePiece  `json:"ranges"`             // rising; the first begins at 0
	Matches   []TargetMatch `json:"matches,omitempty"`  // come before the pieces
	ShareOnly bool          `json:"shareOnly,omitzero"` // the flag has another hash, so the pieces have the right sizes but other people
	Note      string        `json:"-"`                  // who is not sent where the flag says; empty: nobody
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

// Wanted is who the route sends where now, and the revision since which that is so.
func (r *Route) Wanted(now *evaluator.Snapshot) (split *RouteSplit, since uint64, err error) {
	split, err = r.Split(now)
	return split, r.since(now), err
}

func (r *Route) since(now *evaluator.Snapshot) uint64 {
	return max(r.Revision, now.ClosureRevision(r.Flag))
}

// Lacks names the proxies that do not send people where the route wants it now, with the reason; empty: all do.
func (r *Route) Lacks(now *evaluator.Snapshot) string {
	if len(r.Outputs) == 0 { // else the first proxy that reports would jump to a share that no request has tried
		return fmt.Sprintf("route %s has no proxy yet; start an edge with --proxies-file, or delete the route", r.Key)
	}
	var all []string
	for i := range r.Outputs {
		if why := r.Outputs[i].Lacks(r.since(now)); why != "" {
			all = append(all, fmt.Sprintf("%s of route %s: %s", r.Outputs[i].Name, r.Key, why))
		}
	}
	return strings.Join(all, "; ")
}

// Split is what the flag serves now, in targets. A proxy knows no rules, so it goes by the default of the flag. It is an error when nothing
// says what is wanted; then proxies keep what they have.
func (p *RoutePlan) Split(now *evaluator.Snapshot) (*RouteSplit, error) {
	flag, _, ok := now.Flag(p.Flag)
	if !ok || flag.Archived() {
		return nil, fmt.Errorf("flag %q is %s, so the last split stays", p.Flag, either(ok, "archived", "not there"))
	}
	out := &RouteSplit{User: p.User}
	// Somebody of whom nothing is known tells whether the flag is the same for all, or lacks a prerequisite: then all get its off variant.
	one := now.EvaluateCompiled(flag, evaluator.NewContext(""))
	if one.Reason == evaluator.ReasonPrerequisiteFailed {
		out.Note = fmt.Sprintf("everybody goes to %s, because a prerequisite of the flag fails for a request without attributes", p.Target(one.Variant))
		return out.all(p.Target(one.Variant)), nil
	}
	if one.Label == evaluator.LabelKill || one.Reason == evaluator.ReasonDisabled {
		return out.all(p.Target(one.Variant)), nil // without matches: a kill is for everybody
	}
	for _, m := range p.Matches {
		out.Matches = append(out.Matches, TargetMatch{m.On, m.Value, p.Target(m.Variant)})
	}
	if flag.Constant() != nil {
		out.Note = strings.Join(p.untargeted(&evaluator.Serve{Variant: one.Variant}), "; ")
		return out.all(p.Target(one.Variant)), nil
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
		notes = append(notes, "its prerequisites count for everybody alike")
	}
	serve := definition.Default
	if serve == nil || serve.Split == nil {
		variant := ""
		if serve != nil {
			variant = serve.Variant
		}
		out.all(p.Target(variant))
	} else {
		if serve.Split.Hash != "" && serve.Split.Hash != evaluator.HashMurmur3 {
			out.ShareOnly = true
			notes = append(notes, "the shares are right, but not who is in them, because the flag uses the hash "+serve.Split.Hash)
		}
		if by := cmp.Or(serve.Split.By, "targetingKey"); by != "targetingKey" {
			notes = append(notes, fmt.Sprintf("people are told apart by %s, so %s has to hold that", by, p.User))
		}
		out.divide(p, serve.Split)
	}
	out.Note = strings.Join(append(notes, p.untargeted(serve)...), "; ")
	return out, nil
}

// untargeted names the variants that are served and have no target. A rollout of such a one moves no request.
func (p *RoutePlan) untargeted(serve *evaluator.Serve) (notes []string) {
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

func (s *RouteSplit) all(target string) *RouteSplit {
	s.Nobody, s.Pieces = target, []RoutePiece{{Target: target}}
	return s
}

// divide takes over the ranges that the flag has stored, because weights alone do not say who is in them.
func (s *RouteSplit) divide(p *RoutePlan, from *evaluator.Split) {
	s.Salt, s.Nobody = from.Salt, p.Target(from.Missing)
	ranges := slices.DeleteFunc(slices.Clone(from.Ranges), func(r evaluator.Range) bool { return r.From == r.To })
	slices.SortFunc(ranges, func(a, b evaluator.Range) int { return cmp.Compare(a.From, b.From) })
	for _, r := range ranges {
		target := p.Target(r.Variant)
		if n := len(s.Pieces); n == 0 || s.Pieces[n-1].Target != target {
			s.Pieces = append(s.Pieces, RoutePiece{uint32(r.From), target})
		}
	}
}

// Shares says how much of the people each target gets, the largest first.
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

func either(b bool, yes, no string) string {
	if b {
		return yes
	}
	return no
}
