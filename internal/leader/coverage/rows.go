package coverage

import (
	"cmp"
	"math"
	"slices"

	"github.com/hoistflags/hoist/fsm/definitions/exposure"
	"github.com/hoistflags/hoist/internal/explain/effect"
)

// lists makes the diagrams of rows.
type lists struct {
	*exposure.Lists
	byField bool // the edit of an object has a result for each field
}

func newLists(maxListed int) *lists { return &lists{Lists: exposure.NewLists(maxListed)} }

// period is the results of some users during [Start, End), in unix ms. A zero End means that it does not end.
type period struct {
	Start   int64            `json:"s,omitzero"`
	End     int64            `json:"e,omitzero"`
	Results exposure.Diagram `json:"r"`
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
	translators := map[effect.Stage][2]*exposure.Translator{}
	for _, f := range plan {
		empty := flagRows{Key: f.Key, Recurrences: f.Recurrences}
		c, s, stayOff := empty, empty, empty
		for _, timeline := range f.Timelines {
			rows, endedByOthers := exposure.None, exposure.None
			for _, stage := range timeline {
				sides, ok := translators[stage.Stage]
				if !ok {
					sides = [2]*exposure.Translator{l.Translator(stage.Before, stage.After), l.Translator(stage.After, stage.Before)}
					translators[stage.Stage] = sides
				}
				after := sides[1].TranslateFlag(f.Key).Results
				off := sides[1].OffResults(f.Key)
				difference := l.Combine(exposure.Differing, after, sides[0].TranslateFlag(f.Key).Results)
				if stage.Final != nil {
					difference = l.Combine(
						exposure.Agreeing,
						difference,
						l.Translator(stage.Final, stage.Before).TranslateFlag(f.Key).Results,
					)
				}
				if endedByOthers = l.Combine(exposure.Agreeing, after, endedByOthers); stage.Prior != nil {
					prior := l.Translator(stage.Prior, stage.After).TranslateFlag(f.Key).Results
					endedByOthers = l.Combine(exposure.OrElse, endedByOthers, l.Combine(exposure.Differing, off, prior))
				}
				named := after
				if l.Combine(
					exposure.Unless,
					difference,
					off,
				) == exposure.None { // the approval of a reduction is not the approval of a launch
					named = off
				}
				parts := []exposure.Diagram{difference, l.Combine(exposure.Agreeing, after, rows)}
				for _, a := range stage.Audiences {
					parts = append(parts, l.Combine(exposure.Where, named, audience(sides[1], a)))
				}
				rows = l.First(parts)
				needed := l.Combine(exposure.Unless, difference, endedByOthers)
				for _, edit := range l.objectEdits(sides[0], sides[1], f.Key) {
					for _, field := range edit.fields {
						c.add(
							period{stage.Start, stage.End, l.Combine(exposure.Where, field, l.Combine(exposure.Where, needed, edit.users))},
						)
						s.add(
							period{
								stage.Start,
								stage.End,
								l.Combine(exposure.Where, field, l.Combine(exposure.Agreeing, rows, edit.result)),
							},
						)
					}
					needed = l.Combine(exposure.Unless, needed, edit.users)
				}
				c.add(period{stage.Start, stage.End, needed})
				s.add(period{stage.Start, stage.End, rows})
				stayOff.add(period{stage.Start, stage.End, off})
				stayOff.add(period{stage.Start, stage.End, l.Combine(exposure.Where, sides[1].Result("", nil), off)}) // see offResults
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
	return slices.ContainsFunc(f.Periods, func(p period) bool { return p.Results != exposure.None })
}

func (f *flagRows) add(p period) {
	if !slices.Contains(f.Periods, p) {
		f.Periods = append(f.Periods, p)
	}
}

// audience returns the condition that a row names a user.
func audience(t *exposure.Translator, a effect.Audience) exposure.Diagram {
	d := t.MatchAll(a.Clauses)
	for _, exception := range a.Exceptions {
		d = t.Combine(exposure.Unless, d, t.MatchAll(exception))
	}
	return d
}

// uncoveredFlags returns the keys of the flags that have a result in rows, at some time from now on, that shown lacks.
func (l *lists) uncoveredFlags(rows, shown []flagRows, now int64) (keys []string) {
	for _, f := range rows {
		var known flagRows
		if at := slices.IndexFunc(shown, func(other flagRows) bool { return other.Key == f.Key }); at >= 0 {
			known = shown[at]
		}
		// With other recurring schedules, a result that was shown for some hours may be served at any hour.
		needsAll := known.Recurrences != "" && known.Recurrences != f.Recurrences
		if slices.ContainsFunc(f.Periods, func(p period) bool { return !l.isCovered(p, known.Periods, now, needsAll) }) {
			keys = append(keys, f.Key)
		}
	}
	return keys
}

// isCovered reports whether each result of p is in one of the shown periods at each time, or in all of them if needsAll is set.
func (l *lists) isCovered(p period, shown []period, now int64, needsAll bool) bool {
	lacksResult := func(s period) bool {
		return max(p.Start, s.Start, now) < min(p.end(), s.end()) && !l.IsEmpty(l.Combine(exposure.Differing, p.Results, s.Results))
	}
	return !(needsAll && slices.ContainsFunc(shown, lacksResult)) && len(l.remainder(p, shown, now)) == 0
}

// remainder returns the results of p, from now on, that none of the known periods has at the same time.
func (l *lists) remainder(p period, known []period, now int64) (rest []period) {
	for at := max(p.Start, now); at < p.end(); {
		part := period{at, p.End, p.Results}
		for _, k := range known {
			if k.Start <= at && at < k.end() {
				part.Results = l.Combine(exposure.Differing, part.Results, k.Results)
			}
			for _, boundary := range []int64{k.Start, k.End} {
				if boundary > at && boundary < part.end() {
					part.End = boundary
				}
			}
		}
		if last := len(rest) - 1; last >= 0 && rest[last].End == at && rest[last].Results == part.Results {
			rest[last].End = part.End
		} else if !l.IsEmpty(part.Results) {
			rest = append(rest, part)
		}
		at = part.end()
	}
	return rest
}

// subtract returns the rows, from now on, that known lacks. Known rows count only under the same recurring schedules.
func (l *lists) subtract(rows, known []flagRows, now int64) (rest []flagRows) {
	for _, f := range rows {
		var periods, left []period
		for _, k := range known {
			if k.Key == f.Key && k.Recurrences == f.Recurrences {
				periods = append(periods, k.Periods...)
			}
		}
		for _, p := range f.Periods {
			left = append(left, l.remainder(p, periods, now)...)
		}
		f.Periods = left
		if len(left) > 0 {
			rest = append(rest, f)
		}
	}
	return rest
}
