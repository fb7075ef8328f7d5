package importer

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// A disabled rule affects no result, so it must not affect the status of its flag either. It is set aside until that status is known.

// disabledRule is a translated rule that is disabled at the source.
type disabledRule struct {
	evaluator.Rule
	position int    // number of enabled rules before it
	problem  string // why it cannot be imported
}

// Rules calls add, which appends the translation of one rule of the source. If that rule is disabled, the appended rules are too, and their
// differences go into their descriptions. A disabled rule that hoist cannot represent is omitted, and listed in the limits of the Result.
func (f *Flag) Rules(isDisabled bool, add func()) {
	if !isDisabled {
		add()
		return
	}
	item, variants, position := *f.Item, slices.Clone(f.Def.Variants), len(f.Def.Rules)
	f.Status, f.Notes = Exact, nil
	add()
	notes := strings.Join(f.Notes, "; ")
	for _, r := range f.Def.Rules[position:] {
		rule := disabledRule{Rule: r, position: position}
		rule.Disabled = true
		switch f.Status {
		case LeftOut:
			rule.problem = notes
		case Different:
			rule.Description = "Differs from the source: " + notes
		}
		f.disabledRules = append(f.disabledRules, rule)
	}
	if len(f.Def.Rules) == position && notes != "" {
		f.disabledRules = append(f.disabledRules, disabledRule{problem: notes})
	}
	*f.Item, f.Def.Variants, f.Def.Rules = item, variants, f.Def.Rules[:position]
}

// insertDisabledRules puts the disabled rules into an imported flag, as far as a server accepts them.
func (b *Builder) insertDisabledRules(f *Flag, g dependencyGraph) {
	for _, rule := range slices.Backward(f.disabledRules) {
		with := f.Def
		with.Rules = slices.Insert(slices.Clone(with.Rules), min(rule.position, len(with.Rules)), rule.Rule)
		problem := rule.problem
		if problem == "" {
			problem = g.rejectionOf(&with)
		}
		if problem != "" {
			b.Limit(fmt.Sprintf("A disabled rule of flag %s is not imported: %s.", f.Key, problem))
			continue
		}
		f.Def = with
	}
}

// rejectionOf returns why a server would reject a flag that has gained a disabled rule, or "". Such rules refer only to segments.
func (g dependencyGraph) rejectionOf(f *evaluator.Flag) string {
	if problems := f.Check(); len(problems) > 0 {
		return problems[0].Text()
	}
	for _, r := range f.References().Segments {
		if n := g[string(model.ObjectSegment)+" "+r.Segment]; n == nil || n.Status == LeftOut {
			return "it needs segment " + r.Segment + ", which is not imported"
		}
	}
	return ""
}
