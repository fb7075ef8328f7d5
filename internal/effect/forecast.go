package effect

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// maxForecastWork is maxWork for a forecast, which can cover all flags of an environment.
const maxForecastWork = 200_000

// Parts of the assumptions about a rollout.
const (
	passesChecks   = "%s passes its checks, and its steps take their planned time."
	unknownBuckets = "assigns users only when it starts, so this user's result at a partial weight can differ."
)

// Forecast is what a context will get at a future time.
type Forecast struct {
	Flags       []FlagForecast // sorted by key
	Assumptions []string       // one sentence each
}

// FlagForecast is the forecast for one flag.
type FlagForecast struct {
	Key       string
	Snapshot  *evaluator.Snapshot // exact for this flag, which it may lack; nil if the limit was reached
	DecidedBy *Upcoming           // the last pending change that changes the context's result; nil if there is none
}

// ForecastAt plays the timeline of a flag from now until a time. An empty key selects all flags, also those that a request will create.
func ForecastAt(state *fsm.State, env *fsm.Environment, key string, user *evaluator.Context, now, at time.Time) Forecast {
	f := newOutlookFuture(state, env, now)
	f.workLeft = maxForecastWork
	keys := []string{key}
	if key == "" {
		keys = f.allFlags(env)
	}
	out, timelines := Forecast{Assumptions: []string{"Nothing else is written."}}, map[*pending]*timeline{}
	for _, key := range keys {
		flags, _ := f.present.dependencies(key)
		p, one := f.pendingOf(flags), FlagForecast{Key: key, Snapshot: env.Snapshot()}
		if p != nil && timelines[p] == nil {
			timelines[p] = f.play(p, nil, at.UnixMilli())
			out.Assumptions = append(out.Assumptions, timelines[p].assumptions(p, at.UnixMilli())...)
		}
		if p != nil {
			one.Snapshot, one.DecidedBy = timelines[p].forecast(key, user)
		}
		out.Flags = append(out.Flags, one)
	}
	out.Assumptions = without(out.Assumptions, nil)
	return out
}

func (f *future) allFlags(env *fsm.Environment) (keys []string) {
	for _, record := range env.Flags() {
		keys = append(keys, record.Key)
	}
	for node := range f.writers {
		if key, isFlag := splitNode(node); isFlag {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func (t *timeline) forecast(key string, user *evaluator.Context) (last *evaluator.Snapshot, decidedBy *Upcoming) {
	if t.isCut {
		return nil, nil
	}
	last = t.branches[afterSide].Environment().Snapshot()
	is := last.Evaluate(key, user)
	for _, m := range slices.Backward(t.moments[1:]) {
		if was := m.prior.env.Snapshot().
			Evaluate(key, user); was.Variant != is.Variant || was.HasValue != is.HasValue ||
			!was.Value.Equal(is.Value) {
			return last, new(upcomingAt(m, key))
		}
	}
	return last, nil
}

// assumptions lists what a timeline has assumed about the pending changes that have no certain outcome.
func (t *timeline) assumptions(p *pending, until int64) (list []string) {
	if t.isCut {
		return nil
	}
	add := func(format string, args ...any) {
		text := fmt.Sprintf(format, args...)
		list = appendOnce(list, strings.ToUpper(text[:1])+text[1:])
	}
	origins := t.branches[afterSide].origins
	name := func(flag, owner string) string {
		if kind, _, _ := strings.Cut(owner, "/"); origins[step{flag: flag, owner: owner}.id()] != "" {
			return "the " + kind + " of " + ownerText(origins[step{flag: flag, owner: owner}.id()])
		}
		return ownerText(owner)
	}
	for _, m := range t.moments {
		for _, c := range m.causes {
			if c.kind == rolloutStep {
				add(passesChecks, name(c.flag, c.owner))
			}
		}
	}
	env := t.branches[afterSide].Environment()
	for _, r := range p.requests {
		switch c, ok := env.Change(r.After.ID); {
		case !ok || r.After.NotBefore > until:
		case c.Executed > 0:
			add("%s is applied as scheduled.", ownerText(requestOwner(c)))
		case env.HoldingFreeze(c) != nil:
			add("a freeze still holds %s.", ownerText(requestOwner(c)))
		default:
			add("%s is not applied, because it is blocked.", ownerText(requestOwner(c)))
		}
	}
	for _, flag := range p.flags {
		for _, x := range env.Overrides(flag) {
			switch r := liveRollout(env, x); {
			case x.Owner == model.OwnerKill:
				add("flag %s stays killed.", quote(flag))
			case strings.HasPrefix(x.Owner, model.OwnerExperiment):
				add("%s stays as it is.", name(flag, x.Owner))
			case x.Schedule != nil && x.Progress.State != "":
				add("%s stays %s.", name(flag, x.Owner), x.Progress.State)
			case env.FrozenFor(flag) != nil && (r != nil || x.Schedule != nil && !x.Done()):
				add("a freeze still holds %s.", name(flag, x.Owner))
			case r != nil && isWaiting(r):
				add("%s still waits for an operator or a gate, at step %d.", name(flag, x.Owner), r.Step+1)
			case r != nil:
				add(passesChecks, name(flag, x.Owner))
			}
			if r := liveRollout(env, x); r != nil && origins[step{flag: flag, owner: x.Owner}.id()] != "" {
				add("%s "+unknownBuckets, name(flag, x.Owner))
			}
		}
	}
	return list
}
