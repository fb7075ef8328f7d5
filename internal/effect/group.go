package effect

import (
	"fmt"
	"slices"
	"strings"
)

// group is the statements that share a sentence, because they have the same outcome. It is never empty.
type group []statement

// groups folds the statements about whole rules that have the same outcome.
func (d *difference) groups() (groups []group) {
	type groupKey struct {
		relation relation
		outcome  outcome
	}
	positions := map[groupKey]int{}
	for _, s := range d.statements {
		if a := s.audience; a.coversRule() && !a.namesUsers() && !a.isSingleUser() && a.decision.serve.servesAll() {
			key := groupKey{a.relation, d.outcomeOf(s)}
			if at, ok := positions[key]; ok && sameOutcome(groups[at][0], s) {
				groups[at] = append(groups[at], s)
				continue
			}
			positions[key] = len(groups)
		}
		groups = append(groups, group{s})
	}
	return groups
}

// sameOutcome tells apart statements whose wording is equal only because it is shortened.
func sameOutcome(a, b statement) bool {
	return a.byDefault == b.byDefault && (a.from == nil) == (b.from == nil) && (a.from == nil || a.from.equal(*b.from)) &&
		slices.EqualFunc(a.to, b.to, serve.equal) && slices.EqualFunc(a.others, b.others, serve.equal)
}

// earlier returns the decisions that can take users out of the group. A rule of the group cannot, because its users are in the group.
func (g group) earlier() (decisions []*decision) {
	seen := map[*decision]bool{}
	for _, s := range g {
		seen[s.audience.decision] = true
	}
	for _, s := range g {
		for _, d := range s.audience.earlier {
			if !seen[d] {
				seen[d], decisions = true, append(decisions, d)
			}
		}
	}
	return decisions
}

// subjectText returns the subject of the group's sentence.
func (g group) subjectText() string {
	if len(g) == 1 {
		return g[0].audience.text()
	}
	named := len(g)
	if named > maxNamed {
		named = maxNamed - 1
	}
	var parts []string
	for _, s := range g[:named] {
		parts = append(parts, s.audience.ruleText())
	}
	if rest := len(g) - named; rest > 0 {
		parts = append(parts, fmt.Sprintf("who %s one of %d more rules", g[0].audience.matchVerb(), rest))
	}
	return "Users " + strings.Join(parts, ", or ")
}

// conditionText names the decisions that can take users out of the group.
func (d *difference) conditionText(g group) string {
	a := g[0].audience
	a.earlier, a.earlierDiffers = g.earlier(), slices.ContainsFunc(g, func(s statement) bool { return s.audience.earlierDiffers })
	proviso, condition := a.provisoText(), a.conditionText()
	if g[0].others != nil {
		condition = ", unless another rule gives them " + d.exceptionsText(g[0])
	} else if g[0].byDefault {
		condition = ", unless another rule applies"
	}
	if rest, ok := strings.CutPrefix(condition, ", unless "); ok && strings.HasPrefix(proviso, ", unless ") {
		return proviso + " or " + rest
	}
	return proviso + condition
}

// exceptionsText lists the results other than the default that other rules can give to the audience of a statement.
func (d *difference) exceptionsText(s statement) string {
	results := d.resultTexts(s.others)
	if others := without(results, []string{d.resultText(s.to[0].keyless)}); len(others) > 0 {
		results = others
	}
	return joinFirst(results, "or")
}
