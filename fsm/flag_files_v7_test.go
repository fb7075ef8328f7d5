package fsm

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// This file has the steps of an apply without records, as servers ran it up to state version 7. Tests build old logs with them.

// OutOfBandWrite describes a write that was made after the files were last applied, and that the files do not contain.
type OutOfBandWrite struct {
	Flag    string
	Segment string // set instead of Flag; a segment is never Kept
	Version
	Controls string // if Kept: the default, rule or on/off switch that was written
	Serve    string // if Kept: what it serves
	Kept     bool   // the write was automatic and the files did not change that part, so it is preserved; otherwise the files overwrite it
}

// Merge returns the files merged with what rollouts, experiments and schedules wrote since the last apply. Where the files changed the same
// part, or with force, the files win. The second result lists the preserved and the overwritten writes, except for those that only force
// overwrites.
func (d *definitions) Merge(files Content, force bool) (Content, []OutOfBandWrite) {
	var out []OutOfBandWrite
	m := newFilesMerger(d, drift.Options{Force: force, Overwrites: true}, nil)
	merged := m.mergeItems(files)
	for _, it := range m.items {
		kind, key := it.Object()
		history := d.versions(kind, key)
		o := ifElse(kind == model.ObjectFlag, OutOfBandWrite{Flag: key}, OutOfBandWrite{Segment: key})
		for _, w := range it.Kept {
			out = append(out,
				OutOfBandWrite{Flag: key, Version: versionOfWrite(history, w), Controls: w.RolloutTarget, Serve: w.Serve, Kept: true})
		}
		// The only automatic write that no apply keeps is the end of a target in state version 7.
		newest := slices.IndexFunc(it.Overwritten, func(w drift.Write) bool { return !w.IsAutomatic || w.EndsTarget })
		if newest >= 0 && fileRecordOf(history).ordinary != nil {
			o.Version = versionOfWrite(history, it.Overwritten[newest])
			out = append(out, o)
		}
	}
	return merged, out
}

// versionOfWrite returns the version of a write. It lacks the actor and the record if the history has evicted it.
func versionOfWrite(history []*itemVersion, w drift.Write) Version {
	if at := slices.IndexFunc(history, func(v *itemVersion) bool { return v.Revision == w.Revision }); at >= 0 {
		return history[at].Version
	}
	return Version{Revision: w.Revision, At: w.At, Verb: w.Verb}
}

// Adopt returns a PutFlag for each flag that was written outside the files since the last apply, and that now matches the files. In the
// apply's batch these commands only mark the current version as applied.
func (d *definitions) Adopt(scope model.Scope, files Content) []Command {
	var out []Command
	for _, f := range files.Flags {
		it, ok := d.item(model.ObjectFlag, f.Key)
		if !ok || it.newestVersion().matchesFiles() ||
			fileRecordOf(it.versions).ordinary == nil && originOf(model.ObjectFlag, it.versions).trackingBase == nil {
			continue
		}
		if settled := normalizeForComparison(f, it.Flag()); digestOf(settled.Canonical()) == it.digest() {
			out = append(out, PutFlag{Scope: scope, Flag: settled})
		}
	}
	return out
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
			kept[o.Flag] = strings.TrimSpace(kept[o.Flag] + " " + o.Controls)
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
