package operations

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/manifest"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// ChangedItems returns the diff of a promotion or change request. The commands of a change request are compared with its base revision,
// or with the plan if the request has a start time, or with the current version of an item that has changed since.
func ChangedItems(state *fsm.State, env *fsm.Environment, c *fsm.Change) []*hoistv1.ChangedItem {
	var out []*hoistv1.ChangedItem
	for _, item := range state.Items(env, c) {
		out = append(out, ChangedItem(item))
	}
	if c.Kind == fsm.ChangePromotion && c.Open() {
		addLastWrites(state, env, c, out)
	}
	commands := c.Commands()
	var skipped []int
	if c.Open() {
		skipped, _ = skippedRollouts(state, env, c.Author, commands) // the request's blockers report the error
	}
	before, after, isPlanned := changereview.PlannedStart(state, env, c)
	var preview changereview.Preview
	for i, command := range netCommands(env, c) {
		if command == nil {
			continue
		}
		item := DescribeProposal(env, c, command)
		if slices.Contains(skipped, i) {
			item.Lines, item.Details, item.Steps = nil, nil, nil
			addDetails(item, detail(detailStatus, "no rollout starts, because the flag already serves its target"))
		}
		if isPlanned {
			compareAtStart(item, command, before, after, "what is planned for its start time")
		} else if isOutdated(env, c, item, command) && preview.Of(state, env, c).After != nil {
			compareAtStart(item, command, env, preview.After, "the current version")
		}
		if len(item.GetLines()) == 0 && item.GetBefore() != nil && bytes.Equal(item.GetBefore(), item.GetAfter()) {
			item.Lines = []string{"no difference from the version that the author saw"}
			target := fsm.TargetOf(command)
			for _, path := range merge.PathsOf(c.Named, string(target.Object)+"/"+target.Key) {
				if path != merge.PathValue && merge.IsValuePath(path) {
					item.Lines = append(item.Lines, fmt.Sprintf("sets %q back to that version", strings.ReplaceAll(path, "/", ".")))
				}
			}
		}
		out = append(out, item)
	}
	return out
}

// isOutdated reports whether a pending change request edits a definition that has changed since the request's base revision.
func isOutdated(env *fsm.Environment, c *fsm.Change, item *hoistv1.ChangedItem, command fsm.Command) bool {
	if c.Kind != fsm.ChangeEdit || !c.Open() || item.GetBefore() == nil || item.GetAfter() == nil {
		return false
	}
	return !bytes.Equal(item.GetBefore(), fsm.DiffCommand(env, command, math.MaxUint64).Before)
}

func ChangedItem(item fsm.ChangeItem) *hoistv1.ChangedItem {
	m := &hoistv1.ChangedItem{Kind: string(item.Kind), Key: item.Key, Change: string(item.Change), Before: item.Before, After: item.After}
	object := model.ObjectFlag
	if item.Kind == fsm.ItemSegment {
		object = model.ObjectSegment
	}
	if item.Change != fsm.ChangeRemoved {
		m.Lines = describeRecordDiff(object, item.Key, item.Before, item.After)
	}
	return m
}

// describeRecordDiff returns one readable line per difference between two records of an item.
func describeRecordDiff(object model.ObjectKind, key string, before, after []byte) []string {
	return contentLines(object, key, ContentOf(object, before), ContentOf(object, after))
}

func contentLines(object model.ObjectKind, key string, before, after fsm.Content) []string {
	var lines []string
	for _, line := range manifest.Describe(before, after, false) {
		lines = append(lines, strings.TrimPrefix(line, string(object)+" "+key+": "))
	}
	return lines
}

// ContentOf decodes the record of a flag or segment. A nil record gives empty content.
func ContentOf(object model.ObjectKind, record []byte) (out fsm.Content) {
	if record == nil {
		return out
	}
	if object == model.ObjectSegment {
		if s, err := evaluator.SegmentOf(record); err == nil { // stored records always decode
			out.Segments = []*evaluator.Segment{s}
		}
	} else if f, err := evaluator.FlagOf(record); err == nil {
		out.Flags = []*evaluator.Flag{f}
	}
	return out
}

// DescribeProposal describes one command of a change request, relative to the request's base revision.
func DescribeProposal(env *fsm.Environment, c *fsm.Change, command fsm.Command) *hoistv1.ChangedItem {
	d := fsm.DiffCommand(env, command, c.Base)
	m := &hoistv1.ChangedItem{
		Kind:   string(d.Object),
		Key:    d.Key,
		Change: string(fsm.ChangeModified),
		Before: d.Before,
		Lines:  diffLines(&d),
		Verb:   command.Verb(),
	}
	for _, f := range d.After.Flags {
		m.After = f.Canonical()
		if command.Verb() == (fsm.PutFlag{}).Verb() && f.Kind == evaluator.KindConfig {
			m.Kind = string(fsm.ItemConfig)
		}
	}
	for _, s := range d.After.Segments {
		m.After = s.Canonical()
	}
	for _, s := range d.After.Schedules {
		m.After = s.Record()
	}
	switch {
	case d.Action == "delete":
		m.Change = string(fsm.ChangeRemoved)
	case d.Action == "create", !c.Open() && m.Before == nil && m.After != nil: // an applied schedule would count as replacing itself
		m.Change = string(fsm.ChangeAdded)
	}
	addPlan(m, env, c, command)
	if len(d.After.Flags)+len(d.After.Segments) == 0 { // a time in a definition is the user's text
		m.Times = problem.NamedTimes(m.GetLines()...)
	}
	return m
}

// describeCommands returns what the commands would change in env, one entry per command.
func describeCommands(env *fsm.Environment, commands []fsm.Command) []*hoistv1.ManifestChange {
	var out []*hoistv1.ManifestChange
	for _, command := range commands {
		d := fsm.DiffCommand(env, command, math.MaxUint64)
		out = append(out, &hoistv1.ManifestChange{Action: d.Action, Object: string(d.Object), Key: d.Key, Lines: diffLines(&d)})
	}
	return out
}

// diffLines returns the command's own description, or else compares the definitions before and after it.
func diffLines(d *fsm.CommandDiff) []string {
	if d.Lines != nil || len(d.After.Flags)+len(d.After.Segments) == 0 {
		return d.Lines
	}
	return contentLines(d.Object, d.Key, ContentOf(d.Object, d.Before), d.After)
}
