package routetarget

import (
	"github.com/hoistflags/hoist/evaluator"
)

// IsTurnedOff reports whether a flag serves its off variant to all requests of a route, because it is killed or disabled, or because a
// prerequisite fails.
func IsTurnedOff(now *evaluator.Snapshot, flag string) bool {
	result := now.Evaluate(flag, evaluator.NewContext(""))
	return result.Label == evaluator.LabelKill || result.Reason == evaluator.ReasonDisabled ||
		result.Reason == evaluator.ReasonPrerequisiteFailed
}

// ForKill returns the target that a proxy uses while its flag is turned off: the first that it is not known to lack. ok is false if it
// lacks all of them.
func ForKill(offTarget string, fallbacks []string, hasTarget map[string]bool) (target string, ok bool) {
	for _, target := range append([]string{offTarget}, fallbacks...) {
		if has, isKnown := hasTarget[target]; has || !isKnown {
			return target, true
		}
	}
	return "", false
}
