package archive_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/archive"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// selectAll calls Select until it makes no progress.
func selectAll(t *testing.T, a *archive.Archive, after uint64, filters ...model.AuditFilter) (events []model.Written, scanned uint64) {
	for {
		page, scanned, err := a.Select(filters, after, 10_000)
		require.NoError(t, err)
		if scanned == after {
			return events, scanned
		}
		events, after = append(events, page...), scanned
	}
}

func TestSelect_MatchesLinearScanUpToGap(t *testing.T) {
	const beforeGap = 16_500 // more than a segment
	all, a := chainedEvents(t, beforeGap+200), openArchive(t, t.TempDir())
	require.NoError(t, a.Append(all[:beforeGap]))
	require.NoError(t, a.Skip(beforeGap+100, all[beforeGap+99].Hash))
	require.NoError(t, a.Append(all[beforeGap+100:]))
	flag, user := model.AuditFilter{Tenant: "default", Target: "flag/flag-3"}, model.AuditFilter{Tenant: "other", User: "user-2"}
	got, scanned := selectAll(t, a, 16_000, flag, user)
	require.EqualValues(t, beforeGap, scanned)
	require.Equal(t, slices.DeleteFunc(slices.Clone(all[16_000:beforeGap]), func(w model.Written) bool {
		return !flag.Matches(&w.Audit) && !user.Matches(&w.Audit)
	}), got)
}

func TestSelect_SkipsReleasesOfOtherFlags(t *testing.T) {
	var events []model.Written
	add := func(verb, target string, overrides []byte) {
		events = append(events, model.Written{Audit: model.Audit{Verb: verb, Target: target}, Overrides: overrides})
	}
	add("rollout.start", "rollout/own", []byte(`{"flag":"pay"}`))
	add("rollout.promote", "rollout/unrecorded", nil)
	add("experiment.start", "experiment/unnamed", []byte(`{}`))
	const needed = 3
	add("rollout.start", "rollout/other", []byte(`{"flag":"search"}`))
	add("rollout.pause", "rollout/own", []byte(`{}`))
	add("experiment.outcomes", "experiment/unnamed", nil)
	add("flag.kill", "flag/pay", []byte(`{"flag":"pay"}`))
	for i, chained := range fsm.ChainAudit(slices.Clone(events)) {
		events[i].Audit = chained.Audit
	}
	a := openArchive(t, t.TempDir())
	require.NoError(t, a.Append(events))
	got, _ := selectAll(t, a, 0, model.AuditFilter{ReleasesOf: "pay"})
	require.Equal(t, events[:needed], got)

	a.ForgetReleaseTerms()
	got, _ = selectAll(t, a, 0, model.AuditFilter{ReleasesOf: "pay"})
	require.Equal(t, events, got, "the index of an older release excludes nothing")
}
