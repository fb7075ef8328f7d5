package coverage

import (
	"cmp"
	"math"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/explain/effect"
)

// period is the results of some users during [Start, End), in unix ms. A zero End means that it does not end.
type period struct {
	Start   int64   `json:"s,omitzero"`
	End     int64   `json:"e,omitzero"`
	Results diagram `json:"r"`
}

func (p period) end() int64 { return cmp.Or(p.End, math.MaxInt64) }

// flagRows is the rows of one flag. Its periods overlap where a rollout or a recurring schedule leads to several results, and
// where several fields of an object are edited.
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
				needed := l.combine(unless, difference, endedByOthers)
				for _, edit := range objectEdits(sides[0], sides[1], f.Key) {
					for _, field := range edit.fields {
						c.add(period{stage.Start, stage.End, l.combine(where, field, l.combine(where, needed, edit.users))})
						s.add(period{stage.Start, stage.End, l.combine(where, field, l.combine(agreeing, rows, edit.result))})
					}
					needed = l.combine(unless, needed, edit.users)
				}
				c.add(period{stage.Start, stage.End, needed})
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
	lacksResult := func(s period) bool {
		return max(p.Start, s.Start, now) < min(p.end(), s.end()) && !b.isEmpty(b.combine(differing, p.Results, s.Results))
	}
	return !(needsAll && slices.ContainsFunc(shown, lacksResult)) && len(b.remainder(p, shown, now)) == 0
}

// remainder returns the results of p, from now on, that none of the known periods has at the same time.
func (b *builder) remainder(p period, known []period, now int64) (rest []period) {
	for at := max(p.Start, now); at < p.end(); {
		part := period{at, p.End, p.Results}
		for _, k := range known {
			if k.Start <= at && at < k.end() {
				part.Results = b.combine(differing, part.Results, k.Results)
			}
			for _, boundary := range []int64{k.Start, k.End} {
				if boundary > at && boundary < part.end() {
					part.End = boundary
				}
			}
		}
		if last := len(rest) - 1; last >= 0 && rest[last].End == at && rest[last].Results == part.Results {
			rest[last].End = part.End
		} else if !b.isEmpty(part.Results) {
			rest = append(rest, part)
		}
		at = part.end()
	}
	return rest
}

// subtract returns the rows, from now on, that known lacks. Known rows count only under the same recurring schedules.
func (b *builder) subtract(rows, known []flagRows, now int64) (rest []flagRows) {
	for _, f := range rows {
		var periods, left []period
		for _, k := range known {
			if k.Key == f.Key && k.Recurrences == f.Recurrences {
				periods = append(periods, k.Periods...)
			}
		}
		for _, p := range f.Periods {
			left = append(left, b.remainder(p, periods, now)...)
		}
		f.Periods = left
		if len(left) > 0 {
			rest = append(rest, f)
		}
	}
	return rest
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
