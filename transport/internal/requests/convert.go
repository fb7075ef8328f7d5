package requests

import (
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/requesthealth"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// countsOf converts an entry that Check has accepted. For a rollout from before version 10, it fills only what its rules read.
func countsOf(entry *hoistv1.RequestCounts, r *model.Rollout) (c requesthealth.Counts, others requesthealth.Others) {
	isCandidate, hasNewRules := entry.GetVariant() == r.Candidate, !requesthealth.BeganBeforeVersion10(r)
	var groups, keyless requesthealth.ByGroup
	isClassified := hasNewRules && entry.GetClassified()
	addGroups(&groups, entry.GetGroups(), isClassified)
	if isClassified {
		addGroups(&keyless, entry.GetKeyless(), isCandidate)
		others = requesthealth.Others{Requests: uint64(entry.GetOtherRequests()), Failed: uint64(entry.GetOtherFailed())}
	}
	isWarmUp := hasNewRules && isInInitialDelay(r)
	for group := range groups {
		t := &groups[group]
		if isCandidate {
			subtractKeyless(t, &keyless[group])
		} else {
			c.StableKeyless.Add(&keyless[group])
		}
		if isWarmUp {
			t.DiscardDurations()
			t.WarmUp = t.Requests()
		}
		c.AddGroup(isCandidate, group, t)
	}
	c.StableKeyless.DiscardDurations()
	c.WithoutKey = uint64(entry.GetWithoutKey())
	return c, others
}

func addGroups(into *requesthealth.ByGroup, groups []*hoistv1.RequestGroup, isClassified bool) {
	for _, g := range groups {
		t := requesthealth.Tally{Hanging: uint64(g.GetHanging()), Failed: uint64(g.GetFailed())}
		for bucket, n := range g.GetDurations() {
			t.Durations[bucket] = uint64(n)
		}
		if isClassified {
			t.Classified = t.Requests()
			t.ClientErrors, t.Redirects, t.Abandoned = uint64(g.GetClientErrors()), uint64(g.GetRedirects()), uint64(g.GetAbandoned())
		}
		into[g.GetGroup()].Add(&t)
	}
}

// subtractKeyless removes the requests without a key from all rates but those of failed and hanging requests. Signed-out visitors are
// often redirected or rejected, and signed-in users are no reference for them.
func subtractKeyless(t, keyless *requesthealth.Tally) {
	take := func(from *uint64, n uint64) uint64 {
		n = min(n, *from) // the sender is not trusted
		*from -= n
		return n
	}
	for bucket, n := range keyless.Durations {
		t.Untimed += take(&t.Durations[bucket], n)
	}
	t.UntimedHanging = min(keyless.Hanging, t.Hanging)
	take(&t.Classified, keyless.Classified)
	take(&t.ClientErrors, keyless.ClientErrors)
	take(&t.Redirects, keyless.Redirects)
	take(&t.Abandoned, keyless.Abandoned)
}

// isInInitialDelay reports whether a deciding requests metric awaits the first measurement after its initialDelay. It needs no clock.
func isInInitialDelay(r *model.Rollout) bool {
	for _, run := range r.OpenRuns() {
		for i := range run.Metrics {
			m := &run.Metrics[i]
			if m.Newest() == nil && !m.DryRun && r.Metric(run, m).Requests != nil && r.Metric(run, m).InitialDelay > 0 {
				return true
			}
		}
	}
	return false
}
