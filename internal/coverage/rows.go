package coverage

import (
	"cmp"
	"math"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/effect"
)

// period is the results of some users during [Start, End), in unix ms. A zero End means that it does not end.
type period struct {
	Start   int64   `json:"s,omitzero"`
	End     int64   `json:"e,omitzero"`
	Results diagram `json:"r"`
}

func (p period) end() int64 { return cmp.Or(p.End, math.MaxInt64) }

// flagRows is the rows of one flag. Its periods overlap where a rollout or a recurring schedule leads to several results.
type flagRows struct {
	Key         string   `json:"key"`
	Periods     []period `json:"periods"`
	Recurrences string   `json:"recurrences,omitempty"`
}

// rowsOf returns the results that a request's approval must cover, and the results that its effect shows. DESIGN.md defines both.
func rowsOf(l *lists, plan []effect.FlagPlan, hasStartTime bool) (changed, shown []flagRows) {
	translators := map[effect.Stage][2]*translator{}
	for _, f := range plan {
		empty := flagRows{Key: f.Key, Recurrences: f.Recurrences}
		c, s, stayOff := empty, empty, empty
		for _, timeline := range f.Timelines {
			rows, endedByOthers := none, none
			for _, stage := range timeline {
				sides, ok := translators[stage.Stage]
				if !ok {
					sides = [2]*translator{newTranslator(l, stage.Before, stage.After), newTranslator(l, stage.After, stage.Before)}
					translators[stage.Stage] = sides
				}
				after := sides[1].translateFlag(f.Key).results
				off := sides[1].offResults(f.Key)
				difference := l.combine(differing, after, sides[0].translateFlag(f.Key).results)
				if stage.Final != nil {
					difference = l.combine(agreeing, difference, newTranslator(l, stage.Final, stage.Before).translateFlag(f.Key).results)
				}
				if endedByOthers = l.combine(agreeing, after, endedByOthers); stage.Prior != nil {
					prior := newTranslator(l, stage.Prior, stage.After).translateFlag(f.Key).results
					endedByOthers = l.combine(orElse, endedByOthers, l.combine(differing, off, prior))
				}
				named := after
				if l.combine(unless, difference, off) == none { // the approval of a reduction is not the approval of a launch
					named = off
				}
				parts := []diagram{difference, l.combine(agreeing, after, rows)}
				for _, a := range stage.Audiences {
					parts = append(parts, l.combine(where, named, sides[1].audience(a)))
				}
				rows = l.first(parts)
				c.add(period{stage.Start, stage.End, l.combine(unless, difference, endedByOthers)})
				s.add(period{stage.Start, stage.End, rows})
				stayOff.add(period{stage.Start, stage.End, off})
				stayOff.add(period{stage.Start, stage.End, l.combine(where, sides[1].result("", nil), off)}) // see offResults
			}
		}
		if !s.hasResults() && hasStartTime {
			s = stayOff
		}
		if s.hasResults() {
			changed, shown = append(changed, c), append(shown, s)
		}
	}
	return changed, shown
}

func (f *flagRows) hasResults() bool {
	return slices.ContainsFunc(f.Periods, func(p period) bool { return p.Results != none })
}

func (f *flagRows) add(p period) {
	if !slices.Contains(f.Periods, p) {
		f.Periods = append(f.Periods, p)
	}
}

// audience returns the condition that a row names a user.
func (t *translator) audience(a effect.Audience) diagram {
	d := t.matchAll(a.Clauses)
	for _, exception := range a.Exceptions {
		d = t.combine(unless, d, t.matchAll(exception))
	}
	return d
}

// uncoveredFlags returns the keys of the flags that have a result in rows, at some time from now on, that shown lacks.
func (b *builder) uncoveredFlags(rows, shown []flagRows, now int64) (keys []string) {
	for _, f := range rows {
		var known flagRows
		if at := slices.IndexFunc(shown, func(other flagRows) bool { return other.Key == f.Key }); at >= 0 {
			known = shown[at]
		}
		// With other recurring schedules, a result that was shown for some hours may be served at any hour.
		needsAll := known.Recurrences != "" && known.Recurrences != f.Recurrences
		if slices.ContainsFunc(f.Periods, func(p period) bool { return !b.isCovered(p, known.Periods, now, needsAll) }) {
			keys = append(keys, f.Key)
		}
	}
	return keys
}

// isCovered reports whether each result of p is in one of the shown periods at each time, or in all of them if needsAll is set.
func (b *builder) isCovered(p period, shown []period, now int64, needsAll bool) bool {
	times := []int64{max(p.Start, now)}
	for _, s := range shown {
		times = append(times, s.Start, s.End)
	}
	for _, at := range times {
		if at < times[0] || at >= p.end() {
			continue
		}
		rest := p.Results
		for _, s := range shown {
			if at < s.Start || at >= s.end() {
				continue
			}
			if needsAll && !b.isEmpty(b.combine(differing, p.Results, s.Results)) {
				return false
			}
			rest = b.combine(differing, rest, s.Results)
		}
		if !b.isEmpty(rest) {
			return false
		}
	}
	return true
}

// isEmpty reports whether a diagram has no result for any user. It computes the buckets of the users whom the diagram lists.
func (b *builder) isEmpty(d diagram) bool {
	for ; b.nodes[d].variable == 0; d = b.nodes[d].low {
		if b.hasResult(b.nodes[d].high, b.nodes[d].value, map[diagram]bool{}) {
			return false
		}
	}
	return d == none
}

// hasResult reports whether a diagram may have a result for the user with a targeting key. It skips the nodes in visited.
func (b *builder) hasResult(d diagram, key string, visited map[diagram]bool) bool {
	n := b.nodes[d]
	if n.variable == leafVariable || visited[d] {
		return n.variable == leafVariable && d != none
	}
	visited[d] = true
	mayPass, mayFail := true, true
	switch v := b.variables[n.variable]; {
	case v.Name != targetingKey || v.IsAbstract || v.Hash != evaluator.HashMurmur3 || key == "":
	case v.Kind == usableVariable:
		mayFail = false
	case v.Kind == bucketVariable:
		mayPass = hashText(uint64(evaluator.HashPosition(v.Hash, v.Salt, key))) < n.value
		mayFail = !mayPass
	}
	return mayPass && b.hasResult(n.high, key, visited) || mayFail && b.hasResult(n.low, key, visited)
}
