package effect

import (
	"cmp"
	"context"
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

// Estimated bytes of memory that a forecast holds.
const (
	bytesPerFlag  = 256      // until its timeline is played
	bytesPerGroup = 768      // of flags that share a timeline, with its assumptions
	bytesPerNode  = 128      // that the pending changes of a group concern
	bytesPerStep  = 32 << 10 // of the timeline that is being played: the index pages that the step copies
	recordCopies  = 8        // of a definition that is decoded and compiled
	decodedFlags  = 1024     // that an fsm.EnvironmentView keeps
)

// Parts of the assumptions about a rollout.
const (
	passesChecks   = "%s passes its checks, and its steps take their planned time."
	unknownBuckets = "assigns users only when it starts, so this user's result at a partial weight can differ."
)

// ForecastQuery selects a forecast.
type ForecastQuery struct {
	Key     string // empty for all flags, also those that a request will create
	User    *evaluator.Context
	Now, At time.Time
	Reserve func(bytes int) error // is called with the further memory that the forecast needs; an error ends the forecast
}

// FlagForecast is the forecast for one flag.
type FlagForecast struct {
	Key       string
	Snapshot  *evaluator.Snapshot // exact for this flag, which it may lack; nil if the limit was reached
	DecidedBy *Upcoming           // the last pending change that changes the context's result; nil if there is none
}

// ForecastAt plays the timelines of flags until a time, and returns its assumptions, one sentence each. It passes each flag to visit, in
// no particular order, and holds one timeline at a time unless visit keeps the snapshots. It stops at the first error of ctx, Reserve or
// visit.
func ForecastAt(
	ctx context.Context, state *fsm.State, env *fsm.Environment, q ForecastQuery, visit func(FlagForecast) error,
) (assumptions []string, err error) {
	f := &forecaster{future: newOutlookFuture(state, env, q.Now), ctx: ctx, env: env, query: q}
	f.user = q.User
	groups, err := f.groupFlags()
	if err != nil {
		return nil, err
	}
	f.workLeft, assumptions = maxForecastWork, []string{"Nothing else is written."}
	for _, g := range groups {
		var t *timeline
		if g.pending != nil {
			if t, err = f.playAdmitted(g.pending); err != nil {
				return nil, err
			}
			assumptions = append(assumptions, t.assumptions(g.pending, q.At.UnixMilli())...)
		}
		for _, key := range g.keys {
			one := FlagForecast{Key: key, Snapshot: env.Snapshot()}
			if t != nil {
				one.Snapshot, one.DecidedBy = t.forecast(key, q.User)
			}
			if err := cmp.Or(ctx.Err(), visit(one)); err != nil {
				return nil, err
			}
		}
	}
	return without(assumptions, nil), nil
}

// forecaster holds the state of one call of ForecastAt.
type forecaster struct {
	*future
	ctx             context.Context
	env             *fsm.Environment
	query           ForecastQuery
	largestTimeline int // estimated bytes, which are reserved
}

// flagGroup lists the flags that share a timeline.
type flagGroup struct {
	pending *pending // nil for the flags without pending changes
	keys    []string
}

// groupFlags returns the selected flags by their pending changes, in the order of each group's first key.
func (f *forecaster) groupFlags() (groups []flagGroup, err error) {
	keys := []string{f.query.Key}
	if f.query.Key == "" {
		keys = f.allFlags(f.env)
	}
	positions := map[*pending]int{}
	for i, key := range keys {
		flags, _ := f.present.dependencies(key)
		p, bytes := f.pendingOf(flags), bytesPerFlag
		if flag, ok := f.env.Flag(key); ok && i < decodedFlags {
			bytes += recordCopies * len(flag.Record)
		}
		if _, ok := positions[p]; !ok {
			if positions[p], groups = len(groups), append(groups, flagGroup{pending: p}); p != nil {
				bytes += bytesPerGroup + bytesPerNode*(len(p.nodes)+len(p.requests))
			}
		}
		groups[positions[p]].keys = append(groups[positions[p]].keys, key)
		if err := cmp.Or(f.ctx.Err(), f.query.Reserve(bytes)); err != nil {
			return nil, err
		}
	}
	return groups, nil
}

// playAdmitted plays a timeline, and reserves memory before each step that makes it the largest so far.
func (f *forecaster) playAdmitted(p *pending) (t *timeline, err error) {
	stepBytes, workBefore := bytesPerStep, f.workLeft
	for _, key := range p.flags {
		if flag, ok := f.env.Flag(key); ok {
			stepBytes = max(stepBytes, bytesPerStep+recordCopies*len(flag.Record))
		}
	}
	f.admit = func() bool {
		bytes := (workBefore - f.workLeft) * stepBytes / stepCost
		if err = cmp.Or(err, f.ctx.Err()); err == nil && bytes > f.largestTimeline {
			err, f.largestTimeline = f.query.Reserve(bytes-f.largestTimeline), bytes
		}
		return err == nil
	}
	t = f.play(p, nil, f.query.At.UnixMilli())
	return t, err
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
	add := func(format string, args ...any) { list = appendOnce(list, upperFirst(fmt.Sprintf(format, args...))) }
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
	for _, node := range p.dated {
		if env.FreezeOfExpiry(node) != nil && len(env.PendingEndDates(node).Due(until)) > 0 {
			add("a freeze still holds the end dates of %s.", ownerText(node))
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
				add("%s stays %s.", name(flag, x.Owner), x.ScheduleStatus())
			case r != nil && env.FrozenFor(flag) != nil, x.Schedule != nil && env.ScheduleTime(x, until).Freeze != nil:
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
