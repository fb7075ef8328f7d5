package cloudbees

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/manifest"
)

// upgradeLegacyClauses returns content with `ne false` clauses in their current form. Earlier releases imported them as also matching users
// without the property, like `eq false`. Environments still hold such clauses, and they must export to the original file.
func upgradeLegacyClauses(content fsm.Content) (fsm.Content, manifest.Findings) {
	var found manifest.Findings
	warn := func(object string) {
		found = append(found, manifest.Finding{
			File:     object,
			Severity: manifest.SeverityWarning,
			Rule:     "missing-property",
			Message:  `"ne false" matches users without the property in hoist, but not in CloudBees; apply the exported files to make both agree`,
		})
	}
	content.Flags, content.Segments = slices.Clone(content.Flags), slices.Clone(content.Segments)
	for i, f := range content.Flags {
		rules, changed := slices.Clone(f.Rules), false
		for j := range rules {
			changed = upgradeClauses(&rules[j].If) || changed
		}
		if changed {
			flag := *f
			flag.Rules, content.Flags[i] = rules, &flag
			warn("flag/" + f.Key)
		}
	}
	for i, s := range content.Segments {
		rules, changed := slices.Clone(s.Rules), false
		for j := range rules {
			changed = upgradeClauses(&rules[j].If) || changed
		}
		if changed {
			segment := *s
			segment.Rules, content.Segments[i] = rules, &segment
			warn("segment/" + s.Key)
		}
	}
	return content, found
}

// upgradeClauses replaces the list with an upgraded copy if it has a legacy clause, and reports whether it did.
func upgradeClauses(clauses *[]evaluator.Clause) bool {
	older := func(c evaluator.Clause) bool {
		return c.Operator == evaluator.OpIn && c.Negate && c.IfMissing && !c.Coerce &&
			len(c.Values) == 1 && c.Values[0].Equal(evaluator.Bool(false))
	}
	if !slices.ContainsFunc(*clauses, older) {
		return false
	}
	*clauses = slices.Clone(*clauses)
	for i, c := range *clauses {
		(*clauses)[i].IfMissing = c.IfMissing && !older(c)
	}
	return true
}
