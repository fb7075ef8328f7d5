package pageerrors

import "strings"

// MutedAttribute is set in a repeated exposure of a page that may not see its errors. Its value is a [Muted].
const MutedAttribute = "hoist.muted"

// Muted is why a page may not see its errors.
type Muted string

// Browsers hide the unhandled rejections of a script that comes from another origin without the attribute crossorigin.
const (
	MutedOwn   Muted = "own"   // such a script belongs to the application
	MutedAdded Muted = "added" // the page added such a script right after it read the flag
	MutedHook  Muted = "hook"  // the SDK could not hook into React or its router
)

const mutedPrefix = "muted_"

// IsKnown reports whether m is one of the constants.
func (m Muted) IsKnown() bool { return m == MutedOwn || m == MutedAdded || m == MutedHook }

// IntakeReason returns the reason under which a rollout's intake counts such exposures of an arm, which is 0 for the stable variant.
func (m Muted) IntakeReason(arm int) string {
	if arm == 0 {
		return mutedPrefix + string(m) + "_stable"
	}
	return mutedPrefix + string(m) + "_candidate"
}

// IsMutedReason reports whether a reason in an intake is a result of [Muted.IntakeReason]. Those exposures were not rejected.
func IsMutedReason(reason string) bool { return strings.HasPrefix(reason, mutedPrefix) }
