package operations_test

import (
	"testing"
)

func TestEditUnderOverride_AMergeLeavesOutOnlyTheHiddenFlag(t *testing.T) {
	t.Parallel()
	runEditTranscripts(t, map[string]string{
		"a commit under a rollout":     "commit 0; rollout 50; commit-two 20 ! hoist rollout abort; serves 50; other-is-served",
		"a commit under a schedule":    "commit 0; once 60 1; wait 2; commit-two 20 ! schedule delete; serves 60; other-is-served",
		"a promotion under a rollout":  "promote 0; rollout 50; promote 20; serves 50; other-is-served; abort; serves 0",
		"a promotion under a schedule": "promote 0; once 60 1; wait 2; promote 20; serves 60; other-is-served; unschedule; serves 0",
		"but not its disable":          "commit 30; rollout 50; commit-disabled 40 ! hoist rollout abort; serves 0",
		"a disable with a cut":         "commit 30; rollout 50; commit-disabled 10; serves 0; enable; serves 10",
		"an unapproved abort":          "commit 30; rollout 50; approve-launches; commit-two 10 ! --to 10% --change; other-is-served",
		"a promoted cut":               "promote 40; once 60 1; wait 2; promote 20; serves 20; held 1",
		"a promoted raise":             "promote 0; once 60 1; wait 2; promote 80; serves 80",
	})
}
