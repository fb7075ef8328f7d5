package coverage

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/internal/effect"
	"github.com/hoistflags/hoist/internal/stateversion"
	"github.com/hoistflags/hoist/internal/verdict"
)

// A smaller effect needs no new approval, but a smaller removal leaves a feature with users who were to lose it. This file finds them.

// tooManyUsers replaces the rows of a weakening that are too large to be stored. No further weakening is announced after it.
const tooManyUsers = "*"

// startOf returns the stage of a flag at which the request starts.
func (e *Effect) startOf(f effect.FlagPlan) (_ effect.Stage, ok bool) {
	start := max(e.request.StartTime(), e.now.UnixMilli())
	for _, timeline := range f.Timelines {
		for _, s := range timeline {
			if s.Start <= start && (s.End == 0 || start < s.End) {
				return s.Stage, true
			}
		}
	}
	return effect.Stage{}, false
}

// removals returns the users whom the request moves to the off variant when it starts. Their periods have no times.
func (e *Effect) removals(l *lists, plan []effect.FlagPlan) (rows []flagRows) {
	if e.state.ClusterVersion() < stateversion.RequestPlans {
		return nil
	}
	for _, f := range plan {
		s, ok := e.startOf(f)
		if !ok {
			continue
		}
		wasOff, isOff := newTranslator(l, s.Before, s.After).offResults(f.Key), newTranslator(l, s.After, s.Before).offResults(f.Key)
		if users := l.combine(unless, isOff, wasOff); !l.isEmpty(users) {
			rows = append(rows, flagRows{Key: f.Key, Periods: []period{{Results: users}}})
		}
	}
	return rows
}

// Weakening returns the users who keep a feature although the last approver was shown that they lose it. It returns nil if all such users
// have been announced, if the effect is partial, or if the request is blocked.
func (e *Effect) Weakening() *verdict.Weakening {
	shown := e.request.Shown
	if shown == nil || len(shown.Approved) == 0 || shown.Weakened == tooManyUsers {
		return nil
	}
	r, err := decodeRecord(shown.Approved[len(shown.Approved)-1].Rows)
	if err != nil || len(r.Removals) == 0 {
		return nil
	}
	l := r.newLists()
	_, removals := l.load(r)
	kept := e.keptUsers(l, removals)
	unannounced := l.subtract(kept, l.loadAll(shown.Weakened), 0)
	if len(unannounced) == 0 || l.hasFailed || e.isBlocked() {
		return nil
	}
	rows, err := l.encode(kept, nil)
	if err != nil || len(rows) > verdict.MaxRowsBytes {
		rows = tooManyUsers
	}
	return &verdict.Weakening{Rows: rows,
		Reason: fmt.Sprintf("it now takes flag %s from fewer users than its approvers were shown", unannounced[0].Key)}
}

// keptUsers returns those users of the removals who do not get the off variant when the request starts.
func (e *Effect) keptUsers(l *lists, removals []flagRows) (kept []flagRows) {
	plan, complete := e.plan()
	if !complete {
		return nil
	}
	preview, _ := e.preview() // a complete plan has one
	for i, f := range removals {
		s := effect.Stage{Before: e.env.Snapshot(), After: preview.Snapshot()} // for a flag that the request no longer affects
		if at := slices.IndexFunc(plan, func(p effect.FlagPlan) bool { return p.Key == f.Key }); at >= 0 {
			if start, ok := e.startOf(plan[at]); ok {
				s = start
			}
		}
		isOff := newTranslator(l, s.After, s.Before).offResults(f.Key)
		kept = append(kept, mapResults(removals[i:i+1], func(users diagram) diagram { return l.combine(unless, users, isOff) })...)
	}
	return kept
}
