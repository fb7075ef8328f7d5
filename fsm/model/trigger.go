package model

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// TriggerAction is what a trigger does to each of its flags.
type TriggerAction string

// The trigger actions. Each only reduces or holds exposure.
const (
	TriggerKill  TriggerAction = "kill"  // kill the flag
	TriggerPause TriggerAction = "pause" // pause its live rollouts
	TriggerAbort TriggerAction = "abort" // abort its live rollouts
)

// Limits of a trigger. A command with MaxAlerts+1 alerts must fit in one log entry.
const (
	MaxAlerts    = 500 // alerts that one trigger remembers
	MaxAlertName = 120 // bytes

	maxFingerprint  = 32 // bytes
	maxTriggerFlags = 100
)

// checkTrigger validates the action and the flags, which only trigger tokens have.
func (g *Grant) checkTrigger() evaluator.Problems {
	switch {
	case g.Kind != TokenTrigger && (g.Action != "" || len(g.Flags) > 0):
		return ProblemAt("/action", "token.action", "only a trigger token has an action and flags")
	case g.Kind != TokenTrigger:
		return nil
	case !slices.Contains([]TriggerAction{TriggerKill, TriggerPause, TriggerAbort}, g.Action):
		return problem("/action", "token.action", textf("invalid trigger action %q: expected kill, pause or abort", g.Action))
	case len(g.Flags) == 0 || len(g.Flags) > maxTriggerFlags:
		return problem("/flags", "token.flags", textf("a trigger acts on 1 to %d flags; list their keys", maxTriggerFlags))
	}
	var problems evaluator.Problems
	for i, key := range g.Flags {
		at := fmt.Sprintf("/flags/%d", i)
		if problems = append(problems, CheckKey(at, key)...); slices.Contains(g.Flags[:i], key) {
			problems = append(problems, problem(at, "token.flags", textf("%q is named twice", key))...)
		}
	}
	return problems
}

// AlertID identifies one firing of an alert. The zero value means that the sender does not identify its alerts.
type AlertID struct {
	Fingerprint string `json:"id,omitempty"`
	StartsAt    int64  `json:"at,omitzero"` // unix ms, by the sender's clock
}

// Compare orders alerts by their start, the oldest first.
func (a AlertID) Compare(b AlertID) int {
	return cmp.Or(cmp.Compare(a.StartsAt, b.StartsAt), cmp.Compare(a.Fingerprint, b.Fingerprint))
}

// Alert is a firing alert that was sent to a trigger.
type Alert struct {
	AlertID
	Name string `json:"name,omitempty"` // untrusted text, for the audit log
}

// Check validates the alert. at is its JSON pointer.
func (a Alert) Check(at string) evaluator.Problems {
	return append(CheckText(at+"/id", a.Fingerprint, maxFingerprint), CheckText(at+"/name", a.Name, MaxAlertName)...)
}

// AlertHistory holds the alerts that a trigger has received. It is immutable.
//
// It keeps the MaxAlerts alerts that started last, and treats every alert that started no later than an evicted one as received. An
// eviction therefore never lets a repeated notification undo an unkill.
type AlertHistory struct {
	Alerts []AlertID `json:"alerts,omitempty"` // sorted
	Floor  int64     `json:"floor,omitzero"`   // latest start of an evicted alert, in unix ms
	// Firing holds those of Alerts that the sender has not reported as resolved. It is sorted, and set since state version 8.
	Firing []AlertID `json:"firing,omitempty"`
}

// Contains reports whether the trigger has received the alert. It returns false for the zero AlertID.
func (h AlertHistory) Contains(a AlertID) bool {
	_, found := slices.BinarySearchFunc(h.Alerts, a, AlertID.Compare)
	return a.Fingerprint != "" && (found || h.Floor > 0 && a.StartsAt <= h.Floor)
}

// With returns the history with the identified alerts added. now is the leader time in unix ms. The floor never exceeds it, so that a
// sender with a wrong clock cannot suppress future alerts.
func (h AlertHistory) With(alerts []Alert, now int64) AlertHistory {
	list := slices.Clone(h.Alerts)
	for _, a := range alerts {
		if a.Fingerprint != "" {
			list = append(list, a.AlertID)
		}
	}
	slices.SortFunc(list, AlertID.Compare)
	list = slices.Compact(list)
	for len(list) > MaxAlerts {
		// Evict future alerts first. They would otherwise stay forever, and leave no capacity for the others.
		if last := len(list) - 1; list[last].StartsAt > now+maxClockSkew {
			list = list[:last]
			continue
		}
		h.Floor, list = max(h.Floor, min(list[0].StartsAt, now)), list[1:]
	}
	return AlertHistory{Alerts: slices.Clone(list), Floor: h.Floor, Firing: h.Firing}
}

// WithFiring returns the history in which new alerts, which With has added, are firing and the resolved ones are not. An alert that starts
// again has resolved in between, even if the sender did not report that.
func (h AlertHistory) WithFiring(started []Alert, resolved []AlertID) AlertHistory {
	starts := map[string]int64{} // by fingerprint
	for _, a := range h.Firing {
		starts[a.Fingerprint] = a.StartsAt
	}
	for _, a := range started {
		starts[a.Fingerprint] = max(starts[a.Fingerprint], a.StartsAt)
	}
	h.Firing = nil
	for _, a := range h.Alerts {
		if start, ok := starts[a.Fingerprint]; ok && start == a.StartsAt && !slices.Contains(resolved, a) {
			h.Firing = append(h.Firing, a)
		}
	}
	return h
}

// maxClockSkew is how far a sender's clock is expected to be ahead of the leader's, in ms.
const maxClockSkew = 3_600_000
