package client

import (
	"log/slog"

	"github.com/hoistflags/hoist/evaluator"
)

// maxNamedKills limits the warnings about the kills that one change of history drops.
const maxNamedKills = 1000

// warnOfDroppedKills names the flags whose kills end when a snapshot of another history replaces the served one. The replica may hold the
// only record of them. A kill of a flag without an off variant arrives as a disable, so disables count too, unless the flag is gone.
func warnOfDroppedKills(logger *slog.Logger, served, next *evaluator.Snapshot) {
	dropped := 0
	for _, before := range served.Flags() {
		if before.Archived() || !isSwitchedOff(before) {
			continue
		}
		after, _, exists := next.Flag(before.Key())
		if exists && isSwitchedOff(after) || !exists && before.Constant().Label != evaluator.LabelKill {
			continue
		}
		if dropped++; dropped <= maxNamedKills {
			logger.Warn("a flag is no longer killed or disabled after a restore or recovery of the cluster; kill it again if necessary",
				slog.String("flag", before.Key()))
		}
	}
	if dropped > maxNamedKills {
		logger.Warn("more flags are no longer killed or disabled", slog.Int("count", dropped-maxNamedKills))
	}
}

// isSwitchedOff reports whether a flag is killed or disabled.
func isSwitchedOff(f *evaluator.Compiled) bool {
	result := f.Constant()
	return result != nil && (result.Label == evaluator.LabelKill || result.Reason == evaluator.ReasonDisabled)
}
