package merge

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
)

// The paths of a flag that commands name. Any other top-level field is named by its JSON name too.
const (
	PathEnabled  = "enabled"
	PathArchived = "archived"
	PathValue    = "value"
	PathDefault  = "default"
)

// TargetPath returns the path of the variant with which a user is individually targeted.
func TargetPath(user string) string { return AllTargets + escape(user) }

// AllTargets is the prefix of the paths of individual targets. It is not the path of a value, so naming it does not affect a merge.
const AllTargets = "targets/"

// RulePath returns the path of a rule. Its parts are "/description", "/disabled", "/if" and "/then".
func RulePath(id string) string { return "rules/" + id }

// RuleDisabledPath returns the path of the switch of a rule.
func RuleDisabledPath(id string) string { return RulePath(id) + "/disabled" }

// Flag returns the last of the writes with the edit applied. A part that conflicts has the value of the edit, unless the edit yields it.
// The result is not validated.
func Flag(edit Edit[evaluator.Flag], writes []Write[evaluator.Flag]) (*evaluator.Flag, []Conflict) {
	edit, writes = prepareEndDates(edit, writes, TargetPath)
	edit = withDistinctRuleIDs(edit, writes)
	all := edit.definitions(writes)
	l, stored := newLayout(all), all[len(all)-1]
	l.isRevert, l.isFromFiles = edit.IsRevert, edit.HasStableRuleIDs
	c := compare(edit, writes, l.divide)
	merged := mergeFields(c, edit.Edited, stored)
	if !l.isRevert {
		l.values.merge(c, merged, edit.Edited, stored)
	}
	merged.Annotations = mergeMap(c, "annotations", edit.Edited.Annotations, stored.Annotations)
	merged.Metadata = mergeMap(c, "metadata", edit.Edited.Metadata, stored.Metadata)
	merged.Rules = l.mergeRules(c, edit.Edited, stored)
	merged = mergeEndDates(c, enddate.Of(merged), enddate.Of(edit.Edited), enddate.Of(stored)).Flag
	return merged, c.sortedConflicts()
}

// ChangedFlagPaths returns the paths of the parts that differ between two flags, in no particular order.
func ChangedFlagPaths(base, edited *evaluator.Flag) []string {
	return changedPaths(dividePair(base, edited))
}

// dividePair divides two flags for a comparison. It omits the ordinary rules that are equal in both, which are usually all but one.
func dividePair(before, after *evaluator.Flag) (old, now parts) {
	l := newLayout([]*evaluator.Flag{after, before})
	l.isOmitted = map[string]bool{}
	for i := range after.Rules {
		r := &after.Rules[i]
		l.isOmitted[r.ID] = reflect.DeepEqual(r, findRule(before.Rules, r.ID))
	}
	return l.divide(before), l.divide(after)
}

// withDistinctRuleIDs returns the edit with another ID for each new rule whose ID a write has given to a rule with other conditions.
func withDistinctRuleIDs(edit Edit[evaluator.Flag], writes []Write[evaluator.Flag]) Edit[evaluator.Flag] {
	own, taken := *edit.Edited, map[string]bool{}
	for _, f := range edit.definitions(writes) {
		for _, r := range f.Rules {
			taken[r.ID] = true
		}
	}
	own.Rules, edit.Named = slices.Clone(own.Rules), slices.Clone(edit.Named)
	for i, r := range own.Rules {
		if edit.HasStableRuleIDs || findRule(edit.Base.Rules, r.ID) != nil {
			continue
		}
		var others []*evaluator.Rule
		for _, w := range writes {
			if other := findRule(w.Definition.Rules, r.ID); other != nil {
				others = append(others, other)
			}
		}
		isSameRule := func(other *evaluator.Rule) bool {
			return isPlainTargetList(r) && isPlainTargetList(*other) || conditionsJSON(r.If) == conditionsJSON(other.If)
		}
		if len(others) > 0 && !slices.ContainsFunc(others, isSameRule) {
			own.Rules[i].ID = takeID(taken, r.ID)
			if at := slices.Index(edit.Named, RulePath(r.ID)); at >= 0 {
				edit.Named[at] = RulePath(own.Rules[i].ID)
			}
		}
	}
	edit.Edited = &own
	return edit
}

// takeID returns id, or id with a number if it is taken, and adds the result to taken.
func takeID(taken map[string]bool, id string) string {
	const maxStem = 120 // an ID has at most 128 bytes
	free := id
	for n := 2; taken[free]; n++ {
		free = id[:min(len(id), maxStem)] + "-" + strconv.Itoa(n)
	}
	taken[free] = true
	return free
}

func findRule(rules []evaluator.Rule, id string) *evaluator.Rule {
	if at := slices.IndexFunc(rules, func(r evaluator.Rule) bool { return r.ID == id }); at >= 0 {
		return &rules[at]
	}
	return nil
}

// layout decides how finely each rule is divided, by looking at all versions of the flag. A rule that some version lacks is one part, and
// so are conditions that differ in more than the values of their "in" clauses. A merge thus never combines halves of different conditions.
type layout struct {
	base        *evaluator.Flag
	isOrdinary  map[string]bool // by ID: in some version the rule is not a list of individual targets
	isShared    map[string]bool // by ID: every version has the rule
	isReshaped  map[string]bool // by ID: the conditions are one part
	isOmitted   map[string]bool // by ID: divide leaves the rule out, if it is an ordinary one
	values      *valueLayouts
	isRevert    bool // see Edit.IsRevert
	isFromFiles bool // see Edit.HasStableRuleIDs

	lastRecord []byte // the cache of divideFields
	lastParts  parts
}

func newLayout(all []*evaluator.Flag) *layout {
	l := &layout{base: all[1], isOrdinary: map[string]bool{}, isShared: map[string]bool{}, isReshaped: map[string]bool{}}
	l.values = newValueLayouts(all)
	counts, shapes := map[string]int{}, map[string]string{}
	for _, f := range all {
		markOrdinaryRules(f.Rules, l.isOrdinary)
		for _, r := range f.Rules {
			shape := shapeJSON(r.If)
			l.isReshaped[r.ID] = l.isReshaped[r.ID] || counts[r.ID] > 0 && shapes[r.ID] != shape
			counts[r.ID]++
			shapes[r.ID], l.isShared[r.ID] = shape, counts[r.ID] == len(all)
		}
	}
	return l
}

func (l *layout) divide(f *evaluator.Flag) parts {
	all := l.divideFields(f)
	divideEndDates(all, f.Until)
	if f.Default != nil {
		all[PathDefault] = l.servePart(*f.Default, l.base.Default, "", "the default")
	}
	for _, r := range f.Rules {
		if l.isOrdinary[r.ID] {
			if !l.isOmitted[r.ID] {
				l.divideRule(all, r)
			}
			continue
		}
		for _, v := range r.If[0].Values {
			all[TargetPath(v.AsString())] = part{
				value: stringJSON(r.Then.Variant), label: fmt.Sprintf("the target %q", v.AsString()), isStep: true,
			}
		}
		if old := findRule(l.base.Rules, r.ID); old != nil && old.If[0].Coerce != r.If[0].Coerce &&
			slices.EqualFunc(evaluator.SortedValues(old.If[0].Values), evaluator.SortedValues(r.If[0].Values), evaluator.Value.Equal) {
			all[coercePath(r.Then.Variant)] = part{value: strconv.FormatBool(r.If[0].Coerce), label: fmt.Sprintf("rule %q", r.ID)}
		}
	}
	all[orderPath] = l.orderPart(f)
	return all
}

// divideFields returns the parts of a flag apart from its targeting. Consecutive versions usually have the same, so it keeps the last.
func (l *layout) divideFields(f *evaluator.Flag) parts {
	rest := *f
	rest.Rules, rest.Default, rest.Until = nil, nil, nil
	if record := rest.Canonical(); !bytes.Equal(record, l.lastRecord) {
		l.lastRecord, l.lastParts = record, fieldParts(record)
		if !l.isRevert {
			l.values.divide(l.lastParts, f)
		}
	}
	return maps.Clone(l.lastParts)
}

func (l *layout) divideRule(all parts, r evaluator.Rule) {
	path, name := RulePath(r.ID), fmt.Sprintf("rule %q", r.ID)
	var baseServe *evaluator.Serve
	if old := findRule(l.base.Rules, r.ID); old != nil {
		baseServe = &old.Then
	}
	result := l.servePart(r.Then, baseServe, r.ID, "the result of "+name)
	if !l.isShared[r.ID] {
		disabledField := ""
		if r.Disabled {
			disabledField = `,"disabled":true`
		}
		value := fmt.Sprintf(`{"id":%s,"description":%s%s,"if":%s,"then":%s}`,
			stringJSON(r.ID), stringJSON(r.Description), disabledField, conditionsJSON(r.If), result.value)
		// Stages that add the same rule with different results are a ramp.
		all[path] = part{value: value, ranges: result.ranges, label: name, isStep: baseServe == nil && !l.isReshaped[r.ID]}
		return
	}
	all[path+"/then"] = result
	all[path+"/description"] = part{value: stringJSON(r.Description), label: "the description of " + name}
	all[RuleDisabledPath(r.ID)] = part{value: strconv.FormatBool(r.Disabled), label: "the field disabled of " + name, isStep: true}
	if l.isReshaped[r.ID] {
		all[path+"/if"] = part{value: conditionsJSON(r.If), label: "the condition of " + name}
		return
	}
	divideValues(all, path, name, r.If)
}

// servePart returns the part for the result of a rule, or of the default if rule is empty. A split without a salt has the one that it would
// inherit from base.
func (l *layout) servePart(s evaluator.Serve, base *evaluator.Serve, rule, label string) part {
	p := part{label: label, isStep: true}
	if s.Split != nil {
		split := *s.Split
		if base != nil && base.Split != nil {
			split.Salt = cmp.Or(split.Salt, base.Split.Salt)
		}
		if split.Salt == evaluator.DefaultSalt(l.base.Key, rule) {
			split.Salt = ""
		}
		if len(split.Ranges) > 0 {
			p.ranges = fmt.Sprint(split.Ranges)
		}
		split.Ranges, s.Split = nil, &split
	}
	p.value = string(s.Canonical())
	return p
}

// mergeRules returns the merged rules in their merged order.
func (l *layout) mergeRules(c comparison, own, stored *evaluator.Flag) (rules []evaluator.Rule) {
	taken := map[string]bool{}
	for id, isOrdinary := range l.isOrdinary {
		taken[id] = isOrdinary
	}
	ownRules, storedRules := l.bySlot(own), l.bySlot(stored)
	for _, s := range l.mergeOrder(c, own, stored) {
		var r *evaluator.Rule
		switch {
		case s.variant != "":
			if r = mergeTargets(c, ownRules[s], storedRules[s]); r != nil {
				r.ID = takeID(taken, r.ID)
			}
		case l.isShared[s.id]:
			r = l.mergeRule(c, ownRules[s], storedRules[s])
		default:
			r = pick(c, RulePath(s.id), ownRules[s], storedRules[s])
		}
		if r != nil {
			rules = append(rules, *r)
		}
	}
	return rules
}

// mergeRule merges a rule that every version has.
func (l *layout) mergeRule(c comparison, own, stored *evaluator.Rule) *evaluator.Rule {
	path, r := RulePath(own.ID), *stored
	r.Description = pick(c, path+"/description", own.Description, stored.Description)
	r.Disabled = pick(c, RuleDisabledPath(r.ID), own.Disabled, stored.Disabled)
	r.Then = pick(c, path+"/then", own.Then, stored.Then)
	r.If = pick(c, path+"/if", own.If, stored.If)
	if !l.isReshaped[r.ID] {
		r.If = mergeValues(c, path, fmt.Sprintf("rule %q", r.ID), own.If, stored.If)
	}
	return &r
}
