package operations_test

import (
	"testing"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

func TestEmergencyChange_NeedsReasonAndNamesReview(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"), booleanFlag(t, "other"))
	requireWarning(t, "", f.mustSetEnabled(dev, "other", false, &writeOptions{Comment: "unprotected"}), problem.Emergency)
	f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
	off := flagServing(t, "pay", "off")
	for _, blank := range []string{"", "  ", "\t\n", "\u00a0\u200b"} {
		_, err := f.tryPut(dev, off, &writeOptions{Comment: blank})
		requireRejected(t, err, model.KindProtected, "")
	}
	requireLines(t, 1, f.mustPut(dev, off, &writeOptions{Comment: "outage", DryRun: true}).GetWarnings(), "would be an emergency change")
	for range 2 { // the second is a replay
		receipt := f.mustPut(dev, off, &writeOptions{Comment: "outage", RequestId: "once"})
		requireLines(t, 1, receipt.GetWarnings(), "skipped approval, and opened review "+f.env(dev).Changes()[0].ID)
	}
}
