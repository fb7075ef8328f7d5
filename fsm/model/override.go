package model

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// Override is a temporary change to what a flag serves, made by the kill switch, a rollout, an experiment or a schedule. The flag's
// definition is untouched and takes effect again when the override is removed.
type Override struct {
	Flag string `json:"flag"`
	// "kill", "rollout/ID", "schedule/ID", or "schedule/" and the controlled part for a schedule from a file
	Owner    string `json:"owner"`
	Controls string `json:"seat,omitempty"` // the controlled part of the flag: default, rule:ID or enabled; empty for the kill switch
	// what the controlled part serves; immutable; nil for the kill switch and for a waiting schedule
	Effect   *Effect `json:"effect,omitzero"`
	Revision uint64  `json:"revision"`
	At       int64   `json:"at"` // leader time, unix ms
	By       Actor   `json:"by"`
	Reason   string  `json:"reason,omitempty"`

	Result *KillResult `json:"result,omitzero"` // what the kill switch serves; nil for a kill from before state version 6

	Schedule *Schedule `json:"schedule,omitzero"` // of a schedule's override; immutable
	Progress *Progress `json:"progress,omitzero"` // the schedule's progress; immutable. The schedule is waiting if Effect is nil
}

// Effect is what the controlled part of a flag serves instead of its definition.
type Effect struct {
	Serve   evaluator.Serve  `json:"serve"`            // for users who are in no ring
	Rings   []Ring           `json:"rings,omitempty"`  // evaluated first, in order
	Enabled *bool            `json:"enabled,omitzero"` // replaces Serve if the controlled part is enabled
	Value   *evaluator.Value `json:"value,omitzero"`   // replaces Serve for a config

	Candidate *evaluator.Value `json:"candidate,omitzero"` // the value of ConfigCandidate, if a rollout controls a config
}

// Ring is an audience with its own serve: the members of any of the segments, or the users who match a clause.
type Ring struct {
	Name     string            `json:"name"`
	Segments []string          `json:"segments"`
	If       *evaluator.Clause `json:"if,omitempty"` // instead of segments
	Serve    evaluator.Serve   `json:"serve"`
}

// OwnerKill is the owner of the kill switch's override; it is also the label of what a killed flag serves.
const OwnerKill = "kill"

// Effective returns the flag with its overrides applied, and without its disabled rules. It does not modify declared.
//
// A killed flag serves its off variant to all users, with a label that makes the evaluator treat it as not enabled in prerequisites. A
// killed flag without an off variant is disabled instead. The off variant is that of the kill's Result.
func Effective(declared *evaluator.Flag, overrides []Override) *evaluator.Flag {
	if declared = declared.WithoutDisabledRules(); len(overrides) == 0 {
		return declared
	}
	declared = applyKillResult(declared, overrides)
	if declared = configAsFlag(applyFlagEffects(declared, overrides), overrides); !declared.Enabled {
		return declared
	}
	if !Killed(overrides) {
		return applyServeEffects(declared, overrides)
	}
	f := *declared
	f.Rules, f.Prerequisites = nil, nil
	if f.Off == "" {
		f.Enabled = false
		return &f
	}
	f.Default = &evaluator.Serve{Variant: f.Off, Label: OwnerKill}
	return &f
}

// applyFlagEffects applies the overrides of the whole flag: whether it is enabled and, for a config, its value.
func applyFlagEffects(f *evaluator.Flag, overrides []Override) *evaluator.Flag {
	for _, x := range overrides {
		if x.Effect == nil || x.Effect.Enabled == nil && x.Effect.Value == nil {
			continue
		}
		changed := *f
		if x.Effect.Value != nil {
			changed.Value = x.Effect.Value
		} else {
			changed.Enabled = *x.Effect.Enabled
		}
		f = &changed
	}
	return f
}

// applyServeEffects applies the overrides of rules and of the default. Each ring becomes a rule before the controlled rule or default. It
// matches the ring's members who also match the controlled rule's clauses.
//
//	declared   default: off
//	effect     serve: 10 % on,  rings: beta gets on
//	served     rule beta: segment beta gets on,  default: 10 % on, 90 % off
func applyServeEffects(f *evaluator.Flag, overrides []Override) *evaluator.Flag {
	for _, x := range overrides {
		if x.Effect == nil || x.Effect.Enabled != nil || x.Effect.Value != nil || ServeAt(f, x.Controls) == nil {
			continue
		}
		f = WithServe(f, x.Controls, x.Effect.Serve)
		f.Rules = x.Effect.insertRingRules(f.Rules, x.Controls)
	}
	return f
}

// insertRingRules returns the rules with one rule per ring inserted before the controlled rule or default.
func (e *Effect) insertRingRules(rules []evaluator.Rule, place string) []evaluator.Rule {
	id, isRule := strings.CutPrefix(place, TargetRule)
	// For the default, rings go after all declared rules, which keep their precedence.
	at, own := len(rules), []evaluator.Clause(nil)
	if isRule {
		at = slices.IndexFunc(rules, func(r evaluator.Rule) bool { return r.ID == id })
		own = rules[at].If
	}
	var added []evaluator.Rule
	for _, ring := range e.Rings {
		member := evaluator.Clause{Operator: evaluator.OpSegment}
		for _, key := range ring.Segments {
			member.Values = append(member.Values, evaluator.String(key))
		}
		if ring.If != nil {
			member = *ring.If
		}
		name := ring.Name
		// Rule IDs must be unique, and a declared rule may already have the ring's name.
		for slices.ContainsFunc(rules, func(r evaluator.Rule) bool { return r.ID == name }) {
			name += ".ring"
		}
		// Clip forces append to copy the clauses, which belong to the declared flag.
		added = append(added, evaluator.Rule{ID: name, If: append(slices.Clip(own), member), Then: ring.Serve})
	}
	return slices.Insert(slices.Clone(rules), at, added...)
}

// variants returns the variants that the effect can serve.
func (e *Effect) variants() []string {
	out := ServedBy(e.Serve)
	for _, r := range e.Rings {
		out = append(out, ServedBy(r.Serve)...)
	}
	return out
}

// ServedBy returns the variants that a serve names.
func ServedBy(s evaluator.Serve) []string {
	if s.Split == nil {
		return []string{s.Variant}
	}
	var out []string
	for _, w := range s.Split.Weights {
		out = append(out, w.Variant)
	}
	return out
}

// Killed reports whether a flag's overrides include the kill switch.
func Killed(overrides []Override) bool {
	for _, x := range overrides {
		if x.Owner == OwnerKill {
			return true
		}
	}
	return false
}

// Record returns the canonical JSON of the effect, or nil for a nil effect.
func (e *Effect) Record() []byte {
	if e == nil {
		return nil
	}
	return MustEncode(e)
}

// ServeAt returns the serve of a part of the flag ("default" or "rule:ID"), or nil if there is none.
func ServeAt(f *evaluator.Flag, place string) *evaluator.Serve {
	rule, isRule := strings.CutPrefix(place, TargetRule)
	if !isRule {
		return f.Default
	}
	for i := range f.Rules {
		if f.Rules[i].ID == rule {
			return &f.Rules[i].Then
		}
	}
	return nil
}

// WithServe returns a copy of f in which the given part has a different serve.
func WithServe(f *evaluator.Flag, place string, serve evaluator.Serve) *evaluator.Flag {
	out := *f
	rule, isRule := strings.CutPrefix(place, TargetRule)
	if !isRule {
		out.Default = &serve
		return &out
	}
	out.Rules = slices.Clone(f.Rules)
	for i := range out.Rules {
		if out.Rules[i].ID == rule {
			out.Rules[i].Then = serve
		}
	}
	return &out
}

// HasVariants reports whether the flag has every variant that the effect can serve.
func HasVariants(f *evaluator.Flag, effect *Effect) bool {
	for _, key := range effect.variants() {
		if !slices.ContainsFunc(f.Variants, func(v evaluator.Variant) bool { return v.Key == key }) {
			return false
		}
	}
	return true
}
