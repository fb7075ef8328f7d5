package effect

import (
	"cmp"
	"slices"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// maxUpcoming limits Outlook.Upcoming.
const maxUpcoming = 20

// Outlook is what a flag serves now and later.
type Outlook struct {
	Serves      string // in words
	OnlyVariant string // the variant that all users get, or ""
	Upcoming    []Upcoming
	Complete    bool
}

// Upcoming is a pending change of what a flag serves.
type Upcoming struct {
	Key       string
	At        time.Time // zero if it depends on Condition
	Zone      string
	Cron      string // of a recurring schedule; At is one of its runs
	Cause     string // such as "schedule/s4", "change/ID", "promotion/ID", "rollout/ID" or "kill"
	CauseFlag string // the flag that Cause belongs to, if that is a prerequisite
	Condition string // such as "if the kill has ended"
	Serves    string // in words
}

// Status returns "archived", "killed", "on" or "off" for a flag with its overrides.
func Status(definition *evaluator.Flag, overrides []model.Override) string {
	switch f := model.Effective(definition, overrides); {
	case f.Archived:
		return "archived"
	case model.Killed(overrides):
		return "killed"
	case f.Enabled || f.Kind == evaluator.KindConfig:
		return "on"
	}
	return "off"
}

// newOutlookFuture returns the future of an environment without a write.
func newOutlookFuture(state *fsm.State, env *fsm.Environment, now time.Time) *future {
	write := fsm.EffectBetween(env, env)
	write.Before = write.After // one view decodes each flag once
	f := newFuture(state, write, Options{Now: now})
	f.isOneSided = true
	return f
}

// OutlookOf returns the timeline of an existing flag in words.
func OutlookOf(state *fsm.State, env *fsm.Environment, key string, now time.Time) Outlook {
	f := newOutlookFuture(state, env, now)
	served := describeServed(env, f.present.write.After, key)
	o := Outlook{Serves: served.servedText(), Complete: true}
	if only, uniform := uniformResult(served.after); uniform {
		o.OnlyVariant = only.variant
	}
	flags, _ := f.present.dependencies(key)
	p := f.pendingOf(flags)
	if p == nil {
		return o
	}
	o.addTimeline(f.timelineOf(p, nil), key, nil, "")
	for _, c := range p.contingencies {
		if c.owner == model.OwnerKill || c.owner == ownerOperator || c.owner == ownerFreeze {
			o.addTimeline(f.timelineOf(p, []contingency{c}), key, &c, p.conditionText(c, key))
		}
	}
	o.Complete = o.Complete && !slices.ContainsFunc(p.dated, func(node string) bool { return len(f.skipped[node]) > 0 })
	if len(o.Upcoming) > maxUpcoming {
		o.Upcoming, o.Complete = o.Upcoming[:maxUpcoming], false
	}
	return o
}

// addTimeline adds the moments that change the flag. Under a contingency it adds only causes that are not listed yet, whose times
// are then the earliest ones.
func (o *Outlook) addTimeline(t *timeline, key string, c *contingency, condition string) {
	o.Complete = o.Complete && !t.isCut
	for _, m := range t.moments {
		prior, is := cmp.Or(m.prior.view, t.future.present.write.After), m.sides[afterSide]
		step := (&describer{write: &fsm.WriteEffect{Before: prior, After: is.view}}).comparison().compareFlag(key, false)
		if !step.differs() {
			continue
		}
		u := upcomingAt(m, key)
		if u.Serves == describeServed(is.env, prior, key).servedText() { // the change is in a segment, or deep in a value
			u.Serves = cmp.Or(Format{}.sentences(step.rows()), u.Serves)
		}
		if c != nil {
			u.Condition = condition
			if len(m.causes) == 0 {
				u.Cause, u.CauseFlag = c.owner, ifTrue(c.flag != key, c.flag)
			} else if now := t.future.now; c.owner != ownerOperator && u.At.After(now) {
				u.Condition += ", and not before " + Format{Zone: time.UTC, Now: now}.timeText(u.At)
			}
			u.At = time.Time{}
		}
		isRepeated := slices.ContainsFunc(o.Upcoming, func(other Upcoming) bool {
			return other.Cause == u.Cause && other.CauseFlag == u.CauseFlag && other.Serves == u.Serves
		})
		if !isRepeated || c == nil && u.Cron == "" {
			o.Upcoming = append(o.Upcoming, u)
		}
	}
}

// upcomingAt describes a moment of a flag.
func upcomingAt(m *moment, key string) Upcoming {
	is := m.sides[afterSide]
	u := Upcoming{Key: key, At: time.UnixMilli(m.at), Serves: describeServed(is.env, is.view, key).servedText()}
	if len(m.causes) == 0 {
		return u
	}
	c := m.causeOf(key)
	u.Cause, u.CauseFlag, u.Zone = cmp.Or(c.origin, c.owner), ifTrue(c.flag != key, c.flag), c.zone
	if c.recurs() {
		u.Cron = c.schedule.Cron
	}
	return u
}

// describeServed compares a flag with its absence, which describes all that it serves.
func describeServed(env *fsm.Environment, view *fsm.EnvironmentView, key string) *difference {
	empty := env.EffectAt(1).Before
	return (&describer{write: &fsm.WriteEffect{Before: empty, After: view}}).comparison().compareFlag(key, false)
}

// servedText returns what a flag serves, for the result of describeServed.
func (d *difference) servedText() string {
	if is, uniform := uniformResult(d.after); uniform {
		return "Everyone gets " + d.resultText(is) + "."
	}
	return Format{}.sentences(d.rows())
}
