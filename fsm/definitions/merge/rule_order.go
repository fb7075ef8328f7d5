package merge

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

const orderPath = "order"

// slot identifies a rule across versions: a list of targets by its variant, and any other rule by its ID.
type slot struct{ id, variant string }

func (l *layout) slotOf(r evaluator.Rule) slot {
	if l.isOrdinary[r.ID] {
		return slot{id: r.ID}
	}
	return slot{variant: r.Then.Variant}
}

func (l *layout) slots(f *evaluator.Flag) (slots []slot) {
	for _, r := range f.Rules {
		slots = append(slots, l.slotOf(r))
	}
	return slots
}

func (l *layout) bySlot(f *evaluator.Flag) map[slot]*evaluator.Rule {
	rules := make(map[slot]*evaluator.Rule, len(f.Rules))
	for i, r := range f.Rules {
		rules[l.slotOf(r)] = &f.Rules[i]
	}
	return rules
}

// orderPart returns the order of the rules that f shares with the base. Adding and removing rules does not change it.
func (l *layout) orderPart(f *evaluator.Flag) part {
	inBase, inFlag := l.bySlot(l.base), l.bySlot(f)
	order := slices.DeleteFunc(l.slots(f), func(s slot) bool { return inBase[s] == nil })
	if slices.Equal(order, slices.DeleteFunc(l.slots(l.base), func(s slot) bool { return inFlag[s] == nil })) {
		order = l.slots(l.base)
	}
	var ids []string
	for _, s := range order {
		ids = append(ids, stringJSON(inBase[s].ID))
	}
	return part{value: "[" + strings.Join(ids, ",") + "]", label: "the order of the rules"}
}

// mergeOrder returns the slots of both flags. They are in the stored order, unless the edit has moved a rule.
func (l *layout) mergeOrder(c comparison, own, stored *evaluator.Flag) []slot {
	order, others := l.slots(pick(c, orderPath, own, stored)), l.slots(pick(c, orderPath, stored, own))
	isOrdinary := func(s slot) bool { return s.variant == "" }
	for i, s := range others {
		if slices.Contains(order, s) {
			continue
		}
		// Leading targets join the leading targets. Any other rule goes before the rule that followed it, and so after other new rules.
		at := slices.IndexFunc(order, isOrdinary)
		if slices.ContainsFunc(others[:i+1], isOrdinary) {
			at = slices.IndexFunc(order, func(next slot) bool { return slices.Contains(others[i+1:], next) })
		}
		if at < 0 {
			at = len(order)
		}
		order = slices.Insert(order, at, s)
	}
	if l.isRevert || c.yields[orderPath] {
		return order
	}
	order = l.withExclusionsFirst(order, own)
	if l.isFromFiles {
		return l.withUndeclaredTargetsFirst(order, own, stored)
	}
	return order
}

// withUndeclaredTargetsFirst keeps the leading lists of targets that the files never had ahead of all ordinary rules. The author of a file
// cannot have meant to put a rule before a list that is not in the file.
func (l *layout) withUndeclaredTargetsFirst(order []slot, own, stored *evaluator.Flag) []slot {
	isOrdinary := func(s slot) bool { return s.variant == "" }
	declared := slices.Concat(l.slots(l.base), l.slots(own))
	for _, s := range l.slots(stored) {
		if isOrdinary(s) {
			break
		}
		at, firstRule := slices.Index(order, s), slices.IndexFunc(order, isOrdinary)
		if firstRule >= 0 && firstRule < at && !slices.Contains(declared, s) {
			order = slices.Insert(slices.Delete(order, at, at+1), firstRule, s)
		}
	}
	return order
}

// withExclusionsFirst moves the rules that serve the off variant, and that the edit puts first, ahead of the rules that were added since.
// Behind those rules, they would take the feature from fewer users than their author meant.
func (l *layout) withExclusionsFirst(order []slot, own *evaluator.Flag) []slot {
	isOrdinary := func(s slot) bool { return s.variant == "" }
	slots, inBase := l.slots(own), l.slots(l.base)
	first := slices.IndexFunc(slots, isOrdinary)
	if first < 0 {
		return order
	}
	end := first
	for ; end < len(slots) && isOrdinary(slots[end]) && own.Off != "" && own.Rules[end].Then.Variant == own.Off; end++ {
		at := slices.Index(inBase, slots[end])
		isPassed := func(s slot) bool { return slices.Contains(slots[end:], s) }
		if at >= 0 && !slices.ContainsFunc(inBase[:at], isPassed) { // the edit has neither added nor moved it
			break
		}
	}
	exclusions, at := slots[first:end], 0
	order = slices.DeleteFunc(order, func(s slot) bool { return slices.Contains(exclusions, s) })
	if first > 0 { // the author has left the individual targets ahead of them
		for at < len(order) && !isOrdinary(order[at]) {
			at++
		}
		for _, targets := range slots[:first] {
			at = max(at, slices.Index(order, targets)+1)
		}
	}
	return slices.Insert(order, at, exclusions...)
}
