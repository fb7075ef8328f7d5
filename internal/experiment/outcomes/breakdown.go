package outcomes

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
)

// AddBreakdown sets Breakdown in consecutive blocks of a metric. stored is the metric's breakdown before them.
//
// An attribute has groups for at most model.MaxBreakdownValues values. Values keep their group once they have one, and the most frequent
// new values of a block get the remaining groups. The choice never depends on outcomes.
func (a *Account) AddBreakdown(metric int, blocks []Block, stored []model.BreakdownGroup) {
	for attribute, name := range a.cfg.Breakdown {
		var values []string
		for _, g := range stored {
			if g.Attribute == name && g.Value != "" {
				values = append(values, g.Value)
			}
		}
		for i := range blocks {
			b := &blocks[i]
			users := a.attributeValues(attribute, a.ticks(b.From), a.ticks(b.Until))
			values = admitValues(values, users)
			b.Breakdown = append(b.Breakdown, a.groups(uint8(metric), name, values, users)...)
		}
	}
}

// attributeValues yields the users first exposed between two times, each with the value of a breakdown attribute.
func (a *Account) attributeValues(attribute int, from, until uint32) iter.Seq2[userState, string] {
	return func(yield func(userState, string) bool) {
		for hash, p := range a.firstExposed(from, until) {
			if !yield(p, a.attributes.of(hash, p.first).Breakdown[attribute]) {
				return
			}
		}
	}
}

// admitValues appends the most frequent new values, up to model.MaxBreakdownValues in total.
func admitValues(values []string, users iter.Seq2[userState, string]) []string {
	free := model.MaxBreakdownValues - len(values)
	if free <= 0 {
		return values
	}
	frequency := map[string]int{}
	for _, value := range users {
		if value != "" && !slices.Contains(values, value) {
			frequency[value]++
		}
	}
	ranked := slices.SortedFunc(maps.Keys(frequency), func(a, b string) int {
		return cmp.Or(cmp.Compare(frequency[b], frequency[a]), cmp.Compare(a, b))
	})
	return append(values, ranked[:min(len(ranked), free)]...)
}

// groups counts the users by value. Groups without users are left out.
func (a *Account) groups(metric uint8, attribute string, values []string, users iter.Seq2[userState, string]) (out []model.BreakdownGroup) {
	keys := make([]model.BreakdownKey, 0, len(values)+2)
	for _, value := range values {
		keys = append(keys, model.BreakdownKey{Attribute: attribute, Value: value})
	}
	missing, other := len(values), len(values)+1
	keys = append(keys, model.BreakdownKey{Attribute: attribute}, model.BreakdownKey{Attribute: attribute, Other: true})
	totals := make([][]sums, len(keys))
	for p, value := range users {
		at := slices.Index(values, value)
		if value == "" {
			at = missing
		} else if at < 0 {
			at = other
		}
		if totals[at] == nil {
			totals[at] = make([]sums, a.cfg.Arms)
		}
		totals[at][p.arm()].add(a.observe(p, metric))
	}
	for i, arms := range totals {
		if arms == nil {
			continue
		}
		g := model.BreakdownGroup{BreakdownKey: keys[i]}
		for _, c := range counts(arms) {
			g.Arms = append(g.Arms, model.OutcomeCount(c))
		}
		out = append(out, g)
	}
	return out
}
