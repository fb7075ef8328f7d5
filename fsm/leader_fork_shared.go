package fsm

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/hoistflags/hoist/fsm/model"
)

// This file lets forks share their work. The check of each scheduled request plays the requests before it, so the checks of a ramp would
// all repeat the same steps. Environments are immutable, and a fork has a new one after each write, so a pointer identifies its history.

// sharedForks holds what the forks of a state have computed.
type sharedForks struct {
	starts sync.Map // of Fork, by forkStart
	runs   sync.Map // of State, by dueRun
}

// forkStart is everything on which a new fork depends.
type forkStart struct {
	state    *State
	env      *Environment
	revision uint64
	now      int64
	nodes    string
}

// dueRun is everything on which the run of a scheduled request in a fork depends.
type dueRun struct {
	env     *Environment
	index   uint64
	now     int64
	request string
}

// SharingForks returns the same state for checking many requests. Its forks with the same start run each scheduled request only once. It
// retains all those results, so the caller must not keep it.
func (s *State) SharingForks() *State {
	if s.forks != nil {
		return s
	}
	sharing := *s
	sharing.forks = &sharedForks{}
	return &sharing
}

// Fork copies the environment of a view, and sets the copy's clock to now, in unix ms. The nodes, such as "flag/checkout", and the change
// requests are as the view has them, even if they were written since. ok is false if the history no longer has one of the nodes.
//
// The plans that a stop up to the view's revision holds are held in the copy, although their verdict came later.
func (s *State) Fork(v *EnvironmentView, now int64, nodes []string, changes []*Change) (f *Fork, ok bool) {
	if s.forks == nil || !v.identifiesFork(changes) {
		return s.forkWithHolds(v, now, nodes, changes)
	}
	start := forkStart{s, v.env, v.revision, now, strings.Join(nodes, " ")}
	if known, found := s.forks.starts.Load(start); found {
		f = new(known.(Fork))
		f.present = v
		return f, true
	}
	if f, ok = s.forkWithHolds(v, now, nodes, changes); ok {
		f.prepareForSharing()
		s.forks.starts.Store(start, *f)
	}
	return f, ok
}

// identifiesFork reports whether a fork of the view with some requests depends on nothing but its [forkStart].
func (v *EnvironmentView) identifiesFork(changes []*Change) bool {
	if v.edits != nil || v.fork != nil {
		return false
	}
	if v.env.HasPendingStops() { // the requests would replace those that the verdicts have changed
		return false
	}
	return !slices.ContainsFunc(changes, func(c *Change) bool {
		stored, _ := v.env.Change(c.ID)
		return stored != c
	})
}

// Run applies a command as the cluster, without the checks of permissions and protection. The action "apply" of a change request also
// skips its approvals and conflicts.
func (f *Fork) Run(c Command) error {
	switch action := changeActionOf(c); {
	case f.state.forks != nil && action == ChangeActionDue:
		return f.runDue(c)
	case f.state.forks != nil && action == ChangeActionApply:
		return f.applyAndRejoin(c)
	}
	return f.runWithHolds(c)
}

// runDue runs a scheduled request, unless another fork has run it in the same state.
func (f *Fork) runDue(c Command) error {
	shared := f.state.forks
	run := dueRun{f.Environment(), f.state.index, f.state.now, c.target().Key}
	if known, found := shared.runs.Load(run); found {
		f.state = known.(State)
		return nil
	}
	if err := f.runWithHolds(c); err != nil {
		return err
	}
	f.prepareForSharing()
	shared.runs.Store(run, f.state)
	return nil
}

// applyAndRejoin applies a request without its checks. If the checks make no difference, it continues from the result of the forks in which
// the request has run as scheduled, so that it shares their later runs too.
func (f *Fork) applyAndRejoin(c Command) error {
	id, checked := c.target().Key, *f
	if err := f.runWithHolds(c); err != nil {
		return err
	}
	if stored, ok := checked.Environment().Change(id); !ok || stored.Status != ChangeScheduled {
		return nil
	}
	err := checked.runDue(TransitionChange{Scope: f.scope, ID: id, Action: ChangeActionDue})
	if ran := checked.Environment(); err == nil && ran.hasExecuted(id) && f.hasSameFuture(ran) {
		f.state = checked.state
	}
	return nil
}

// hasSameFuture reports whether the same write has certainly left the fork's nodes and the scheduled requests as in another environment.
func (f *Fork) hasSameFuture(other *Environment) bool {
	env := f.Environment()
	for node := range f.nodes {
		own, exists := env.itemByNode(node)
		theirs, existsThere := other.itemByNode(node)
		if !exists || !existsThere || own.Revision != theirs.Revision || !bytes.Equal(own.Record, theirs.Record) {
			return false
		}
		if key, isFlag := flagKey(node); isFlag && len(env.Overrides(key))+len(other.Overrides(key)) > 0 {
			return false // only a scheduled run stops the schedules that it overtakes
		}
	}
	return slices.EqualFunc(env.ScheduledChanges(), other.ScheduledChanges(), func(a, b *Change) bool {
		return a.ID == b.ID && reflect.DeepEqual(a.Footprint, b.Footprint)
	})
}

// checkEarlierSteps is checkEarlierChanges for a trial of Blockers. That function merges the request after each earlier one, to name the
// cause of a failure. A request that runs as scheduled has no such cause, and a fork finds that out with shared runs.
func (s *State) checkEarlierSteps(e *Environment, trial *changeTransition) error {
	c := trial.change
	if s.runsAsScheduled(e, c.ID, c.StartTime()) {
		return trial.checkPermanentSchedules(c.StartTime(), c)
	}
	return trial.checkEarlierChanges(c.StartTime(), leaderRules())
}

// runsAsScheduled reports whether a request that is scheduled for a time, and all that precede it, are certainly applied if nothing else
// is written. It reports false if no request precedes it.
func (s *State) runsAsScheduled(e *Environment, id string, at int64) bool {
	c, ok := e.Change(id)
	if !ok || c.Status != ChangeScheduled || c.NotBefore != at || c.Footprint == nil {
		return false
	}
	if e.HasPendingStops() { // each fork would evaluate them again
		return false
	}
	earlier := e.earlierChanges(c, at, (*Change).IsEnd)
	if len(earlier) == 0 || len(earlier) > maxEarlierChanges {
		return false
	}
	f, ok := s.Fork(&EnvironmentView{env: e, revision: latestRevision}, s.now, nil, nil)
	return ok && !slices.ContainsFunc(append(earlier, c), func(next *Change) bool {
		f.Wait(next.NotBefore)
		err := f.Run(TransitionChange{Scope: f.scope, ID: next.ID, Action: ChangeActionDue})
		return err != nil || !f.Environment().hasExecuted(next.ID)
	})
}

func (l *changeList) hasExecuted(id string) bool {
	c, ok := l.Change(id)
	return ok && c.Executed > 0
}

// prepareForSharing makes it safe for several forks to continue from the present state.
func (f *Fork) prepareForSharing() {
	f.state.clipSharedSlices(f.scope.Target(model.ObjectEnvironment, f.scope.Environment))
}
