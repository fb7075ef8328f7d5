package effect

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/zone"
)

// maxLaterSentences limits the later stages in the sentence of one flag.
const maxLaterSentences = 4

// describer describes the flags of one write. It shares the comparisons of each stage between them.
type describer struct {
	write       *fsm.WriteEffect
	now         time.Time
	comparisons map[moment]*comparison
	segments    map[string]*segmentPair
}

// Stage is a later moment at which a flag serves something else than it would without the write.
type Stage struct {
	Before, After []*evaluator.Flag // the flag and the flags that it depends on, with their overrides at that moment
}

// labelledMoment is a moment with its wording.
type labelledMoment struct {
	moment
	label     string // for example "From 1 March, 06:00 +01:00"
	cancelled string // the whole sentence, if the write removes the cause of the moment
}

// describeFlag returns "" if no result of the flag changes, now or later.
func (d *describer) describeFlag(key string) (sentence string, later []Stage) {
	flags, known := d.dependencies(key)
	if !known {
		return d.describeUnknown(key), nil
	}
	now := d.at(moment{}).compareFlag(key, false)
	var parts []string
	var said []string
	previous := ""
	if now.differs() {
		previous = now.laterText()
		said = append(said, previous)
	}
	for _, m := range d.laterMoments(key, flags) {
		c := d.at(m.moment)
		diff := c.compareFlag(key, false)
		text := diff.laterText()
		timed := m.until != "" && m.without == "" && !m.killsEnded
		switch {
		case !diff.differs() && (!timed || previous == "" || m.cancelled != ""):
			continue
		case !diff.differs():
			parts, previous = append(parts, m.label+": "+text), ""
			continue
		}
		later = append(later, c.stage(flags))
		if timed && text == previous || !timed && slices.Contains(said, text) {
			continue
		}
		parts, said = append(parts, cmp.Or(m.cancelled, m.label+": "+text)), append(said, text)
		if timed {
			previous = text
		}
	}
	if len(parts) > maxLaterSentences {
		parts = slices.Concat(parts[:maxLaterSentences-2], []string{"Further steps follow."}, parts[len(parts)-1:])
	}
	first := strings.TrimSpace(now.text() + " " + d.visibilityText(key))
	if first == "" && len(parts) > 0 {
		first = "Nothing changes now."
	}
	return strings.Join(append([]string{first}, parts...), " "), later
}

// describeUnknown describes a flag whose earlier state the history has lost, as it does for the overrides of a deleted flag.
func (d *describer) describeUnknown(key string) string {
	if after := d.write.After.Flag(key); after.Definition == nil && !after.Unknown {
		return "After: " + result{}.text(false) + " for everyone."
	}
	return choose(d.write.Creates(model.ObjectFlag, key), UnknownCreation, Unknown)
}

// visibilityText reports that client tokens gain or lose a flag.
func (d *describer) visibilityText(key string) string {
	was, is := d.write.Before.Flag(key).Definition, d.write.After.Flag(key).Definition
	switch {
	case was == nil || is == nil || was.Archived || is.Archived || was.ClientVisible == is.ClientVisible:
		return ""
	case is.ClientVisible:
		return "Client tokens now get the flag."
	}
	return "Client tokens no longer get the flag."
}

// dependencies returns a flag and the flags that it depends on, before or after the write. known is false if the history lacks a part.
func (d *describer) dependencies(key string) (flags []string, known bool) {
	flags, known = []string{key}, true
	addSegment := func(key string) {
		reach := d.segmentReach(key)
		known = known && reach.known
		for _, flag := range reach.flags {
			flags = appendOnce(flags, flag)
		}
	}
	for next := 0; next < len(flags); next++ {
		for _, view := range []*fsm.EnvironmentView{d.write.Before, d.write.After} {
			state := view.Flag(flags[next])
			if known = known && !state.Unknown; state.Definition != nil {
				refs := state.Definition.References()
				for _, r := range refs.Flags {
					flags = appendOnce(flags, r.Flag)
				}
				for _, r := range refs.Segments {
					addSegment(r.Segment)
				}
			}
			for _, x := range state.Overrides {
				for _, ring := range allRings(view, x) {
					for _, segment := range ring.Segments {
						addSegment(segment)
					}
				}
			}
		}
	}
	return flags, known
}

func appendOnce(list []string, item string) []string {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}

// laterMoments returns the moments at which an override of one of the flags changes what key serves, in the order of the sentence.
func (d *describer) laterMoments(key string, flags []string) []labelledMoment {
	var timed, others []labelledMoment
	var kill *labelledMoment
	add := func(list *[]labelledMoment, m labelledMoment) {
		if !slices.ContainsFunc(*list, func(other labelledMoment) bool { return other.moment == m.moment }) {
			*list = append(*list, m)
		}
	}
	for _, view := range []*fsm.EnvironmentView{d.write.After, d.write.Before} { // the first wording of a moment is kept
		removed := view == d.write.Before
		for _, flag := range flags {
			of, overrides := ifTrue(flag != key, " of "+quote(flag)), view.Flag(flag).Overrides
			for _, x := range overrides {
				kept := !removed && slices.ContainsFunc(d.write.Before.Flag(flag).Overrides, func(y model.Override) bool {
					return y.Owner == x.Owner
				})
				kind, _, _ := strings.Cut(x.Owner, "/")
				for _, at := range pendingInstants(x) {
					when := d.formatInstant(at, x.Schedule.Zone)
					add(&timed, labelledMoment{moment{until: at}, "From " + when + blockerText(overrides, x),
						ifTrue(removed, "The schedule"+of+" does not act on "+when+".")})
				}
				if recurs(x) {
					name := quote(strings.TrimSpace(x.Schedule.Cron + " " + x.Schedule.Zone))
					add(&others, labelledMoment{moment{recurring: x.Owner}, "After each run at " + name + blockerText(overrides, x),
						ifTrue(removed, "The schedule"+of+" no longer runs at "+name+".")})
				}
				if _, live := view.Rollout(x); live {
					if !removed && len(allRings(view, x)) > len(x.Effect.Rings) {
						add(&others, labelledMoment{
							moment: moment{ringsAdded: true},
							label:  "Once the rollout" + of + " has added its rings",
						})
					}
					add(&others, labelledMoment{moment{rolloutsCompleted: true}, "When the rollout" + of + " completes",
						ifTrue(removed, "The rollout"+of+" does not complete.")})
				}
				if kept && x.Effect != nil {
					add(&others, labelledMoment{moment: moment{without: x.Owner}, label: "Without the " + kind + of})
				}
				if at, zoneName := lastPermanentRun(overrides); kept && x.Schedule != nil && !x.Schedule.Land && at != "" {
					add(&others, labelledMoment{moment: moment{until: at, without: x.Owner},
						label: "From " + d.formatInstant(at, zoneName) + ", without schedule " +
							quote(strings.TrimPrefix(x.Owner, kind+"/")) + of})
				}
				if kept && x.Owner == model.OwnerKill && kill == nil {
					kill = &labelledMoment{moment: moment{killsEnded: true}, label: "When the kill" + of + " ends"}
				}
			}
		}
	}
	slices.SortFunc(timed, func(a, b labelledMoment) int { return strings.Compare(a.until, b.until) })
	moments := append(timed, others...)
	if kill == nil {
		return moments
	}
	withoutKills := []labelledMoment{*kill}
	for _, m := range moments {
		m.killsEnded, m.label = true, m.label+", if the kill has ended"
		withoutKills = append(withoutKills, m)
	}
	return append(moments, withoutKills...)
}

// lastPermanentRun returns when the last schedule that edits the definition runs, or "". Other schedules can hide that edit.
func lastPermanentRun(overrides []model.Override) (at, zoneName string) {
	for _, x := range overrides {
		if pending := pendingInstants(x); len(pending) > 0 && x.Schedule.Land && pending[0] > at {
			at, zoneName = pending[0], x.Schedule.Zone
		}
	}
	return at, zoneName
}

// blockerText returns the condition under which a schedule runs, if something else controls its part of the flag.
func blockerText(overrides []model.Override, schedule model.Override) string {
	for _, x := range overrides {
		if blocks(x, schedule) {
			kind, _, _ := strings.Cut(x.Owner, "/")
			return ", if the " + kind + " that controls it has ended"
		}
	}
	return ""
}

// formatInstant returns a time such as "1 March, 06:00 +01:00". It has the year unless it lies in the next eleven months.
func (d *describer) formatInstant(instant, zoneName string) string {
	at, err := time.Parse(model.InstantLayout, instant)
	if err != nil {
		return quote(instant)
	}
	offset := " UTC"
	if location, err := zone.Load(zoneName); zoneName != "" && err == nil {
		at, offset = at.In(location), " -07:00"
	}
	if d.now.IsZero() {
		d.now = time.Now()
	}
	year := ifTrue(at.Before(d.now) || at.After(d.now.AddDate(0, 11, 0)), " 2006")
	return at.Format("2 January" + year + ", 15:04" + ifTrue(at.Second() != 0, ":05") + offset)
}
