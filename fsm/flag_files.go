package fsm

import (
	"bytes"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/stateversion"
)

// Between two runs of `hoist apply`, a flag can also be changed by a completed rollout, a schedule or a direct edit. Each version records
// whether it matched the applied files, so the next apply can detect writes that are newer than the files.

// trackFileFlag notes a flag that the applied files contain, even if it is unchanged. markFileVersions then marks its version.
func (d *draft) trackFileFlag(c Command) {
	if !d.fromFiles {
		return
	}
	switch c := c.(type) {
	case PutFlag:
		d.fileFlags = append(d.fileFlags, d.editOf(model.ObjectFlag, c.Flag.Key))
	case SetEnabled:
		d.fileFlags = append(d.fileFlags, d.editOf(model.ObjectFlag, c.Key))
	}
}

// markFileVersions sets Files on current versions that match the applied files but came from another write. Versions that this entry
// creates are marked on creation.
func (d *draft) markFileVersions() {
	for _, t := range d.fileFlags {
		if t.before == nil || t.before != t.after || d.appliedMerge.hasMerged(t.node) {
			continue
		}
		last := len(t.before.versions) - 1
		old := t.before.versions[last]
		if old.matchesFiles() || len(t.keptWrites) > 0 {
			continue
		}
		held, it := *old, *t.before
		if held.Files = true; old.origin != nil {
			held.origin = &definitionOrigin{revision: old.origin.revision, matchesFiles: true}
		}
		it.versions = append(slices.Clone(it.versions[:last]), &held)
		d.state.restSum.remove(versionLeaf(d.env, t.node, old))
		d.state.restSum.add(versionLeaf(d.env, t.node, &held))
		d.env.flags = d.env.flags.With(indexKey(t.kind, t.key), &it, it.Revision)
		d.otherDataChanged = true
	}
}

// Adopt returns a PutFlag for each flag that was written outside the files since the last apply, and that now matches the files. In the
// apply's batch these commands only mark the current version as applied.
func (d *definitions) Adopt(scope model.Scope, files Content) []Command {
	var out []Command
	for _, f := range files.Flags {
		it, ok := d.item(model.ObjectFlag, f.Key)
		if !ok || it.newestVersion().matchesFiles() ||
			it.lastApplied() < 0 && originOf(model.ObjectFlag, it.versions).appliedDefinition == nil {
			continue
		}
		if settled := normalizeForComparison(f, it.Flag()); digestOf(settled.Canonical()) == it.digest() {
			out = append(out, PutFlag{Scope: scope, Flag: settled})
		}
	}
	return out
}

// lastApplied returns the index of the newest version that matched the applied files. If none is marked, it returns the index before the
// first automatic version. The result is negative if neither exists.
func (it *item) lastApplied() int {
	for i, v := range slices.Backward(it.versions) {
		if v.Files {
			return i
		}
	}
	return slices.IndexFunc(it.versions, func(v *itemVersion) bool { return v.isAutomatic() }) - 1
}

// isAutomatic reports whether the version is the result of a rollout, an experiment or a schedule. Files cannot know such a result in
// advance.
func (v *itemVersion) isAutomatic() bool {
	return v.Verb == "rollout."+string(model.RolloutActionComplete) ||
		v.Verb == experimentVerb(model.ExperimentShip) || v.Verb == verbAdvanceSchedule
}

// OutOfBandWrite describes a write that was made after the files were last applied, and that the files do not contain.
type OutOfBandWrite struct {
	Flag    string
	Segment string // set instead of Flag; a segment is never Kept
	Version
	Seat  string // if Kept: the default, rule or on/off switch that was written
	Serve string // if Kept: what it serves
	Kept  bool   // the write was automatic and the files did not change that part, so it is preserved; otherwise the files overwrite it
}

// Merge returns the files merged with what rollouts, experiments and schedules wrote since the last apply. Where the files changed the same
// part, or with force, the files win. The second result lists the preserved and the overwritten writes, except for those that only force
// overwrites.
func (d *definitions) Merge(files Content, force bool) (Content, []OutOfBandWrite) {
	var out []OutOfBandWrite
	flags := slices.Clone(files.Flags)
	for i, f := range flags {
		it, ok := d.item(model.ObjectFlag, f.Key)
		if !ok {
			if v := editSinceApply(d.versions(model.ObjectFlag, f.Key)); v != nil { // it was deleted after the last apply
				out = append(out, OutOfBandWrite{Flag: f.Key, Version: v.Version})
			}
			continue
		}
		if !it.newestVersion().matchesFiles() {
			merged, found := mergeFlag(f, it, force)
			flags[i], out = merged, append(out, found...)
		}
	}
	for _, s := range files.Segments {
		if v := editSinceApply(d.versions(model.ObjectSegment, s.Key)); v != nil && !bytes.Equal(v.fullVersion().Record, s.Canonical()) {
			out = append(out, OutOfBandWrite{Segment: s.Key, Version: v.Version})
		}
	}
	files.Flags = flags
	return files, out
}

// MarkKept adds to the commands of an apply which parts Merge has kept, so that later applies keep them too. Before state version 5 it
// returns the commands unchanged.
func (s *State) MarkKept(commands []Command, merged Content, outOfBand []OutOfBandWrite) []Command {
	if s.version < stateversion.Undo {
		return commands
	}
	kept := map[string]string{}
	for _, o := range outOfBand {
		if o.Kept {
			kept[o.Flag] = strings.TrimSpace(kept[o.Flag] + " " + o.Seat)
		}
	}
	if len(kept) == 0 {
		return commands
	}
	out := make([]Command, 0, len(commands))
	for _, c := range commands {
		switch write := c.(type) {
		case PutFlag:
			write.Kept = kept[write.Flag.Key]
			c = write
		case SetEnabled: // it keeps its audit verb, because the PutFlag after it changes nothing
			if parts := kept[write.Key]; parts != "" {
				at := slices.IndexFunc(merged.Flags, func(f *evaluator.Flag) bool { return f.Key == write.Key })
				out, c = append(out, c), PutFlag{Scope: write.Scope, Flag: merged.Flags[at], Kept: parts}
			}
		}
		out = append(out, c)
	}
	return out
}

// editSinceApply returns the newest version if an apply wrote an earlier one but not this one, and otherwise nil.
func editSinceApply(versions []*itemVersion) *itemVersion {
	if !slices.ContainsFunc(versions, func(v *itemVersion) bool { return v.Files }) || versions[len(versions)-1].Files {
		return nil
	}
	return versions[len(versions)-1]
}

// mergeFlag is a three-way merge of the flag from the files, the definition that last matched them, and the current one.
//
// An automatic write to the on/off switch, the default or a rule is copied into the flag from the files, unless the files changed the same
// part or can no longer serve it. If the result still differs from the current version, the newest manual version is reported as
// overwritten.
//
// For example, the files serve off, and a rollout has since completed with on. The next apply keeps on. If the files were changed to beta
// in the meantime, it writes beta.
func mergeFlag(f *evaluator.Flag, it *item, force bool) (*evaluator.Flag, []OutOfBandWrite) {
	o, lastApplied := originOf(model.ObjectFlag, it.versions), it.lastApplied()
	if o.appliedDefinition == nil && lastApplied < 0 {
		return f, nil
	}
	var out []OutOfBandWrite
	now := it.Flag()
	if len(o.automaticWrites) > 0 && !force {
		base := mustDecode(evaluator.FlagOf(o.appliedDefinition))
		for _, rolloutTarget := range rolloutTargets(now) {
			at := slices.IndexFunc(o.automaticWrites, func(w automaticWrite) bool { return w.rolloutTarget == rolloutTarget })
			if at < 0 {
				continue
			}
			w := o.automaticWrites[at]
			current, applied := rolloutTargetText(now, w.rolloutTarget), rolloutTargetText(base, w.rolloutTarget)
			if current == applied || rolloutTargetText(normalizeForComparison(f, base), w.rolloutTarget) != applied ||
				!canServe(f, now, w.rolloutTarget) {
				continue
			}
			f = withTargetServe(f, now, w.rolloutTarget)
			out = append(out, OutOfBandWrite{Flag: f.Key, Version: it.versionOf(w), Seat: w.rolloutTarget, Serve: current, Kept: true})
		}
	}
	// The files overwrite any remaining difference. That deserves a warning only if there was a manual write, or a target has ended.
	if digestOf(normalizeForComparison(f, now).Canonical()) == it.digest() {
		return f, out
	}
	for _, v := range slices.Backward(it.versions[max(lastApplied+1, 0):]) {
		if !v.isAutomatic() && !v.isMergedFromFiles() {
			return f, append(out, OutOfBandWrite{Flag: f.Key, Version: v.Version})
		}
	}
	if lastApplied >= 0 && restoresTarget(f, mustDecode(evaluator.FlagOf(it.versions[lastApplied].Record)), now) {
		return f, append(out, OutOfBandWrite{Flag: f.Key, Version: it.fullVersion().Version})
	}
	return f, out
}

// versionOf returns the version of an automatic write. It lacks the actor and the record if the history has evicted it.
func (it *item) versionOf(w automaticWrite) Version {
	if at := slices.IndexFunc(it.versions, func(v *itemVersion) bool { return v.Revision == w.revision }); at >= 0 {
		return it.versions[at].Version
	}
	return Version{Revision: w.revision, At: w.at, Verb: w.verb}
}

// rolloutTargets returns the parts of a flag that rollouts and schedules can write: the on/off switch, the default and each rule.
func rolloutTargets(f *evaluator.Flag) []string {
	out := []string{model.TargetEnabled, model.TargetDefault}
	for _, r := range f.Rules {
		out = append(out, model.TargetRule+r.ID)
	}
	return out
}

// rolloutTargetText returns a comparable encoding of one part of a flag, or "" if the flag lacks that part.
func rolloutTargetText(f *evaluator.Flag, rolloutTarget string) string {
	if rolloutTarget == model.TargetEnabled {
		return ifElse(f.Enabled, "enabled", "disabled")
	}
	if rolloutTarget == model.TargetDefault && f.Value != nil {
		return string(f.Value.AppendJSON(nil))
	}
	serve := model.ServeAt(f, rolloutTarget)
	if serve == nil {
		return ""
	}
	if serve.Split == nil {
		return serve.Variant
	}
	return string(mustEncode(serve))
}

// canServe reports whether f has the given default or rule, and the variants that from serves there.
func canServe(f, from *evaluator.Flag, rolloutTarget string) bool {
	serve := model.ServeAt(from, rolloutTarget)
	if rolloutTarget == model.TargetEnabled || serve == nil {
		return true
	}
	return model.ServeAt(f, rolloutTarget) != nil && !slices.ContainsFunc(model.ServedBy(*serve), func(key string) bool {
		return !hasVariant(f, key)
	})
}

// withTargetServe returns a copy of f with one part taken from another version of the flag.
func withTargetServe(f, from *evaluator.Flag, rolloutTarget string) *evaluator.Flag {
	out := *f
	switch serve := model.ServeAt(from, rolloutTarget); {
	case rolloutTarget == model.TargetEnabled:
		out.Enabled = from.Enabled
	case rolloutTarget == model.TargetDefault && from.Value != nil:
		out.Value = from.Value
	case serve != nil:
		return model.WithServe(f, rolloutTarget, *serve)
	}
	return &out
}
