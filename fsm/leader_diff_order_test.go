package fsm_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestMerge_ReorderedSplitCountsAsUnchanged(t *testing.T) {
	files := func(reversed bool) fsm.Content {
		content := fileOfFWithDefaultAndRule(t, "v1 v1")
		weights := []evaluator.Weight{{Variant: "v1", Weight: 90_000}, {Variant: "v2", Weight: 10_000}}
		if reversed {
			slices.Reverse(weights)
			slices.Reverse(content.Flags[0].Variants)
		}
		content.Flags[0].Default = &evaluator.Serve{Split: &evaluator.Split{Weights: weights}}
		return content
	}
	n := newNode(t)
	n.applyFilesAndReportDrift(files(false), false)
	n.advanceScheduleAtMinute(
		10,
		"f",
		n.createSchedule(
			model.Schedule{Flag: "f", Action: model.ActionValue, Variant: "v3", Start: instantAfterMinutes(10), Permanent: true},
		),
	)
	require.Equal(t, "kept default", n.applyFilesAndReportDrift(files(true), false))
	require.Equal(t, "v3", n.evaluateForUser1("f").Variant)

	// An edit that the files contain too, in another order, is neither overwritten nor reported.
	n.mustApply(fsm.PutFlag{Scope: dev, Flag: files(false).Flags[0]})
	require.Len(t, n.devEnv().Adopt(dev, files(true)), 1)
	require.Empty(t, n.applyFilesAndReportDrift(files(true), false))
}

func TestDiff_IgnoresOrderButNotContentOfLists(t *testing.T) {
	segment := func(keys ...string) fsm.Content {
		return fsm.Content{Segments: []*evaluator.Segment{{Key: "s", Include: keys}}}
	}
	flag := func(definition string) fsm.Content {
		return fsm.Content{Flags: []*evaluator.Flag{decodeFlag(t, definition)}}
	}
	button := buttonServing(greenAndRed(10), enabledField)
	for name, c := range map[string]struct {
		files    fsm.Content
		commands int
	}{
		"reordered keys":   {segment("bob", "ann"), 0},
		"replaced key":     {segment("eve", "ann"), 1},
		"same flag":        {flag(button), 0},
		"other weights":    {flag(buttonServing(greenAndRed(20), enabledField)), 1},
		"replaced variant": {flag(strings.Replace(button, `"blue"`, `"navy"`, 1)), 1},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.putFlags(button)
			n.mustApply(fsm.PutSegment{Scope: dev, Segment: segment("ann", "bob").Segments[0]})
			require.Len(t, fsm.Diff(dev, n.devEnv(), c.files, false), c.commands)
		})
	}
}
