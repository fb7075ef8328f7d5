package warnings

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/replay/drift"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// This file decides which warnings are informational. Such a warning describes a normal state, or repeats what the caller asked for. It
// stays in the response for programs, but the CLI, the web UI and Terraform do not show it. Lint findings are also computed without a
// server, so phrase.IsInformationalFinding decides for them.

// writeIntent is what the caller of a write is known to intend.
type writeIntent struct {
	isFromFiles bool // the definitions were reviewed as a commit, and further warnings name the writes that they overwrite
	isReviewed  bool // the write restores an earlier version, or acts on a change request whose diff was shown
}

// markInformational marks the warnings of a write to an environment in place, and returns them.
func markInformational(list problem.List, env *fsm.Environment, intent writeIntent) problem.List {
	for i, p := range list {
		switch p.Code {
		case problem.Removed:
			list[i].IsInformational = intent.isFromFiles || intent.isReviewed
		case problem.ServesNobody: // files usually enable a flag before its launch
			list[i].IsInformational = intent.isFromFiles
		case problem.OtherTeams: // a segment exists to be shared, and the effect lists the flags
			approval := env.Policy().TeamApproval
			list[i].IsInformational = strings.HasPrefix(p.Object, itemnode.SegmentPrefix) && (approval == nil || !*approval)
		}
	}
	return list
}

// isInformationalKept decides for a write that an apply keeps. It is shown if it can hide what the commit changes in the same item.
func isInformationalKept(it drift.Item, w drift.Write, isWritten bool) bool {
	canHideEdit := func(v drift.Value) bool {
		field, _, _ := strings.Cut(v.Path, "/")
		return slices.Contains([]string{merge.PathEnabled, merge.PathArchived, "prerequisites", "rules", "order", "by"}, field)
	}
	return !isWritten || !it.EditsResults || len(w.Values) > 0 && !slices.ContainsFunc(w.Values, canHideEdit)
}

// isInformationalEnded decides for the expired keys that an apply leaves out. They are shown for the commit that adds a key or its date.
func isInformationalEnded(it drift.Item) bool { return !it.AddsEndedKey }

// isInformationalSchedule decides for a schedule that overrides a flag of the files, or is stopped. written has the nodes of the apply.
// isLastingDrift is set in a diff for an override without an end.
func isInformationalSchedule(flag string, written map[string]bool, isLastingDrift bool) bool {
	return !isLastingDrift && !written[itemnode.Flag(flag)]
}

// IsInformationalRequest decides for an open request that would make items, such as "flag checkout", differ from the files. An outdated
// request from files is always shown, because it would apply a commit that has been withdrawn.
func IsInformationalRequest(c *fsm.Change, items []string, written map[string]bool, isForced bool) bool {
	isWritten := func(item string) bool { return written[strings.Replace(item, " ", "/", 1)] }
	return !c.Files && (isForced || !slices.ContainsFunc(items, isWritten))
}

// isInformationalUniform decides for rules that serve the same variant as the default. Users are often excluded before a launch.
func isInformationalUniform(servesOff, plansEnable bool) bool { return servesOff && !plansEnable }
