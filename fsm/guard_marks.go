package fsm

import (
	"encoding/hex"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/internal/stateversion"
	"github.com/hoistflags/hoist/fsm/model"
)

// A guard that fails after a healthy baseline marks the definitions of its write. The marks are the Definitions of the ended guard. This
// file sets, finds and ends them.

const (
	// maxGuardDefinitions limits the definitions that one guard records. One mark is enough to recognize a repeated write.
	maxGuardDefinitions = 100
	// markLifetime is how long a marked definition must be served without interruption to lose its mark, in milliseconds.
	markLifetime = 3_600_000
)

// resultsDigest identifies what a record serves. A nil record is a deleted object. Long segments are compared as text.
func resultsDigest(kind model.ObjectKind, record []byte) string {
	switch {
	case record == nil:
	case kind == model.ObjectFlag:
		record = mustEncode(normalizeResults(mustDecode(evaluator.FlagOf(record))))
	case len(record) <= maxComparedSegment:
		s := mustDecode(evaluator.SegmentOf(record))
		record = mustEncode(&evaluator.Segment{
			By: s.By, Include: slices.Sorted(slices.Values(s.Include)), Exclude: slices.Sorted(slices.Values(s.Exclude)), Rules: s.Rules,
		})
	}
	sum := digestOf(record)
	return hex.EncodeToString(sum[:16])
}

// normalizeResults returns the evaluated parts of a flag with values in place of variant keys. It omits rule IDs, metadata and the
// assignment of users to the weights of a split, which can differ when the same file is applied again.
func normalizeResults(f *evaluator.Flag) *evaluator.Flag {
	out, values := evaluatedParts(withoutRedundantRules(f)), map[string]string{}
	for _, v := range f.Variants {
		values[v.Key] = string(mustEncode(v.Value))
	}
	normalize := func(s evaluator.Serve) evaluator.Serve {
		weights, split := map[string]int{}, &evaluator.Split{}
		if s.Split != nil {
			split.Missing = values[s.Split.Missing]
		}
		for variant, weight := range weightsOf(s) {
			weights[values[variant]] += weight
		}
		for _, value := range slices.Sorted(maps.Keys(weights)) {
			if weights[value] > 0 {
				split.Weights = append(split.Weights, evaluator.Weight{Variant: value, Weight: weights[value]})
			}
		}
		return evaluator.Serve{Split: split}
	}
	if out.Default != nil {
		out.Default = new(normalize(*out.Default))
	}
	for i, r := range out.Rules {
		out.Rules[i] = evaluator.Rule{If: r.If, Then: normalize(r.Then)}
	}
	if out.Off, out.Variants, out.Metadata = values[f.Off], nil, nil; out.Enabled && len(out.Prerequisites) == 0 {
		out.Off = "" // no user gets it
	}
	return out
}

// itemResults is resultsDigest for a stored item, which may be nil.
func itemResults(kind model.ObjectKind, it *item) string {
	if it == nil {
		return resultsDigest(kind, nil)
	}
	return resultsDigest(kind, it.fullVersion().Record)
}

func hasExpired(mark model.GuardDefinition, now int64) bool {
	return mark.ServedSince > 0 && now-mark.ServedSince >= markLifetime
}

// hasMark reports whether any definition of an object is marked.
func (l *guardList) hasMark(node string) bool {
	return slices.ContainsFunc(l.marking, func(g *model.Guard) bool { return g.Definitions[node].Results != "" })
}

// markedBy returns the newest guard that has marked a definition, or nil.
func (l *guardList) markedBy(node, results string, now int64) *model.Guard {
	for _, g := range slices.Backward(l.marking) {
		if mark := g.Definitions[node]; mark.Results == results && !hasExpired(mark, now) {
			return g
		}
	}
	return nil
}

// indexMarks updates the list of the guards that hold marks. With g nil, the guard was evicted.
func (l *guardList) indexMarks(id string, g *model.Guard) {
	at := slices.IndexFunc(l.marking, func(other *model.Guard) bool { return other.ID == id })
	if at >= 0 {
		l.marking = slices.Delete(slices.Clone(l.marking), at, at+1)
	}
	if g != nil && g.Status != model.GuardRunning && len(g.Definitions) > 0 {
		if at = slices.IndexFunc(l.marking, func(other *model.Guard) bool { return other.Revision > g.Revision }); at < 0 {
			at = len(l.marking)
		}
		l.marking = slices.Insert(slices.Clone(l.marking), at, g)
	}
}

// restoredMark returns the guard that has marked a definition which an undo restores, or nil. Turning a flag off does not count.
func (d guardDraft) restoredMark(c Command) *model.Guard {
	if _, byGuard := c.(EndGuard); byGuard || len(d.before.marking) == 0 {
		return nil
	}
	for _, t := range d.changedEdits {
		if !t.isRestored() || t.before == t.after || !d.before.hasMark(t.node) || t.onlyFavorsSafeVariant() {
			continue
		}
		var record []byte
		if t.after != nil {
			record = t.after.Record
		}
		results := resultsDigest(t.kind, record)
		if g := d.before.markedBy(t.node, results, d.state.now); g != nil && results != itemResults(t.kind, t.before) {
			return g
		}
	}
	return nil
}

// repeatGuard returns a new guard with the metrics and the duration of an ended one, whose template may no longer exist.
func repeatGuard(ended *model.Guard, now int64) *model.Guard {
	g := &model.Guard{
		Status: model.GuardRunning, Template: ended.Template, Args: ended.Args, Notify: ended.Notify,
		Started: now, Until: now + ended.Until - ended.Started,
	}
	for i := range ended.Metrics {
		m := &ended.Metrics[i]
		g.Metrics = append(g.Metrics, model.GuardMetric{
			Spec: m.Spec, State: model.MetricState{Name: m.Spec.Name, Index: i, DryRun: m.State.DryRun, Phase: model.RunPending},
		})
	}
	return g
}

// recordDefinitions sets the Definitions and the Suspect of the new guard of a recorded write.
func (d guardDraft) recordDefinitions(g *model.Guard) {
	if g.StartVersion < stateversion.GuardMarks {
		return
	}
	definitions := map[string]model.GuardDefinition{}
	for _, t := range d.changedEdits {
		if g.Suspect == "" && t.after != nil && model.Killed(t.oldOverrides) && !model.Killed(t.overrides) {
			g.Suspect = recordf("the write ends the kill of flag %s", t.key)
		}
		hasRoom := len(definitions) < maxGuardDefinitions
		if !hasRoom && (g.Suspect != "" || !d.before.hasMark(t.node)) {
			continue
		}
		it, _ := d.env.item(t.kind, t.key)
		results := itemResults(t.kind, it)
		changed := results != itemResults(t.kind, t.before) && !t.onlyFavorsSafeVariant()
		marking := d.before.markedBy(t.node, results, d.state.now)
		if marking != nil && changed && g.Suspect == "" && !d.isHeldByKill(g, t.node) {
			g.Suspect = recordf("this definition of %s %s has failed guard %s", t.kind, t.key, marking.ID)
		}
		if hasRoom && (changed || marking != nil) {
			definitions[t.node] = model.GuardDefinition{Results: results}
		}
	}
	if len(definitions) > 0 {
		g.Definitions = definitions
	}
}

// settleMarks turns the Definitions of a guard that ends into marks, or else drops them. A pass ends the marks of its definitions.
func (d guardDraft) settleMarks(g *model.Guard) {
	written := g.Definitions
	if g.Definitions = nil; len(written) == 0 {
		return
	}
	if g.Status == model.GuardPassed {
		d.updateMarks(func(node string, mark model.GuardDefinition) (model.GuardDefinition, bool) {
			return mark, mark.ServedSince == 0 || mark.Results != written[node].Results
		})
	}
	if g.Status == model.GuardCancelled && !g.Undone || !slices.ContainsFunc(g.Metrics, func(m model.GuardMetric) bool {
		return !m.State.DryRun && m.HasFailed() && wasHealthyBefore(g, &m)
	}) {
		return
	}
	marks := make(map[string]model.GuardDefinition, len(written))
	for node, mark := range written {
		if !d.isHeldByKill(g, node) {
			marks[node] = d.withServedSince(node, mark)
		}
	}
	if len(marks) > 0 {
		g.Definitions = marks
	}
}

// isHeldByKill reports whether a flag was killed before a guard's write and still is, so that its definition cannot be at fault.
func (d guardDraft) isHeldByKill(g *model.Guard, node string) bool {
	key, isFlag := flagKey(node)
	kill := findKill(d.env.Overrides(key))
	return isFlag && kill != nil && kill.Revision < g.Revision
}

// wasHealthyBefore reports whether a metric had a healthy baseline. Without a baseline, a healthy measurement of the guard counts as one,
// and so does a guard that the caller requested after its metrics were tested.
func wasHealthyBefore(g *model.Guard, m *model.GuardMetric) bool {
	if m.Before != nil {
		return m.Before.Verdict == model.VerdictSuccessful
	}
	return !g.ByPolicy || m.State.Successful > 0
}

// withServedSince starts or stops the clock of a mark, depending on whether the object has the marked definition and is not killed.
func (d guardDraft) withServedSince(node string, mark model.GuardDefinition) model.GuardDefinition {
	it, _ := d.env.itemByNode(node)
	kind, key, _ := strings.Cut(node, "/")
	killed := model.ObjectKind(kind) == model.ObjectFlag && model.Killed(d.env.Overrides(key))
	if killed || itemResults(model.ObjectKind(kind), it) != mark.Results {
		mark.ServedSince = 0
	} else if mark.ServedSince == 0 {
		mark.ServedSince = d.state.now
	}
	return mark
}

// trackMarks updates the marks of the objects that a recorded write has changed.
func (d guardDraft) trackMarks() {
	if !slices.ContainsFunc(d.changedEdits, func(t *itemEdit) bool { return d.env.hasMark(t.node) }) {
		return
	}
	changed := make(map[string]bool, len(d.changedEdits))
	for _, t := range d.changedEdits {
		changed[t.node] = true
	}
	d.updateMarks(func(node string, mark model.GuardDefinition) (model.GuardDefinition, bool) {
		if !changed[node] {
			return mark, true
		}
		return d.withServedSince(node, mark), !hasExpired(mark, d.state.now)
	})
}

// updateMarks replaces each mark of the environment with the result of update, or ends it if keep is false.
func (d guardDraft) updateMarks(update func(node string, mark model.GuardDefinition) (next model.GuardDefinition, keep bool)) {
	for _, g := range d.env.marking {
		marks := map[string]model.GuardDefinition{}
		for node, mark := range g.Definitions {
			if next, keep := update(node, mark); keep {
				marks[node] = next
			}
		}
		if !maps.Equal(marks, g.Definitions) {
			old, _ := d.env.guards.get(g.ID)
			next := *g
			if next.Definitions = nil; len(marks) > 0 {
				next.Definitions = marks
			}
			putGuard(d.state, d.env, old, &storedGuard{Guard: &next, undo: old.undo})
		}
	}
}
