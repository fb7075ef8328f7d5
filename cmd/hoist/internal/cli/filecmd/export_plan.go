package filecmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/unmanaged"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
)

// This file decides what an export writes. Folders, single files and CloudBees trees share it, so they have the same safeguards.

// exportPlan is what an export writes, and what it reports afterwards.
type exportPlan struct {
	own    fsm.Content // what the files will define
	others fsm.Content // the flags and segments that are left out, and to which own may refer
	mark   flagfiles.Mark
	notes  []string
}

func (p *exportPlan) notef(format string, args ...any) {
	p.notes = append(p.notes, fmt.Sprintf(format, args...))
}

func (p *exportPlan) printNotes(a *command.App) {
	for _, note := range p.notes {
		a.Notef("%s", note)
	}
}

// readReplacedFiles reads a file or a tree that the export overwrites. It returns nil if that defines nothing that could be lost.
func (e exporter) readReplacedFiles(src *flagfiles.Source) (*flagfiles.Loaded, error) {
	files, err := flagfiles.Read(e.app, src)
	switch {
	case err != nil:
		return nil, err
	case files.Findings.Failed() && !e.isForced && !src.SkipInvalid: // the invalid lines may be an edit in progress
		return nil, e.invalidFilesError(files, src.Path, "overwrite them with --force")
	case len(flagfiles.Definitions(files.Content)) == 0:
		return nil, nil
	}
	return files, nil
}

func (e exporter) invalidFilesError(files *flagfiles.Loaded, path, alternative string) error {
	flagfiles.PrintFindings(e.app, files.Findings)
	return failure.New("correct the lines named above, or "+alternative,
		"%s in %s; nothing was written", english.Plural(files.Findings.Errors(), "error", ""), path)
}

// plan returns what to write over the files at a path, or an error if that would destroy an edit. files is nil if there are none. It
// modifies the definitions of content.
func (e exporter) plan(ctx context.Context, path string, files *flagfiles.Loaded, content fsm.Content) (exportPlan, error) {
	p := exportPlan{own: content, mark: flagfiles.Mark{Origin: e.origin}}
	if files == nil {
		p.omitUnmanagedKeys(nil)
		return p, nil
	}
	defined := flagfiles.Definitions(files.Content)
	if len(flagfiles.Definitions(content)) == 0 && len(defined) > 0 {
		return p, failure.New("another environment with -e, or delete the files",
			"the environment is empty, so every item in %s would be removed; nothing was written", path)
	}
	withheld, err := e.checkApplied(ctx, files)
	if err != nil {
		return p, err
	}
	unpruned, err := e.pendingPrunes(ctx, files)
	if err != nil {
		return p, err
	}
	p.own, p.others = partitionByNodes(content, slices.Concat(e.outsideScope, unpruned), defined)
	for _, node := range unpruned {
		p.notef("left out %s, which was removed from the files and is not pruned yet; --force adds it", strings.Replace(node, "/", " ", 1))
	}
	p.omitUnmanagedKeys(defined)
	switch {
	case e.isDrift:
		p.proposeUnmanagedKeys(defined, withheld)
	case e.isExistingOnly:
		p.omitAdditions(files.Content)
	}
	action := "replaced"
	if e.unattendedOption() != "" {
		action, p.own, p.mark.Except = "kept", keepWritten(p.own, files.Content, withheld), slices.Sorted(maps.Keys(withheld))
	}
	for _, node := range slices.Sorted(maps.Keys(withheld)) {
		for _, text := range withheld[node] {
			p.notef("%s an edit that was not applied: %s", action, text)
		}
	}
	return p, nil
}

// editItems replaces each flag and segment to write by the result of a function. It passes the item's name, such as "flag checkout".
func (p *exportPlan) editItems(edit func(name string, it enddate.Item) enddate.Item) {
	for i, s := range p.own.Segments {
		p.own.Segments[i] = edit("segment "+s.Key, enddate.Of(s)).Segment
	}
	for i, f := range p.own.Flags {
		p.own.Flags[i] = edit("flag "+f.Key, enddate.Of(f)).Flag
	}
}

// itemOf returns a value of [flagfiles.Definitions] as an item. That is the zero item unless the value is a flag or a segment.
func itemOf(definition any) (it enddate.Item) {
	it.Flag, _ = definition.(*evaluator.Flag)
	it.Segment, _ = definition.(*evaluator.Segment)
	return it
}

// omitUnmanagedKeys removes the keys of the items that have the annotation, in the environment or in the files.
func (p *exportPlan) omitUnmanagedKeys(defined map[string]any) {
	p.editItems(func(name string, it enddate.Item) enddate.Item {
		isKnown := unmanaged.Is(itemOf(defined[name]))
		switch {
		case !unmanaged.Is(it) && !isKnown:
			return it
		case !unmanaged.Is(it):
			p.mark.WithoutKeys = append(p.mark.WithoutKeys, flagfiles.NodeOf(name))
		case !isKnown && it.ListsKeys():
			p.notef("warning: the export omits the unmanaged keys of %s, so a copy can serve something else", name)
		}
		return unmanaged.Annotated(it)
	})
}

// proposeUnmanagedKeys annotates the items that have keys although their files list none. Customers' keys must not reach a repository
// unless a user has put some there.
func (p *exportPlan) proposeUnmanagedKeys(defined map[string]any, withheld withheldEdits) {
	p.editItems(func(name string, it enddate.Item) enddate.Item {
		node := flagfiles.NodeOf(name)
		if !it.ListsKeys() || itemOf(defined[name]).ListsKeys() || withheld[node] != nil {
			return it
		}
		p.mark.WithoutKeys = append(p.mark.WithoutKeys, node)
		p.notef("left the keys of %s to the server with %s: %s; to keep them in the files, export without --drift",
			name, unmanaged.Annotation, unmanaged.Value)
		return unmanaged.Annotated(it)
	})
}

// omitAdditions removes and names the items and the keys that the files lack.
func (p *exportPlan) omitAdditions(files fsm.Content) {
	defined := flagfiles.Definitions(files)
	var added []string
	for _, name := range slices.Sorted(maps.Keys(flagfiles.Definitions(p.own))) {
		if defined[name] == nil {
			added = append(added, flagfiles.NodeOf(name))
			p.notef("left out %s, which the files do not have; --drift adds it", name)
		}
	}
	own, others := partitionByNodes(p.own, added, defined)
	own.Schedules, _ = partition(own.Schedules, func(s *model.Schedule) bool { return slices.Contains(added, scheduleNode(s)) })
	p.own, p.others.Flags, p.others.Segments = own, append(p.others.Flags, others.Flags...), append(p.others.Segments, others.Segments...)
	p.editItems(func(name string, it enddate.Item) enddate.Item {
		if !it.ListsKeys() {
			return it
		}
		written := itemOf(defined[name])
		if count := len(written.Unlisted(it.AllKeys())); count > 0 {
			p.notef("left out %s of %s", english.Plural(count, "new key", ""), name)
		}
		return it.WithKeysOf(written)
	})
	p.mark.Origin.OmitsNewKeys = true
}

// partitionByNodes separates the omitted items that the files do not define from the rest.
func partitionByNodes(all fsm.Content, omitted []string, defined map[string]any) (own, others fsm.Content) {
	isOther := map[string]bool{}
	for _, node := range omitted {
		name := strings.Replace(node, "/", " ", 1)
		isOther[name] = defined[name] == nil
	}
	own = all
	own.Flags, others.Flags = partition(all.Flags, func(f *evaluator.Flag) bool { return isOther["flag "+f.Key] })
	own.Segments, others.Segments = partition(all.Segments, func(s *evaluator.Segment) bool { return isOther["segment "+s.Key] })
	own.Schedules, _ = partition(all.Schedules, func(s *model.Schedule) bool { return isOther["flag "+s.Flag] })
	own.Templates, _ = partition(all.Templates, func(t *model.PlanTemplate) bool { return isOther["template "+t.Key] })
	return own, others
}

func partition[T any](all []T, isOther func(T) bool) (own, others []T) {
	for _, item := range all {
		if isOther(item) {
			others = append(others, item)
		} else {
			own = append(own, item)
		}
	}
	return own, others
}
