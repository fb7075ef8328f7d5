package fsm

import (
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// A later write masks a guarded one if it turns the flag off, or replaces a part that the guarded write changed.

// laterWriteMask returns a reason if later writes keep users from getting the guarded write to a flag.
func (e *Environment) laterWriteMask(m *undoImage, g *storedGuard) string {
	history := e.versions(m.kind, m.key)
	at := slices.IndexFunc(history, func(v *itemVersion) bool { return v.Revision == g.Revision })
	if m.kind != model.ObjectFlag || at < 0 || history[at].Record == nil {
		return ""
	}
	newest := history[len(history)-1]
	if it, exists := e.item(m.kind, m.key); exists && newest.Revision == g.Revision && it.refs == nil {
		return ""
	}
	previous, written := m.flag(), mustDecode(evaluator.FlagOf(history[at].Record))
	if flagrule.SameResults(previous, written) {
		return ""
	}
	if newest.Record == nil {
		return recordf("revision %d deleted flag %s", newest.Revision, m.key)
	}
	now := mustDecode(evaluator.FlagOf(newest.Record))
	if written.Enabled && !now.Enabled || !written.Archived && now.Archived {
		return recordf("revision %d turned off flag %s", newest.Revision, m.key)
	}
	if previous == nil && written.Enabled {
		previous = &evaluator.Flag{} // the write that creates a flag changes all its parts
	}
	if previous != nil && replacesChanges(previous, written, now) {
		return recordf("revision %d replaced the change of flag %s", newest.Revision, m.key)
	}
	for _, p := range now.Prerequisites {
		if revision := e.disabledSince(p.Flag, g.Revision); revision > 0 && now.Enabled {
			return recordf("revision %d turned off flag %s, a prerequisite of flag %s", revision, p.Flag, m.key)
		}
	}
	return ""
}

// disabledSince returns the revision of a flag that is disabled now and was enabled at an earlier revision, or else 0.
func (e *Environment) disabledSince(key string, revision uint64) uint64 {
	it, exists := e.item(model.ObjectFlag, key)
	if !exists || it.Revision <= revision || model.Effective(it.Flag(), e.Overrides(key)).Enabled {
		return 0
	}
	then := historyUpTo(it.versions, revision)
	if n := len(then); n > 0 && then[n-1].Record != nil && !mustDecode(evaluator.FlagOf(then[n-1].Record)).Enabled {
		return 0
	}
	return it.Revision
}

// replacesChanges reports whether a part in which written differs from previous is different again in now. Variants that written does not
// serve are ignored.
func replacesChanges(previous, written, now *evaluator.Flag) bool {
	before, after, current, served := flagrule.Parts(
		previous,
	), flagrule.Parts(
		written,
	), flagrule.Parts(
		now,
	), flagrule.Parts(
		flagrule.EvaluatedParts(written),
	)
	return slices.ContainsFunc(slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after)), func(name string) bool {
		return before[name] != after[name] && after[name] != current[name] && (served[name] != "" || !strings.HasPrefix(name, "variant/"))
	})
}
