// This file describes the differences in who gets what: rules, their conditions, splits, and the members of segments.

package manifest

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/internal/explain/sentence"
)

// maxListed limits the values of a clause, and the added and removed keys of a list, in one line.
const maxListed = 20

// describeNewTargeting describes the prerequisites and rules of a new flag, and its default if that follows rules or is a split.
func (d *diffDescriber) describeNewTargeting(f *evaluator.Flag) {
	d.describePrerequisites(nil, f.Prerequisites)
	if d.describeRules(nil, f.Rules); len(f.Rules) > 0 || f.Default != nil && f.Default.Split != nil {
		d.addLine("default: serves %s", formatServe(f.Default))
	}
}

// describeRules compares rules by ID. It compares the order only of rules that both flags have, so that an added rule is not also a
// reordering.
//
//	rule beta added before pro: on if the user is in segment beta
//	rule pro: if plan is pro → if plan is pro or team
//	rule pro: weight on 25% → 50%
//	order of rules beta,pro → pro,beta
func (d *diffDescriber) describeRules(old, now []evaluator.Rule) {
	oldByID := map[string]*evaluator.Rule{}
	for i := range old {
		oldByID[old[i].ID] = &old[i]
	}
	var was, is []string // the IDs of the rules that both flags have
	kept := map[string]bool{}
	for _, r := range now {
		if oldByID[r.ID] != nil {
			is, kept[r.ID] = append(is, r.ID), true
		}
	}
	following := is
	for i := range now {
		switch r := &now[i]; {
		case kept[r.ID]:
			following = following[1:]
			d.addChange("rule "+r.ID+":", formatRuleState(oldByID[r.ID]), formatRuleState(r))
			d.describeConditions("rule "+r.ID, oldByID[r.ID].If, r.If)
			d.describeServe("rule "+r.ID, &oldByID[r.ID].Then, &r.Then)
		case len(following) > 0:
			d.addLine("rule %s added before %s: %s", r.ID, following[0], d.formatRule(r))
		default:
			d.addLine("rule %s added: %s", r.ID, d.formatRule(r))
		}
	}
	for i := range old {
		if r := &old[i]; kept[r.ID] {
			was = append(was, r.ID)
		} else {
			d.addLine("rule %s removed: %s", r.ID, d.formatRule(r))
		}
	}
	d.addChange("order of rules", strings.Join(was, ","), strings.Join(is, ","))
}

func (d *diffDescriber) formatRule(r *evaluator.Rule) string {
	result := formatServe(&r.Then)
	if result += " " + d.formatConditions(r.If); r.Disabled {
		result += " (disabled)"
	}
	return result
}

func formatRuleState(r *evaluator.Rule) string {
	if r.Disabled {
		return "disabled"
	}
	return "enabled"
}

// formatConditions words the clauses of a rule as "hoist flag get" does.
func (d *diffDescriber) formatConditions(clauses []evaluator.Clause) string {
	if len(clauses) == 0 {
		return "for all users"
	}
	if d.countsKeys {
		clauses = effect.WithoutKeys(clauses)
	}
	parts := make([]string, len(clauses))
	for i, c := range clauses {
		parts[i] = effect.Condition(c, maxListed)
	}
	return "if " + strings.Join(parts, ", and ")
}

// describeConditions shows the old and the new conditions of a rule, and then the differences that their wording omits.
func (d *diffDescriber) describeConditions(rule string, old, now []evaluator.Clause) {
	if sameClauses(old, now) {
		return
	}
	before := len(d.lines)
	d.addChange(rule+":", d.formatConditions(old), d.formatConditions(now))
	d.describeClauseDetails(rule, old, now)
	if len(d.lines) == before {
		d.addLine("%s: conditions changed, and now read: %s", rule, d.formatConditions(now))
	}
}

// describeClauseDetails compares the shortened lists and the unworded options of the clauses that have kept their attribute and operator.
func (d *diffDescriber) describeClauseDetails(rule string, old, now []evaluator.Clause) {
	unpaired := slices.Clone(old)
	for _, is := range now {
		i := slices.IndexFunc(unpaired, func(c evaluator.Clause) bool { return c.Attribute == is.Attribute && c.Operator == is.Operator })
		if i < 0 {
			continue
		}
		was, clause := unpaired[i], rule+": "+cmp.Or(is.Attribute, is.Operator)
		unpaired = slices.Delete(unpaired, i, i+1)
		if max(len(was.Values), len(is.Values)) > maxListed {
			d.describeList(clause, valueTexts(was.Values), valueTexts(is.Values))
		}
		d.addChange(clause+": salt", was.Salt, is.Salt)
		d.addChange(clause+": hash", was.Hash, is.Hash)
		d.addChange(clause+": coerce", strconv.FormatBool(was.Coerce), strconv.FormatBool(is.Coerce))
		d.describeClauseDetails(rule, was.Clauses, is.Clauses)
	}
}

func valueTexts(values []evaluator.Value) []string {
	texts := make([]string, len(values))
	for i, v := range values {
		if texts[i] = v.AsString(); v.Kind() != evaluator.KindString {
			texts[i] = string(v.AppendJSON(nil))
		}
	}
	return texts
}

func sameClauses(a, b []evaluator.Clause) bool {
	return slices.EqualFunc(a, b, evaluator.Clause.Equal)
}

// formatServe returns text such as "on", or "on 25%, off 75%" for a split.
func formatServe(s *evaluator.Serve) string {
	switch {
	case s == nil:
		return ""
	case s.Split == nil:
		return s.Variant
	}
	var out []string
	for _, w := range s.Split.Weights {
		out = append(out, weightTarget(w)+" "+formatPercent(w.Weight))
	}
	if by := s.Split.By; by != "" && by != "targetingKey" {
		return strings.Join(out, ", ") + " by " + by
	}
	return strings.Join(out, ", ")
}

// weightTarget names what the users in a weight are served.
func weightTarget(w evaluator.Weight) string { return cmp.Or(w.Variant, "next rule") }

// formatPercent formats thousandths of a percent.
func formatPercent(weight int) string {
	return sentence.PercentCell(sentence.PercentOfWeight(weight))
}

// describeServe compares two splits weight by weight, and anything else as a whole.
func (d *diffDescriber) describeServe(target string, old, now *evaluator.Serve) {
	if old == nil || now == nil || old.Split == nil || now.Split == nil {
		d.addChange(target+": serves", formatServe(old), formatServe(now))
		return
	}
	was := map[string]int{}
	for _, w := range old.Split.Weights {
		was[w.Variant] = w.Weight
	}
	for _, w := range now.Split.Weights {
		d.addChange(target+": weight "+weightTarget(w), formatPercent(was[w.Variant]), formatPercent(w.Weight))
		delete(was, w.Variant)
	}
	for _, w := range old.Split.Weights {
		if weight, gone := was[w.Variant]; gone && weight > 0 {
			d.addChange(target+": weight "+weightTarget(w), formatPercent(weight), "")
		}
	}
	d.addChange(target+": split by", old.Split.By, now.Split.By)
	d.addChange(target+": salt", old.Split.Salt, now.Split.Salt)
	d.addChange(target+": hash", old.Split.Hash, now.Split.Hash)
	d.addChange(target+": without key", old.Split.Missing, now.Split.Missing)
	if !slices.Equal(old.Split.Ranges, now.Split.Ranges) && slices.Equal(old.Split.Weights, now.Split.Weights) {
		d.addLine("%s: ranges changed, so users change variant", target)
	}
}

// describeSegmentContent compares the lists and the rules of two segments. Their rules have no IDs, so they are compared by position if
// their number is the same.
func (d *diffDescriber) describeSegmentContent(old, now *evaluator.Segment) {
	d.describeList("included", old.Include, now.Include)
	d.describeList("excluded", old.Exclude, now.Exclude)
	d.describeEndDates(old.Until, enddate.Of(now))
	if len(old.Rules) == len(now.Rules) {
		for i := range now.Rules {
			d.describeConditions("rule "+strconv.Itoa(i+1), old.Rules[i].If, now.Rules[i].If)
		}
		return
	}
	describeMissing := func(event string, rules, others []evaluator.SegmentRule) {
		for _, r := range rules {
			if !slices.ContainsFunc(others, func(other evaluator.SegmentRule) bool { return sameClauses(r.If, other.If) }) {
				d.addLine("rule %s: %s", event, d.formatConditions(r.If))
			}
		}
	}
	describeMissing("added", now.Rules, old.Rules)
	describeMissing("removed", old.Rules, now.Rules)
}

// describeList counts the keys that join and leave a list, which may have a million, and names the first of each.
//
//	included +2 −1: adds user-8, user-9; removes user-7
func (d *diffDescriber) describeList(list string, old, now []string) {
	stays := make(map[string]bool, len(old))
	for _, key := range old {
		stays[key] = false
	}
	var added, removed keySample
	for _, key := range now {
		if _, existed := stays[key]; existed {
			stays[key] = true
		} else {
			added.add(key)
		}
	}
	for _, key := range old {
		if !stays[key] {
			removed.add(key)
		}
	}
	switch parts := slices.Concat(added.describe("adds"), removed.describe("removes")); {
	case len(parts) == 0:
	case d.countsKeys:
		d.addLine("%s +%d −%d", list, added.count, removed.count)
	default:
		d.addLine("%s +%d −%d: %s", list, added.count, removed.count, strings.Join(parts, "; "))
	}
}

// keySample counts keys, and keeps the first of them as they are printed.
type keySample struct {
	count int
	first []string
}

func (s *keySample) add(key string) {
	const maxRunes = 80
	s.count++
	if s.count > maxListed {
		return
	}
	if runes := []rune(key); len(runes) > maxRunes {
		key = string(runes[:maxRunes]) + "…"
	}
	if key == "" || strings.ContainsFunc(key, func(r rune) bool { return strings.ContainsRune(` ,;"`, r) || !strconv.IsPrint(r) }) {
		key = strconv.Quote(key)
	}
	s.first = append(s.first, key)
}

// describe returns one part of a line, or none if there are no keys.
func (s *keySample) describe(verb string) []string {
	if s.count == 0 {
		return nil
	}
	text := verb + " " + strings.Join(s.first, ", ")
	if more := s.count - len(s.first); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return []string{text}
}

// describeEndDates adds a line for each listed key whose end date differs.
func (d *diffDescriber) describeEndDates(old enddate.Dates, now enddate.Item) {
	dates := now.Dates()
	changed := slices.DeleteFunc(now.Listed(old.With(dates)).Keys(), func(key string) bool { return old.At(key) == dates.At(key) })
	if d.countsKeys && len(changed) > 0 {
		d.addLine("end dates changed: %d", len(changed))
		return
	}
	for _, key := range changed {
		d.addChange("end date of "+strconv.Quote(key), old[key], dates[key])
	}
}
