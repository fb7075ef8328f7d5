package effect

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file finds the scheduled requests whose outcome a write can change, without running any of them.

// ReachedRequests returns the IDs of the scheduled requests that can succeed or fail because of the flags and segments that a write has
// changed. It does not cover other changes of the write, such as those of a policy, or the source environment of a promotion.
func ReachedRequests(state *fsm.State, write *fsm.WriteEffect) map[string]bool {
	f, written, ids := newFuture(state, write, Options{}), write.WrittenNodes(), map[string]bool{}
	created := map[string]bool{} // a request cannot create a key that differs from one of these only in case
	for _, node := range written {
		if kind, key, _ := strings.Cut(node, "/"); write.Creates(model.ObjectKind(kind), key) {
			created[strings.ToLower(node)] = true
		}
	}
	for node := range f.writers {
		if len(created) > 0 && created[strings.ToLower(node)] {
			written = append(written, node)
		}
	}
	for _, r := range f.reachedRequests(written) {
		if r.After != nil {
			ids[r.After.ID] = true
		}
	}
	return ids
}

// reachedRequests returns the requests that the write schedules or unschedules, and those that a reference connects with a written node in
// either direction: a request fails if it removes what a written node now requires, and a promotion goes stale if its dependents change.
// A reached request in turn reaches those that depend on it, and those that it depends on, whose approvals it resets by running first.
func (f *future) reachedRequests(written []string) (reached []fsm.ScheduledChange) {
	if len(f.requests) == 0 {
		return nil
	}
	isReached, isWritten, isUsed := make([]bool, len(f.requests)), map[string]bool{}, map[string]bool{}
	written, used := slices.Clone(written), slices.Clone(written) // by the write and the reached requests
	add := func(i int) {
		if r := f.requests[i]; !isReached[i] {
			isReached[i], reached = true, append(reached, r)
			written, used = append(written, r.Writes...), append(append(used, r.Writes...), r.Uses...)
		}
	}
	for i, r := range f.requests {
		if r.Before == nil || r.After == nil {
			add(i)
		}
	}
	for len(written)+len(used) > 0 {
		for ; len(written) > 0; written = written[1:] {
			if node := written[0]; !isWritten[node] {
				isWritten[node] = true
				for _, i := range f.usersOf(node) {
					add(i)
				}
			}
		}
		for ; len(used) > 0; used = used[1:] {
			if node := used[0]; !isUsed[node] {
				isUsed[node], used = true, append(used, f.referencesOf(node)...)
				for _, i := range f.writers[node] {
					add(i)
				}
			}
		}
	}
	return reached
}

// writtenReferrers returns the nodes of the write that refer to a node on either side. They decide whether a request may remove it.
func (f *future) writtenReferrers(node string) []string {
	if f.referrers == nil {
		f.referrers = map[string][]string{}
		for _, from := range f.written {
			for _, to := range f.referencesOf(from) {
				f.referrers[to] = append(f.referrers[to], from)
			}
		}
	}
	return f.referrers[node]
}
