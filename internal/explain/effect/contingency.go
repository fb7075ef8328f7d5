package effect

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// maxCombined is the number of contingencies up to which all their combinations are examined.
const maxCombined = 5

// The owners of the contingencies that concern no single override or request.
const (
	ownerOperator = "operator"
	ownerFreeze   = "freeze"
)

// contingency is something that has no time, and can reveal a write that the planned timeline hides: an override ends, a scheduled request
// does not run, a freeze is lifted, or operators promote the rollouts that wait for them. A scenario is a list of contingencies.
type contingency struct {
	flag, owner string
	isFallback  bool // it is examined only if nothing else has shown a difference
}

func (c contingency) kind() string {
	kind, _, _ := strings.Cut(c.owner, "/")
	return kind
}

// contingenciesOf returns what can happen to the pending changes on both sides of the write.
func (f *future) contingenciesOf(p *pending) (list []contingency) {
	write, editsLater := f.present.write, len(p.requests)+len(p.dated) > 0
	mayWait := len(p.requests) > 0 // a request can start a rollout
	for _, flag := range p.flags {
		for _, x := range slices.Concat(write.Before.Flag(flag).Overrides, write.After.Flag(flag).Overrides) {
			editsLater = editsLater || x.Schedule != nil && x.Schedule.Permanent && !x.Done()
			mayWait = mayWait || strings.HasPrefix(x.Owner, model.OwnerRollout)
		}
	}
	if mayWait {
		list = append(list, contingency{owner: ownerOperator})
	}
	for _, flag := range p.flags {
		was, is := write.Before.Flag(flag), write.After.Flag(flag)
		for _, x := range is.Overrides {
			isKept := slices.ContainsFunc(was.Overrides, func(other model.Override) bool { return other.Owner == x.Owner })
			switch {
			case x.Owner == model.OwnerKill: // the write's own kill hides nothing, unless the write also edits the flag
				isEdited := was.Definition == nil || string(was.Definition.Canonical()) != string(is.Definition.Canonical())
				list = append(list, contingency{flag, x.Owner, !isKept && !isEdited})
			case isKept && x.Effect != nil:
				list = append(list, contingency{flag, x.Owner, false})
			case isKept && editsLater && x.Schedule != nil && !x.Schedule.Permanent && !x.Done():
				list = append(list, contingency{flag, x.Owner, true})
			}
		}
	}
	for _, r := range p.requests {
		if r.Before != nil && r.After != nil {
			list = append(list, contingency{owner: requestOwner(r.After), isFallback: true})
		}
	}
	scope := f.scope()
	holdsChanges := func(x *model.Frozen) bool {
		return x.Until == 0 && (len(p.requests)+len(p.dated) > 0 || slices.ContainsFunc(p.flags, x.Covers))
	}
	if env, ok := f.state.Environment(scope.Tenant, scope.Environment); ok && slices.ContainsFunc(env.Freezes(), holdsChanges) {
		list = append(list, contingency{owner: ownerFreeze})
	}
	return list
}

// combinations returns the scenarios with more than one contingency. Beyond the limit it returns only the scenario that has them all.
func combinations(list []contingency) (scenarios [][]contingency, complete bool) {
	if len(list) > maxCombined {
		return [][]contingency{list}, false
	}
	for set := range 1 << len(list) {
		var scenario []contingency
		for i, c := range list {
			if set>>i&1 == 1 {
				scenario = append(scenario, c)
			}
		}
		if len(scenario) > 1 {
			scenarios = append(scenarios, scenario)
		}
	}
	slices.SortStableFunc(scenarios, func(a, b []contingency) int { return len(a) - len(b) })
	return scenarios, true
}

func (c contingency) apply(b *branch) error {
	switch {
	case c.owner == ownerOperator:
		b.promotes = true
	case c.owner == ownerFreeze:
		b.Unfreeze()
	case c.flag == "":
		b.requests = slices.DeleteFunc(b.requests, func(request *fsm.Change) bool { return requestOwner(request) == c.owner })
	default:
		return b.Remove(c.flag, c.owner)
	}
	return nil
}

// conditionText names a contingency as a condition in a sentence about a flag.
func (p *pending) conditionText(c contingency, key string) string {
	switch {
	case c.owner == ownerOperator:
		return "if the rollout is promoted"
	case c.owner == ownerFreeze:
		return "if the freeze has ended"
	case c.flag == "":
		at := slices.IndexFunc(p.requests, func(r fsm.ScheduledChange) bool { return r.After != nil && requestOwner(r.After) == c.owner })
		return "if " + requestText(p.requests[at].After) + " does not run"
	case c.kind() == model.OwnerSchedule:
		return "if the schedule that overrides " + choose(c.flag == key, "the flag", quote(c.flag)) + " is deleted"
	}
	return "if the " + c.kind() + ofFlag(c.flag, key) + choose(strings.HasPrefix(c.owner, model.OwnerRollout), " is aborted", " has ended")
}

// ownerText returns an owner in words, such as "schedule `s4`".
func ownerText(owner string) string {
	kind, id, _ := strings.Cut(owner, "/")
	return choose(kind == "change", "change request", kind) + " " + quote(id)
}

// ofFlag names a flag in a sentence about the flag key, unless they are the same.
func ofFlag(flag, key string) string { return ifTrue(flag != key && flag != "", " of "+quote(flag)) }
