package operations_test

import (
	"testing"
)

func TestRestore_KeepsLaterCutsAndHolds(t *testing.T) {
	t.Parallel()
	runEditTranscripts(t, map[string]string{
		"a lower split":             "set 60; backup; set 20; restore; serves 20",
		"but no raise":              "set 20; backup; set 60; restore; serves 20",
		"unless discarded":          "set 60; backup; set 20; restore-without-cuts; serves 60",
		"twice":                     "set 60; backup; set 20; restore; restore; serves 20",
		"beyond a kill":             "set 60; backup; kill; set 20; restore; serves 0; unkill; serves 20",
		"beyond a disable":          "set 60; backup; disable; set 20; restore; serves 0; enable; serves 20",
		"a cut of a schedule":       "once 60 1; wait 2; backup; set 20; restore; serves 20; held 1",
		"a cut of a window":         "window 100 1 5; wait 2; backup; set 20; restore; serves 20; wait 6; serves 0",
		"a cut of a ramp":           "commit-ramp 50 -1 100 4; backup; set 10; restore; wait 5; serves 10; resume; wait 6; serves 100",
		"a deleted schedule":        "once 60 1; wait 2; backup; unschedule; restore; serves 0",
		"a cut after an abort":      "set 30; rollout 50; backup; abort; set 10; restore; serves 10",
		"a held schedule":           "once 60 4; backup; kill; unkill; restore; wait 5; serves 0; held 1; resume; wait 6; serves 60",
		"a hold that is not stored": "set 40; backup; set 20; once 90 4; kill-and-restore; wait 5; unkill; serves 20",
		"a held request":            "plan 60 4; backup; kill; unkill; restore; held 1; resume; wait 5; serves 60",
		"which does not run":        "plan 60 4; backup; kill; unkill; restore-without-cuts; wait 5; serves 0; held 1",
		"a cancelled request":       "plan 60 4; backup; kill; unkill; cancel; restore; held 0; wait 5; serves 0",
		"a request without a time":  "request 60; backup; kill; unkill; restore; apply ! held; serves 0",
		"a plan without a stop":     "plan 60 4; backup; restore; wait 5; serves 60",
	})
}
